//! Tracks the brokers that follow the metadata, for the status (R5.11).
//!
//! A broker's position comes from its stream on this controller, or from its session heartbeats. This module must not
//! base any decision on this data.

use std::collections::BTreeMap;
use std::time::Duration;

use grpc::v1;
use ids::Moment;

/// An observer without contact for this long is dropped.
const OBSERVER_EXPIRY: Duration = Duration::from_secs(300);

/// The recently seen observers, by broker ID.
#[derive(Debug, Default)]
pub struct Observers(BTreeMap<i32, Observer>);

#[derive(Clone, Copy, Debug)]
struct Observer {
    log_end: i64,
    last_contact: Moment,
    caught_up: Option<Moment>,
    /// The committed end offset at the last contact.
    committed_end_at_contact: i64,
    /// The number of its open streams on this controller. Their position is more recent than a heartbeat's.
    streams: u32,
}

impl Observers {
    /// Records that a broker opened a metadata stream.
    pub fn stream_opened(&mut self, broker: i32, now: Moment) {
        let observer = self.0.entry(broker).or_insert(Observer::new(now));
        observer.streams += 1;
    }

    /// Records that a broker's metadata stream closed.
    pub fn stream_closed(&mut self, broker: i32) {
        if let Some(observer) = self.0.get_mut(&broker) {
            observer.streams = observer.streams.saturating_sub(1);
        }
    }

    /// Records that a broker was sent everything below `log_end`. `end` is the committed end offset.
    pub fn record_sent(&mut self, broker: i32, log_end: i64, end: i64, now: Moment) {
        if let Some(observer) = self.0.get_mut(&broker) {
            observer.update(log_end, end, now);
        }
    }

    /// Records a heartbeat of a broker that has applied everything below `log_end`.
    pub fn record_applied(&mut self, broker: i32, log_end: i64, end: i64, now: Moment) {
        let observer = self.0.entry(broker).or_insert(Observer::new(now));
        if observer.streams == 0 {
            observer.update(log_end, end, now);
        }
    }

    /// Drops expired observers and returns the status of the rest.
    pub fn status(&mut self, now: Moment) -> Vec<v1::ObserverStatus> {
        self.0
            .retain(|_, observer| observer.streams > 0 || now.since(observer.last_contact) < OBSERVER_EXPIRY);
        let ago = |at: Moment| i64::try_from(now.since(at).as_millis()).unwrap_or(i64::MAX);
        let shown = |(broker, observer): (&i32, &Observer)| v1::ObserverStatus {
            id: *broker,
            log_end: observer.log_end,
            last_fetch_ms: ago(observer.last_contact),
            last_caught_up_ms: observer.caught_up.map(ago),
            directory: String::new(),
        };
        self.0.iter().map(shown).collect()
    }
}

impl Observer {
    fn new(now: Moment) -> Self {
        Self {
            log_end: 0,
            last_contact: now,
            caught_up: None,
            committed_end_at_contact: i64::MAX,
            streams: 0,
        }
    }

    /// Updates the position as Kafka does. An observer at the current end is caught up now; one at the end of its
    /// previous contact was caught up then.
    fn update(&mut self, log_end: i64, end: i64, now: Moment) {
        if end <= log_end {
            self.caught_up = Some(now);
        } else if self.committed_end_at_contact <= log_end {
            self.caught_up = self.caught_up.max(Some(self.last_contact));
        }
        self.log_end = log_end;
        self.committed_end_at_contact = end;
        self.last_contact = now;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> Moment {
        Moment::default().after(Duration::from_secs(seconds))
    }

    fn only(observers: &mut Observers, now: Moment) -> v1::ObserverStatus {
        let mut shown = observers.status(now);
        assert_eq!(shown.len(), 1);
        shown.remove(0)
    }

    #[test]
    fn observer_that_reaches_the_previous_end_was_caught_up_at_the_previous_contact() {
        let mut observers = Observers::default();
        observers.record_applied(1, 10, 20, at(1));
        assert_eq!(only(&mut observers, at(1)).last_caught_up_ms, None);
        observers.record_applied(1, 20, 30, at(3));

        let seen = only(&mut observers, at(4));

        assert_eq!((seen.log_end, seen.last_fetch_ms), (20, 1_000));
        assert_eq!(seen.last_caught_up_ms, Some(3_000));
    }

    #[test]
    fn sent_offset_overrides_heartbeats_and_idle_observers_expire() {
        let mut observers = Observers::default();
        observers.stream_opened(1, at(0));
        observers.record_sent(1, 30, 30, at(1));
        observers.record_applied(1, 20, 30, at(2));
        assert_eq!(only(&mut observers, at(2)).log_end, 30);
        observers.stream_closed(1);

        assert_eq!(only(&mut observers, at(300)).last_caught_up_ms, Some(299_000));
        assert_eq!(observers.status(at(302)), []);
    }
}
