//! Whose quotas hold for the client of a connection. They are looked up once an image, not for every request.
//!
//! Must not: charge anything.

use std::sync::Arc;

use broker_core::quota::QuotaBucket;
use ids::MetadataOffset;
use metadata::access::{EntityName, QuotaEntity, QuotaKey, Rate};
use metadata::image::Image;
use wire::ApiKey;

use super::meter::{Charged, Meter, Quota};
use super::{Quotas, limit};

/// A hundredth of a thread, in nanoseconds each second.
const PERCENT: f64 = 1e7;

/// What a connection knows of the quotas of its client.
#[derive(Default)]
pub struct ClientQuotas {
    seen: Option<Seen>,
    terms: Terms,
    charged: Option<Arc<Charged>>,
}

/// For whom, and in which image, it was looked.
struct Seen {
    image: MetadataOffset,
    user: String,
    client_id: String,
}

/// Who pays how much at most: for what is produced, for what is fetched, and for the time of threads.
type Terms = [Option<(QuotaEntity, Rate)>; 3];

const KEYS: [QuotaKey; 3] = [
    QuotaKey::ProducerByteRate,
    QuotaKey::ConsumerByteRate,
    QuotaKey::RequestPercentage,
];

impl ClientQuotas {
    /// The meter of a request. Call it only where there are quotas at all.
    pub fn meter(&mut self, quotas: &Arc<Quotas>, image: &Image, user: &str, client_id: &str) -> Meter {
        let is_known = self.seen.as_ref().is_some_and(|seen| {
            seen.image == image.next_offset && seen.user == user && seen.client_id == client_id
        });
        if !is_known {
            self.look_up(quotas, image, user, client_id);
        }
        Meter::of(self.charged.clone())
    }

    fn look_up(&mut self, quotas: &Arc<Quotas>, image: &Image, user: &str, client_id: &str) {
        let terms = KEYS.map(|key| {
            let (entity, rate) = image.security.quotas.for_client(key, user, client_id)?;
            Some((with_names(&entity, user, client_id), rate))
        });
        // Who has waited for his turn keeps it while nothing changes for him.
        if terms != self.terms {
            self.charged = charged(quotas, &terms);
            self.terms = terms;
        }
        self.seen = Some(Seen {
            image: image.next_offset,
            user: user.to_owned(),
            client_id: client_id.to_owned(),
        });
    }
}

fn charged(quotas: &Arc<Quotas>, terms: &Terms) -> Option<Arc<Charged>> {
    let quota = |at: usize, scale: f64| {
        let (entity, rate) = terms[at].clone()?;
        Some(Quota {
            account: quotas.account((KEYS[at], entity), QuotaBucket::new),
            limit: limit(rate, scale),
        })
    };
    let is_any = terms.iter().any(Option::is_some);
    is_any.then(|| {
        Arc::new(Charged::new(
            quotas,
            [quota(0, 1.0), quota(1, 1.0), quota(2, PERCENT)],
        ))
    })
}

/// Who pays under a quota: a default one is everybody's own.
fn with_names(entity: &QuotaEntity, user: &str, client_id: &str) -> QuotaEntity {
    let user = || EntityName::Named(user.to_owned());
    let client = || EntityName::Named(client_id.to_owned());
    match entity {
        QuotaEntity::User(_) => QuotaEntity::User(user()),
        QuotaEntity::Client(_) => QuotaEntity::Client(client()),
        QuotaEntity::UserClient(..) => QuotaEntity::UserClient(user(), client()),
        QuotaEntity::Ip(_) => entity.clone(),
    }
}

/// Requests that nobody has to wait for: who is late with a heartbeat loses his partitions, and who logs in has taken nothing yet.
pub fn is_free(api: ApiKey) -> bool {
    matches!(
        api,
        ApiKey::Heartbeat
            | ApiKey::ConsumerGroupHeartbeat
            | ApiKey::ShareGroupHeartbeat
            | ApiKey::StreamsGroupHeartbeat
            | ApiKey::SaslHandshake
            | ApiKey::SaslAuthenticate
    )
}
