//! Streams between processes. Messages arrive in order or not at all. During a network partition they are buffered, and
//! after a timeout the stream breaks at both ends.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use crate::message::{NodeId, StreamKey, StreamMessage, StreamPurpose};
use crate::network::Network;
use crate::node::StreamEnd;

/// One run of a node's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Address {
    pub node: NodeId,
    /// The number of the start.
    pub boot: u32,
}

/// An event on a stream.
#[derive(Debug)]
pub enum StreamEvent {
    /// The peer opened the stream.
    Opened(StreamPurpose),
    Ready,
    Message(StreamMessage),
    Closed(StreamEnd),
}

/// An event to deliver at a simulation time.
#[derive(Debug)]
pub struct Delivery {
    pub at: Duration,
    pub key: StreamKey,
    pub to: Address,
    pub event: StreamEvent,
}

struct Stream {
    opener: Address,
    other: Address,
    /// Arrival time of the last message to the opener, and to the other end.
    free_at: [Duration; 2],
    /// False for an end that closed the stream or was notified of its end.
    is_open: [bool; 2],
    buffered: VecDeque<(Address, StreamEvent)>,
    /// If set, nothing sent from now on arrives, and the open ends are about to be notified.
    is_broken: bool,
}

/// All streams.
#[derive(Default)]
pub struct Streams {
    all: BTreeMap<StreamKey, Stream>,
}

impl Stream {
    fn side(&self, address: Address) -> Option<usize> {
        [self.opener, self.other].iter().position(|end| *end == address)
    }
}

impl Streams {
    /// Opens a stream between two connected processes.
    pub fn open(
        &mut self,
        key: StreamKey,
        from: Address,
        to: Address,
        purpose: StreamPurpose,
        now: Duration,
        network: &mut Network,
    ) -> Vec<Delivery> {
        let arrives_at = now + network.delay();
        let ready_at = arrives_at + network.delay();
        let stream = Stream {
            opener: from,
            other: to,
            free_at: [ready_at, arrives_at],
            is_open: [true, true],
            buffered: VecDeque::new(),
            is_broken: false,
        };
        self.all.insert(key, stream);
        vec![
            Delivery {
                at: arrives_at,
                key,
                to,
                event: StreamEvent::Opened(purpose),
            },
            Delivery {
                at: ready_at,
                key,
                to: from,
                event: StreamEvent::Ready,
            },
        ]
    }

    /// Sends from one end. Returns the delivery, or reports that the event was buffered because the ends are
    /// partitioned.
    pub fn send(
        &mut self,
        key: StreamKey,
        from: Address,
        event: StreamEvent,
        now: Duration,
        network: &mut Network,
    ) -> (Option<Delivery>, Buffered) {
        let Some(stream) = self.all.get_mut(&key) else {
            return (None, Buffered::No);
        };
        let Some(side) = stream.side(from) else {
            return (None, Buffered::No);
        };
        if !stream.is_open[side] || stream.is_broken {
            return (None, Buffered::No);
        }
        if matches!(event, StreamEvent::Closed(_)) {
            stream.is_open[side] = false;
            if stream.is_open == [false, false] {
                self.all.remove(&key);
                return (None, Buffered::No);
            }
        }
        let to = if side == 0 { stream.other } else { stream.opener };
        if !stream.buffered.is_empty() || !network.is_connected(from.node, to.node) {
            stream.buffered.push_back((to, event));
            return (None, Buffered::Yes);
        }
        (Some(deliver(key, stream, to, event, now, network)), Buffered::No)
    }

    /// Sends buffered events after partitions have healed.
    pub fn resume(&mut self, now: Duration, network: &mut Network) -> Vec<Delivery> {
        let mut deliveries = Vec::new();
        for (key, stream) in &mut self.all {
            if stream.buffered.is_empty() || !network.is_connected(stream.opener.node, stream.other.node) {
                continue;
            }
            for (to, event) in std::mem::take(&mut stream.buffered) {
                deliveries.push(deliver(*key, stream, to, event, now, network));
            }
        }
        deliveries
    }

    /// Returns true if the stream exists and the receiving end is open. Each end is notified of a close separately.
    pub fn accepts(&mut self, key: StreamKey, to: Address, event: &StreamEvent) -> bool {
        let Some(stream) = self.all.get_mut(&key) else {
            return false;
        };
        let Some(side) = stream.side(to) else { return false };
        if !stream.is_open[side] {
            return false;
        }
        if matches!(event, StreamEvent::Closed(_)) {
            stream.is_open[side] = false;
            if stream.is_open == [false, false] {
                self.all.remove(&key);
            }
        }
        true
    }

