//! Tests of what the feed serves to followers.

use ids::{MetadataOffset, Term};
use metadata::batch::MetadataBatch;
use metadata::record::Record;

use super::*;

const LIMITS: FeedLimits = FeedLimits {
    tail_bytes_max: 100,
    read_bytes_max: 20,
};

/// Returns a feed of three batches, each of two records and ten bytes, in terms 1, 1 and 4. A batch is identified by
/// its end offset.
fn feed() -> Feed<i64> {
    let mut feed = Feed::new(Arc::default(), LIMITS);
    for term in [1, 1, 4] {
        push(&mut feed, term, 10);
    }
    feed
}

fn push(feed: &mut Feed<i64>, term: u64, size_bytes: usize) {
    let mut image = Image::clone(feed.image());
    let batch = MetadataBatch {
        decided_in_term: Term(term),
        base_offset: image.next_offset,
        provenance: Default::default(),
        records: vec![Record::NoOp, Record::NoOp],
    };
    image.apply(&batch, Term(term)).unwrap();
    feed.push(image.next_offset.0, size_bytes, Arc::new(image));
}

fn at(next_offset: i64, last_term: u64) -> SnapshotHeader {
    SnapshotHeader {
        next_offset: MetadataOffset(next_offset),
        last_term: Term(last_term),
    }
}

#[test]
fn follower_receives_the_batches_after_its_position() {
    let FeedRead::Batches(batches, end) = feed().read_after(at(2, 1)) else {
        panic!("batches are held")
    };
    assert_eq!((batches, end), (vec![4, 6], at(6, 4)));
}

#[test]
fn read_stops_at_the_byte_limit() {
    let FeedRead::Batches(batches, end) = feed().read_after(at(0, 0)) else {
        panic!("batches are held")
    };
    assert_eq!((batches, end), (vec![2, 4], at(4, 1)));
}

#[test]
fn read_returns_one_batch_that_exceeds_the_limit() {
    let mut feed = feed();
    push(&mut feed, 4, 70);
    assert!(matches!(feed.read_after(at(6, 4)), FeedRead::Batches(batches, _) if batches == [8]));
}

#[test]
fn follower_that_is_ahead_receives_nothing() {
    assert!(matches!(feed().read_after(at(8, 4)), FeedRead::Nothing));
    assert!(matches!(feed().read_after(at(6, 4)), FeedRead::Nothing));
}

#[test]
fn diverged_follower_receives_a_snapshot() {
    assert!(matches!(feed().read_after(at(4, 3)), FeedRead::Diverged(_)));
    assert!(matches!(feed().read_after(at(3, 1)), FeedRead::Diverged(_)));
}

#[test]
fn follower_behind_the_retained_batches_receives_a_snapshot() {
    let mut feed = feed();
    push(&mut feed, 4, 80);

    assert!(matches!(feed.read_after(at(0, 0)), FeedRead::Snapshot(_)));
    assert!(matches!(feed.read_after(at(2, 1)), FeedRead::Batches(..)));
}

#[test]
fn batches_from_before_a_downgrade_are_not_served() {
    let mut feed = feed();
    for level in [1, 0] {
        assert!(matches!(feed.read_after(at(4, 1)), FeedRead::Batches(..)));
        let mut image = Image::clone(feed.image());
        let name = metadata::feature::MILLRACE_VERSION.to_owned();
        let batch = MetadataBatch {
            decided_in_term: Term(4),
            base_offset: image.next_offset,
            provenance: Default::default(),
            records: vec![Record::FeatureLevelSet { name, level }],
        };
        image.apply(&batch, Term(4)).unwrap();
        feed.push(image.next_offset.0, 10, Arc::new(image));
    }
    assert!(matches!(feed.read_after(at(4, 1)), FeedRead::Snapshot(_)));
}

#[test]
fn snapshot_resets_the_feed() {
    let mut feed = feed();
    let image = Arc::clone(feed.image());
    feed.replace(image);

    assert!(matches!(feed.read_after(at(2, 1)), FeedRead::Snapshot(_)));
    assert!(matches!(feed.read_after(at(6, 4)), FeedRead::Nothing));
    assert!(matches!(feed.read_after(at(6, 3)), FeedRead::Diverged(_)));
}

#[test]
fn divergence_is_reported_at_subscription_and_repaired_by_a_snapshot() {
    let feed = feed();
    let mut stream = Subscription::new(&feed, at(4, 3));

    assert!(stream.lineage_differs());
    assert!(matches!(stream.next_item(&feed), FeedItem::Snapshot(_)));
    assert_eq!(stream.position(), at(6, 4));
    assert!(matches!(stream.next_item(&feed), FeedItem::Nothing));
}

#[test]
fn divergence_detected_later_forces_a_resubscribe() {
    let mut feed = Feed::new(Arc::default(), LIMITS);
    push(&mut feed, 1, 10);
    let mut stream = Subscription::new(&feed, at(4, 3));
    assert!(!stream.lineage_differs());
    assert!(matches!(stream.next_item(&feed), FeedItem::Nothing));

    push(&mut feed, 4, 10);
    assert!(matches!(stream.next_item(&feed), FeedItem::Resubscribe));
}

#[test]
fn follower_without_state_can_start_with_the_image_and_then_receives_batches() {
    let mut feed = feed();
    let mut stream = Subscription::new(&feed, at(0, 0));
    stream.start_with_image();

    assert!(matches!(stream.next_item(&feed), FeedItem::Snapshot(_)));
    push(&mut feed, 4, 10);
    assert!(matches!(stream.next_item(&feed), FeedItem::Batches(batches) if batches == [8]));
}
