//! When a broken session stream is enough to fence a broker, long before its session timeout.
//!
//! A stream that the peer closed without a goodbye most often means a process that died. It is taken for that only
//! where nothing speaks against it; in doubt [`super::witnesses`] must agree, or the full session timeout counts.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use ids::{BrokerId, Moment};
use metadata::image::Image;

use super::session::{BrokerSession, StreamState};
use crate::election_config::ElectionConfigCache;
use crate::settings::Settings;

/// Breaks so close together that the cause is likely one, and not in the brokers.
const CORRELATION_WINDOW: Duration = Duration::from_secs(2);

/// How long a broker that was fenced this way is watched.
const FENCING_HISTORY: Duration = Duration::from_secs(600);

/// Fenced this often in [`FENCING_HISTORY`], a broker has shown that its breaks mean little.
const FENCED_MAX: usize = 2;

/// What is remembered of broken streams.
#[derive(Clone, Debug, Default)]
pub(super) struct DisconnectTracker {
    recent: BTreeMap<BrokerId, RecentEvents>,
    fenced: BTreeMap<BrokerId, RecentEvents>,
    lagged_at: Option<Moment>,
}

impl DisconnectTracker {
    pub(super) fn record(&mut self, broker: BrokerId, now: Moment) {
        self.recent.entry(broker).or_default().record(now);
    }

    pub(super) fn record_fenced(&mut self, broker: BrokerId, now: Moment) {
        self.fenced.entry(broker).or_default().record(now);
    }

    pub(super) fn driver_lagged(&mut self, now: Moment) {
        self.lagged_at = Some(now);
    }

    pub(super) fn prune(&mut self, now: Moment) {
        for (list, horizon) in [
            (&mut self.recent, CORRELATION_WINDOW * 2),
            (&mut self.fenced, FENCING_HISTORY),
        ] {
            list.values_mut().for_each(|it| it.prune(now, horizon));
            list.retain(|_, it| !it.is_empty());
        }
    }

    /// Whether nothing speaks against fencing a broker whose stream broke, now that the grace time is over.
    pub(super) fn should_fence(
        &self,
        broker: BrokerId,
        session: &BrokerSession,
        image: &Image,
        settings: &Settings,
        now: Moment,
    ) -> bool {
        let StreamState::Broken { at, opened } = session.stream_state else {
            return false;
        };
        let was_stable = at.since(opened) >= settings.session_timeout;
        let had_contact = session.last_contact > at;
        let lagged = self.lagged_at.is_some_and(|lagged| lagged >= at);
        let fenced_often = self.fenced.get(&broker).is_some_and(|fenced| {
            fenced.count_since(Moment::from_start(
                now.since_start().saturating_sub(FENCING_HISTORY),
            )) >= FENCED_MAX
        });
        was_stable
            && !had_contact
            && !lagged
            && !fenced_often
            && !self.is_correlated(at, image)
            && keeps_min_isr_without(broker, image, settings)
    }

    /// More than one broker, and more than a tenth of them, broke around this moment.
    fn is_correlated(&self, at: Moment, image: &Image) -> bool {
        let from = Moment::from_start(at.since_start().saturating_sub(CORRELATION_WINDOW));
        let broke = self.recent.values().filter(|recent| recent.count_since(from) > 0);
        broke.count() > (image.brokers.len() / 10).max(1)
    }
}

/// No partition would fall below its minimum, or lose its last in-sync replica.
fn keeps_min_isr_without(broker: BrokerId, image: &Image, settings: &Settings) -> bool {
    let mut config = ElectionConfigCache::new(image, settings);
    image.lookup().with_isr_member(broker).all(|id| {
        let Some(topic) = image.topics.get(&id.topic) else {
            return true;
        };
        let Some(partition) = topic.partitions.get(&id.index) else {
            return true;
        };
        let remaining = partition.isr.iter().filter(|member| **member != broker).count();
        remaining >= config.for_topic(topic).min_isr.max(1)
    })
}

/// Moments of one kind, none older than a horizon.
#[derive(Clone, Debug, Default)]
struct RecentEvents(VecDeque<Moment>);

impl RecentEvents {
    fn record(&mut self, now: Moment) {
        self.0.push_back(now);
    }

    fn prune(&mut self, now: Moment, horizon: Duration) {
        while self.0.front().is_some_and(|at| now.since(*at) > horizon) {
            self.0.pop_front();
        }
    }

    fn count_since(&self, from: Moment) -> usize {
        self.0.iter().filter(|at| **at >= from).count()
    }

    fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}