    /// Breaks the stream at both ends if it still has buffered events.
    pub fn on_timeout(&mut self, key: StreamKey, now: Duration) -> Vec<Delivery> {
        match self.all.get(&key) {
            Some(stream) if !stream.buffered.is_empty() => self.reset(key, now, Duration::ZERO),
            _ => Vec::new(),
        }
    }

    /// Breaks the streams of an exited process. Its peers notice after a delay.
    pub fn on_process_exit(&mut self, exited: Address, now: Duration, after: Duration) -> Vec<Delivery> {
        let keys: Vec<StreamKey> = self
            .all
            .iter()
            .filter(|(_, stream)| stream.side(exited).is_some())
            .map(|(key, _)| *key)
            .collect();
        keys.into_iter()
            .flat_map(|key| self.reset(key, now, after))
            .collect()
    }

    fn reset(&mut self, key: StreamKey, now: Duration, after: Duration) -> Vec<Delivery> {
        let Some(stream) = self.all.get_mut(&key) else {
            return Vec::new();
        };
        if std::mem::replace(&mut stream.is_broken, true) {
            return Vec::new();
        }
        stream.buffered.clear();
        let closed = |side: usize, to| Delivery {
            at: stream.free_at[side].max(now) + after,
            key,
            to,
            event: StreamEvent::Closed(StreamEnd::Broken),
        };
        let ends = [stream.opener, stream.other];
        let deliveries = [0, 1].map(|side| (stream.is_open[side], closed(side, ends[side])));
        deliveries
            .into_iter()
            .filter(|(open, _)| *open)
            .map(|(_, delivery)| delivery)
            .collect()
    }
}

/// Tells the sender if an event was buffered until a partition heals.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Buffered {
    Yes,
    No,
}

fn deliver(
    key: StreamKey,
    stream: &mut Stream,
    to: Address,
    event: StreamEvent,
    now: Duration,
    network: &mut Network,
) -> Delivery {
    let side = usize::from(to != stream.opener);
    // A lost packet is retransmitted and delays those after it.
    let resent = if network
        .delivery_delays(stream.opener.node, stream.other.node)
        .is_empty()
    {
        200
    } else {
        0
    };
    let at = (now + network.delay() + Duration::from_millis(resent)).max(stream.free_at[side]);
    stream.free_at[side] = at;
    Delivery { at, key, to, event }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::network::LinkProfile;
    use crate::rng::Rng;

    const KEY: StreamKey = StreamKey {
        opener: NodeId::Client(1),
        number: 1,
    };
    const OPENER: Address = Address {
        node: NodeId::Client(1),
        boot: 0,
    };
    const OTHER: Address = Address {
        node: NodeId::Broker(101),
        boot: 1,
    };

    fn open() -> (Streams, Network) {
        let mut network = Network::new(Rng::new(1, "network"), LinkProfile::RELIABLE);
        let mut streams = Streams::default();
        let opened = streams.open(
            KEY,
            OPENER,
            OTHER,
            StreamPurpose::Client,
            Duration::ZERO,
            &mut network,
        );
        assert!(
            opened
                .iter()
                .all(|delivery| streams.accepts(KEY, delivery.to, &delivery.event))
        );
        (streams, network)
    }

    /// Regression: notifying the first end removed the stream, so the other end waited forever.
    #[test]
    fn both_ends_are_notified_of_a_broken_stream() {
        let (mut streams, _) = open();
        let deliveries = streams.on_process_exit(OTHER, Duration::from_secs(1), Duration::ZERO);

        let ends: Vec<Address> = deliveries.iter().map(|delivery| delivery.to).collect();
        assert_eq!(ends, [OPENER, OTHER]);
        assert!(
            deliveries
                .iter()
                .all(|delivery| streams.accepts(KEY, delivery.to, &delivery.event))
        );
        assert!(streams.all.is_empty());
    }

    #[test]
    fn message_on_a_broken_stream_never_arrives() {
        let (mut streams, mut network) = open();
        let _told = streams.on_process_exit(OTHER, Duration::from_secs(1), Duration::from_secs(1));
        let message = StreamEvent::Message(StreamMessage::Goodbye(None));
        let (delivery, _) = streams.send(KEY, OPENER, message, Duration::from_secs(1), &mut network);
        assert!(delivery.is_none());
    }

    #[test]
    fn a_stream_that_both_ends_closed_is_gone() {
        let (mut streams, mut network) = open();
        let closed = StreamEvent::Closed(StreamEnd::Closed);
        let (delivery, _) = streams.send(KEY, OPENER, closed, Duration::from_secs(1), &mut network);
        let delivery = delivery.unwrap();
        assert!(streams.accepts(KEY, delivery.to, &delivery.event));
        assert!(streams.all.is_empty());
    }
}
