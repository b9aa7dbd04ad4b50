//! Decides when a broken session stream is enough to fence a broker, long before its session timeout.
//!
//! A stream that closes without a goodbye usually means that the process died. The controller assumes so only if there
//! is no contrary evidence. Otherwise [`super::witnesses`] must confirm the failure, or the full session timeout
//! applies.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use ids::{BrokerId, Moment};
use metadata::image::Image;

use super::session::{BrokerSession, StreamState};
use crate::election_config::ElectionConfigCache;
use crate::settings::Settings;

/// Disconnects within this window probably have a common cause outside the brokers.
const CORRELATION_WINDOW: Duration = Duration::from_secs(2);

/// The time for which a fencing after a disconnect is remembered.
const FENCING_HISTORY: Duration = Duration::from_secs(600);

/// After this many fencings within [`FENCING_HISTORY`], a broker's disconnects are no longer evidence of a crash.
const FENCED_MAX: usize = 2;

/// The recent history of broken streams.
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
            list.values_mut().for_each(|entry| entry.prune(now, horizon));
            list.retain(|_, entry| !entry.is_empty());
        }
    }

    /// Returns true if a broker whose stream broke can be fenced now that the grace period is over.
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

    /// Returns true if more than one broker, and more than a tenth of all brokers, disconnected around this time.
    fn is_correlated(&self, at: Moment, image: &Image) -> bool {
        let from = Moment::from_start(at.since_start().saturating_sub(CORRELATION_WINDOW));
        let broke = self.recent.values().filter(|recent| recent.count_since(from) > 0);
        broke.count() > (image.brokers.len() / 10).max(1)
    }
}

/// Returns true if removing the broker leaves every ISR non-empty and at `min.insync.replicas` or above.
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
        let config = config.for_topic(topic);
        config.is_diskless || remaining >= config.min_isr.max(1)
    })
}

/// Timestamps of one kind of event, pruned to a horizon.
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
