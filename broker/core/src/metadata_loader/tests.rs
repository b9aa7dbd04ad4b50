//! Tests of the metadata loader.

use metadata::snapshot::snapshot_records;
use proptest::prelude::*;

use super::*;
use crate::testing::{at, batch, cluster, with_orders};

const IDLE: Duration = Duration::from_millis(500);

/// Returns a loader whose first stream is open.
fn open_loader(lanes: usize) -> MetadataLoader {
    let mut loader = MetadataLoader::new(None, NonZeroUsize::new(lanes).unwrap(), IDLE, at(0));
    let opened = Effect::Open {
        stream: StreamId(1),
        next_offset: MetadataOffset(0),
        last_term: Term(0),
    };
    assert_eq!(loader.step(Event::Tick, at(0)), [opened]);
    let effects = loader.step(hello(1, Lineage::Same), at(1));
    assert_eq!(effects, [Effect::ClusterIdLearned("cluster".to_owned())]);
    loader
}

fn hello(stream: u64, lineage: Lineage) -> Event {
    Event::Hello {
        stream: StreamId(stream),
        cluster_id: "cluster".to_owned(),
        lineage,
    }
}

fn noop(stream: u64, offset: i64) -> Event {
    Event::Batch {
        stream: StreamId(stream),
        batch: batch(1, offset, Record::NoOp),
    }
}

fn progress(stream: u64, end: i64) -> Event {
    Event::Progress {
        stream: StreamId(stream),
        committed_end: MetadataOffset(end),
        term: Term(1),
        active: Some(ControllerId(3)),
    }
}

/// Returns the next offsets before and after each publication.
fn published(effects: &[Effect]) -> Vec<(i64, i64)> {
    let of = |effect: &Effect| match effect {
        Effect::Publish { before, after } => Some((before.next_offset.0, after.next_offset.0)),
        _ => None,
    };
    effects.iter().filter_map(of).collect()
}

fn snapshot(stream: u64, image: &Image, next_offset: i64, term: u64) -> Vec<Event> {
    let header = SnapshotHeader {
        next_offset: MetadataOffset(next_offset),
        last_term: Term(term),
    };
    let mut records: Vec<Record> = snapshot_records(image).collect();
    let tail = records.split_off(1);
    let chunk = |records, position| Event::Snapshot {
        stream: StreamId(stream),
        chunk: SnapshotChunk {
            header,
            records,
            position,
        },
    };
    vec![
        chunk(records, ChunkPosition::Intermediate),
        chunk(tail, ChunkPosition::Last),
    ]
}

/// R5.51: applying early images would create topics that were deleted long ago.
#[test]
fn nothing_is_published_before_the_initial_committed_end_is_reached() {
    let mut loader = open_loader(1);
    assert_eq!(published(&loader.step(noop(1, 0), at(2))), []);
    let effects = loader.step(progress(1, 3), at(3));
    assert_eq!(effects, [Effect::ActiveController(ControllerId(3))]);
    assert_eq!(published(&loader.step(noop(1, 1), at(4))), []);
    assert_eq!(published(&loader.step(noop(1, 2), at(5))), [(0, 3)], "caught up");
    assert_eq!(
        published(&loader.step(noop(1, 3), at(6))),
        [(3, 4)],
        "each batch from now on"
    );
}

/// An offset is applied when every lane has acknowledged it.
#[test]
fn the_applied_offset_is_that_of_the_slowest_lane() {
    let mut loader = open_loader(2);
    let _ = loader.step(progress(1, 0), at(2));
    let _ = loader.step(noop(1, 0), at(3));
    let _ = loader.step(noop(1, 1), at(4));
    let mut lane = |lane, end| {
        loader.step(
            Event::LaneApplied {
                lane,
                next_offset: MetadataOffset(end),
            },
            at(5),
        )
    };
    assert_eq!(lane(0, 2), []);
    assert_eq!(lane(1, 1), [Effect::Applied(MetadataOffset(1))]);
    assert_eq!(lane(1, 2), [Effect::Applied(MetadataOffset(2))]);
    assert_eq!(loader.applied(), MetadataOffset(2));
}

