//! Resolves the quotas of a connection's client, once per metadata image and not per request.
//!
//! This module must not charge anything.

use std::sync::Arc;
use std::time::Duration;

use broker_core::quota::QuotaBucket;
use ids::MetadataOffset;
use metadata::image::Image;
use metadata::security::{EntityName, QuotaEntity, QuotaKey, Rate};
use wire::ApiKey;

use super::meter::{ActiveQuotas, Quota, QuotaMeter};
use super::{QuotaManager, limit};

/// One percent of a thread, in nanoseconds per second.
const NANOS_PER_PERCENT: f64 = 1e7;

/// A connection's cached quotas.
#[derive(Default)]
pub struct ClientQuotas {
    cached: Option<CachedLookup>,
    resolved: ResolvedQuotas,
    active: Option<Arc<ActiveQuotas>>,
}

/// The image, user and client ID of the cached lookup.
struct CachedLookup {
    image: MetadataOffset,
    user: String,
    client_id: String,
}

/// The charged entity and the rate for the produce, fetch and request quotas.
type ResolvedQuotas = [Option<(QuotaEntity, Rate)>; 3];

const KEYS: [QuotaKey; 3] = [
    QuotaKey::ProducerByteRate,
    QuotaKey::ConsumerByteRate,
    QuotaKey::RequestPercentage,
];

impl ClientQuotas {
    /// Returns the meter for a request. Call it only if the cluster has quotas.
    pub fn meter(
        &mut self,
        quotas: &Arc<QuotaManager>,
        image: &Image,
        user: &str,
        client_id: &str,
    ) -> QuotaMeter {
        let is_known = self.cached.as_ref().is_some_and(|seen| {
            seen.image == image.next_offset && seen.user == user && seen.client_id == client_id
        });
        if !is_known {
            self.look_up(quotas, image, user, client_id);
        }
        QuotaMeter::new(self.active.clone())
    }

    /// Looks up the last client's quotas in a newer image. Returns the new throttle time if they have changed.
    pub fn refresh(&mut self, quotas: &Arc<QuotaManager>, image: &Image) -> Option<Duration> {
        let last = self.cached.take_if(|seen| seen.image != image.next_offset)?;
        let before = self.resolved.clone();
        self.look_up(quotas, image, &last.user, &last.client_id);
        (before != self.resolved).then(|| {
            self.active
                .as_ref()
                .map_or(Duration::ZERO, |active| active.byte_rate_throttle())
        })
    }

    fn look_up(&mut self, quotas: &Arc<QuotaManager>, image: &Image, user: &str, client_id: &str) {
        let resolved = KEYS.map(|key| {
            let (entity, rate) = image.security.quotas.for_client(key, user, client_id)?;
            Some((resolve_defaults(&entity, user, client_id), rate))
        });
        // Keep the client's throttle state if its quotas are unchanged.
        if resolved != self.resolved {
            self.active = active_quotas(quotas, &resolved);
            self.resolved = resolved;
        }
        self.cached = Some(CachedLookup {
            image: image.next_offset,
            user: user.to_owned(),
            client_id: client_id.to_owned(),
        });
    }
}

fn active_quotas(quotas: &Arc<QuotaManager>, resolved: &ResolvedQuotas) -> Option<Arc<ActiveQuotas>> {
    let quota = |index: usize, scale: f64| {
        let (entity, rate) = resolved[index].clone()?;
        let account = quotas.account((KEYS[index], entity), QuotaBucket::new);
        let limit = limit(rate, scale);
        account.lock().set_rate(limit, quotas.now());
        Some(Quota { account, limit })
    };
    let has_any = resolved.iter().any(Option::is_some);
    has_any.then(|| {
        Arc::new(ActiveQuotas::new(
            quotas,
            [quota(0, 1.0), quota(1, 1.0), quota(2, NANOS_PER_PERCENT)],
        ))
    })
}

/// Returns the entity that is charged. A default quota applies to each user or client ID separately.
fn resolve_defaults(entity: &QuotaEntity, user: &str, client_id: &str) -> QuotaEntity {
    let user = || EntityName::Named(user.to_owned());
    let client = || EntityName::Named(client_id.to_owned());
    match entity {
        QuotaEntity::User(_) => QuotaEntity::User(user()),
        QuotaEntity::Client(_) => QuotaEntity::Client(client()),
        QuotaEntity::UserClient(..) => QuotaEntity::UserClient(user(), client()),
        QuotaEntity::Ip(_) => entity.clone(),
    }
}

/// Returns true for requests that are never throttled: a late heartbeat loses partitions, and an authenticating client
/// has used nothing yet.
pub fn is_exempt(api: ApiKey) -> bool {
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