/// R5.56: a broker that is behind the log start offset gets a full snapshot.
#[test]
fn a_snapshot_replaces_everything_and_is_published_as_one() {
    let mut loader = open_loader(1);
    let _ = loader.step(progress(1, 9), at(2));
    let image = with_orders(cluster(3), &[&[1, 2, 3]]);
    let mut chunks = snapshot(1, &image, 9, 4).into_iter();
    assert_eq!(published(&loader.step(chunks.next().unwrap(), at(3))), []);
    assert_eq!(published(&loader.step(chunks.next().unwrap(), at(4))), [(0, 9)]);
    assert_eq!(loader.published().topics, image.topics);
    assert_eq!(
        published(&loader.step(noop(1, 9), at(5))),
        [(9, 10)],
        "and batches go on from there"
    );
}

/// A different lineage raises an alarm, and the published offset never decreases.
#[test]
fn another_lineage_raises_an_alarm_and_no_lower_offset_is_published() {
    let mut loader = open_loader(1);
    let _ = loader.step(progress(1, 0), at(2));
    for offset in 0..5 {
        let _ = loader.step(noop(1, offset), at(3));
    }
    let _ = loader.step(Event::Closed { stream: StreamId(1) }, at(1000));
    let current = SnapshotHeader {
        next_offset: MetadataOffset(5),
        last_term: Term(1),
    };
    assert_eq!(
        loader.step(hello(2, Lineage::Differs), at(1001)),
        [Effect::LineageDiffers { current }]
    );

    for chunk in snapshot(2, &cluster(2), 3, 2) {
        assert_eq!(published(&loader.step(chunk, at(1002))), [], "3 is below 5");
    }
    let with_term = |offset| Event::Batch {
        stream: StreamId(2),
        batch: batch(2, offset, Record::NoOp),
    };
    assert_eq!(published(&loader.step(with_term(3), at(1003))), []);
    assert_eq!(
        published(&loader.step(with_term(4), at(1004))),
        [(5, 5)],
        "as far, but another history"
    );
    assert_eq!(loader.published().brokers.len(), 2);
}

/// The loader switches after three idle intervals without progress.
#[test]
fn the_loader_switches_controllers_without_progress() {
    let mut loader = open_loader(1);
    let _ = loader.step(progress(1, 0), at(2));
    let _ = loader.step(noop(1, 0), at(100));
    // A controller that is partitioned from its leader keeps reporting the same offset.
    let _ = loader.step(progress(1, 1), at(200));
    let _ = loader.step(progress(1, 1), at(1600));
    assert_eq!(loader.next_tick(), at(1700));
    assert_eq!(loader.step(Event::Tick, at(1699)), []);
    let opened = Effect::Open {
        stream: StreamId(2),
        next_offset: MetadataOffset(1),
        last_term: Term(1),
    };
    assert_eq!(
        loader.step(Event::Tick, at(1700)),
        [Effect::Close { stream: StreamId(1) }, opened]
    );
    assert_eq!(loader.step(noop(1, 1), at(1701)), [], "the old stream is ignored");
}

#[test]
fn a_lost_stream_is_replaced_at_once_but_not_in_a_tight_loop() {
    let mut loader = open_loader(1);
    let opened = |effects: &[Effect]| matches!(effects, [Effect::Open { .. }]);
    assert!(opened(
        &loader.step(Event::Closed { stream: StreamId(1) }, at(5000))
    ));
    assert_eq!(loader.step(Event::Closed { stream: StreamId(2) }, at(5001)), []);
    assert_eq!(loader.next_tick(), at(5100));
    assert!(opened(&loader.step(Event::Tick, at(5100))));
}

#[test]
fn a_duplicate_batch_is_ignored_and_a_gap_reopens_the_stream() {
    let mut loader = open_loader(1);
    let _ = loader.step(progress(1, 0), at(2));
    let _ = loader.step(noop(1, 0), at(3));
    assert_eq!(loader.step(noop(1, 0), at(4)), []);
    let effects = loader.step(noop(1, 7), at(5));
    assert!(matches!(effects[..], [Effect::Close { .. }, Effect::Open { .. }]));
}

#[test]
fn a_controller_of_another_cluster_stops_the_broker() {
    let current = "ours".to_owned();
    let mut loader = MetadataLoader::new(Some(current.clone()), NonZeroUsize::MIN, IDLE, at(0));
    let _ = loader.step(Event::Tick, at(0));
    let given = "cluster".to_owned();
    assert_eq!(
        loader.step(hello(1, Lineage::Same), at(1)),
        [Effect::Stop(LoaderFault::ClusterIdMismatch {
            expected: current,
            given
        })]
    );
}

/// R0.9, R5.51: a broker that cannot replay metadata must not continue with a stale image.
#[test]
fn a_record_that_cannot_be_replayed_stops_the_broker() {
    let mut loader = open_loader(1);
    let topic = crate::testing::TOPIC;
    let unknown = batch(1, 0, Record::TopicDeleted { topic });
    let effects = loader.step(
        Event::Batch {
            stream: StreamId(1),
            batch: unknown,
        },
        at(2),
    );
    assert!(matches!(effects[..], [Effect::Stop(LoaderFault::Replay(_))]));
}

/// R1.10: a broker that restarts after a power loss, before it is fenced, is still the leader in the newest image. It
/// must not lead with a log that has lost its tail.
#[test]
fn nothing_is_published_before_the_brokers_own_registration() {
    let (me, mine) = (BrokerId(1), IncarnationId(ids::Uuid(7)));
    let mut loader = open_loader(1).with_incarnation(me, mine);
    let before = cluster(1);
    let end = before.next_offset.0;
    let mut effects: Vec<Effect> = snapshot(1, &before, end, 1)
        .into_iter()
        .flat_map(|event| loader.step(event, at(2)))
        .collect();
    effects.extend(loader.step(progress(1, end), at(3)));
    assert_eq!(published(&effects), []);

    let Some(Record::BrokerRegistered(mut registered)) = snapshot_records(&before).next() else {
        panic!("a broker is registered")
    };
    registered.epoch = ids::BrokerEpoch(end);
    registered.registered_at = None;
    registered.incarnation = mine;
    let batch = batch(1, end, Record::BrokerRegistered(registered));
    let stream = StreamId(1);
    let effects = loader.step(Event::Batch { stream, batch }, at(4));

    assert_eq!(published(&effects), [(0, end + 1)]);
}

/// Regression: a starting broker kept metadata that a rollback had undone.
#[test]
fn unpublished_metadata_is_loaded_again_on_a_new_stream() {
    let mut loader = open_loader(1).with_incarnation(BrokerId(1), IncarnationId(ids::Uuid(7)));
    let _ = loader.step(noop(1, 0), at(2));

    let effects = loader.step(Event::Closed { stream: StreamId(1) }, at(1_000));

    let from_the_start = Effect::Open {
        stream: StreamId(2),
        next_offset: MetadataOffset(0),
        last_term: Term(0),
    };
    assert_eq!(effects, [from_the_start]);
}

proptest! {
    /// For any stream behaviour, published offsets never decrease, and each publication starts where the previous one
    /// ended.
    #[test]
    fn published_offsets_are_contiguous_and_never_decrease(script in prop::collection::vec((0..6u8, 0..12i64), 1..80)) {
        let mut loader = open_loader(1);
        let (mut now, mut at_offset) = (1, 0);
        for (what, offset) in script {
            now += 100;
            let stream = loader.last_stream.0;
            let current = loader.image.next_offset.0;
            let events = match what {
                0 => vec![Event::Closed { stream: StreamId(stream) }, Event::Tick],
                1 => snapshot(stream, &cluster(2), offset, 1),
                2 => vec![progress(stream, offset)],
                3 => vec![hello(stream, Lineage::Differs)],
                4 => vec![Event::Tick],
                _ => vec![noop(stream, current)],
            };
            for event in events {
                for (before, after) in published(&loader.step(event, at(now))) {
                    prop_assert_eq!(before, at_offset);
                    prop_assert!(before <= after);
                    at_offset = after;
                }
            }
        }
    }
}
