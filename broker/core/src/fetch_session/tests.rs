//! Tests of fetch sessions.

use super::*;
use crate::testing::{TOPIC, at};
use ids::Moment;

fn key(index: i32) -> PartitionKey {
    PartitionKey {
        topic: TopicKey::Id(TOPIC),
        index: PartitionIndex(index),
    }
}

fn params(offset: i64) -> PartitionFetchParams {
    PartitionFetchParams {
        offset: Offset(offset),
        max_bytes: 1000,
        leader_epoch: None,
        last_fetched_epoch: None,
        log_start: None,
    }
}

fn request(session_request: SessionRequest, partitions: &[i32]) -> SessionFetchRequest {
    SessionFetchRequest {
        session_request,
        naming: TopicNaming::ById,
        reader: ReaderKind::Consumer,
        partitions: partitions.iter().map(|index| (key(*index), params(0))).collect(),
        forgotten: Vec::new(),
    }
}

fn create_session(
    cache: &mut FetchSessionCache,
    partitions: &[i32],
    random_id: i32,
    now: Moment,
) -> Option<SessionId> {
    cache
        .new_context(
            request(SessionRequest::Create { close: None }, partitions),
            random_id,
            now,
        )
        .unwrap()
        .session()
}

fn continue_session(
    cache: &mut FetchSessionCache,
    id: SessionId,
    epoch: i32,
    partitions: &[i32],
) -> Result<FetchContext, SessionRefusal> {
    let session_request = SessionRequest::Incremental {
        session: id,
        epoch: SessionEpoch(epoch),
    };
    cache.new_context(request(session_request, partitions), 0, at(0))
}

fn read(high_watermark: i64, records: RecordsPresent) -> PartitionReadResult {
    PartitionReadResult::Read {
        records,
        high_watermark: HighWatermark(Offset(high_watermark)),
        log_start: LogStart(Offset(0)),
        hint: ResponseHint::None,
    }
}

fn indexes(context: &FetchContext) -> Vec<i32> {
    context.partitions().iter().map(|(key, _)| key.index.0).collect()
}

/// The session ID and epoch of a request select the session operation.
#[test]
fn session_id_and_epoch_determine_the_request_kind() {
    let named = Some(SessionId(7));
    assert_eq!(
        SessionRequest::from_id_and_epoch(0, 0),
        SessionRequest::Create { close: None }
    );
    assert_eq!(
        SessionRequest::from_id_and_epoch(7, 0),
        SessionRequest::Create { close: named }
    );
    assert_eq!(
        SessionRequest::from_id_and_epoch(0, -1),
        SessionRequest::Sessionless { close: None }
    );
    assert_eq!(
        SessionRequest::from_id_and_epoch(7, -1),
        SessionRequest::Sessionless { close: named }
    );
    let incremental = SessionRequest::Incremental {
        session: SessionId(7),
        epoch: SessionEpoch(3),
    };
    assert_eq!(SessionRequest::from_id_and_epoch(7, 3), incremental);
}

/// F-18.
#[test]
fn a_session_keeps_its_partitions_and_increments_its_epoch() {
    let mut cache = FetchSessionCache::new(10);
    let id = create_session(&mut cache, &[0, 1], 42, at(0)).unwrap();
    assert_eq!(id, SessionId(42));
    assert_eq!(
        indexes(&continue_session(&mut cache, id, 1, &[]).unwrap()),
        [0, 1]
    );
    assert_eq!(
        indexes(&continue_session(&mut cache, id, 2, &[2]).unwrap()),
        [0, 1, 2],
        "one more"
    );

    let mut forget = request(
        SessionRequest::Incremental {
            session: id,
            epoch: SessionEpoch(3),
        },
        &[],
    );
    forget.forgotten = vec![key(0)];
    assert_eq!(indexes(&cache.new_context(forget, 0, at(0)).unwrap()), [1, 2]);
    assert_eq!(SessionEpoch(i32::MAX).next_epoch(), SessionEpoch(1));
}

/// F-18: a session error leaves the session unchanged.
#[test]
fn a_rejected_request_leaves_the_session_unchanged() {
    let mut cache = FetchSessionCache::new(10);
    let id = create_session(&mut cache, &[0], 42, at(0)).unwrap();
    assert_eq!(
        continue_session(&mut cache, SessionId(9), 1, &[]),
        Err(SessionRefusal::NotFound(SessionId(9)))
    );
    assert!(matches!(
        continue_session(&mut cache, id, 2, &[5]),
        Err(SessionRefusal::InvalidEpoch { .. })
    ));
    let mut by_name = request(
        SessionRequest::Incremental {
            session: id,
            epoch: SessionEpoch(1),
        },
        &[5],
    );
    by_name.naming = TopicNaming::ByName;
    assert!(matches!(
        cache.new_context(by_name, 0, at(0)),
        Err(SessionRefusal::TopicIdError { .. })
    ));

    assert_eq!(indexes(&continue_session(&mut cache, id, 1, &[]).unwrap()), [0]);
}

/// F-18.
#[test]
fn a_session_without_partitions_is_closed() {
    let mut cache = FetchSessionCache::new(10);
    let id = create_session(&mut cache, &[0], 42, at(0)).unwrap();
    let mut last = request(
        SessionRequest::Incremental {
            session: id,
            epoch: SessionEpoch(1),
        },
        &[],
    );
    last.forgotten = vec![key(0)];
    let context = cache.new_context(last, 0, at(0)).unwrap();
    assert_eq!(context, FetchContext::Closed);
    assert_eq!(context.session(), None);
    assert!(cache.is_empty());
}

/// F-18: a full request creates a session even if it has no partitions.
#[test]
fn a_full_request_replaces_the_session_it_names() {
    let mut cache = FetchSessionCache::new(10);
    let old = create_session(&mut cache, &[], 42, at(0)).unwrap();
    let again = request(SessionRequest::Create { close: Some(old) }, &[1]);
    let new = cache.new_context(again, 42, at(0)).unwrap();
    assert_eq!((new.session(), cache.len()), (Some(SessionId(42)), 1));
    let last = request(
        SessionRequest::Sessionless {
            close: Some(SessionId(42)),
        },
        &[1],
    );
    assert_eq!(cache.new_context(last, 0, at(0)).unwrap().session(), None);
    assert!(cache.is_empty());
}

/// F-19.
#[test]
fn an_incremental_response_lists_only_changed_partitions() {
    let mut cache = FetchSessionCache::new(10);
    let id = create_session(&mut cache, &[0], 42, at(0)).unwrap();
    let created = FetchContext::Full {
        session: id,
        partitions: Vec::new(),
    };
    assert_eq!(
        cache.record_response(&created, &key(0), read(5, RecordsPresent::No), || None),
        ResponseInclusion::Included,
        "full"
    );

    let context = continue_session(&mut cache, id, 1, &[]).unwrap();
    let mut inclusion = |inclusion| cache.record_response(&context, &key(0), inclusion, || None);
    assert_eq!(inclusion(read(5, RecordsPresent::No)), ResponseInclusion::Omitted);
    assert_eq!(
        inclusion(read(6, RecordsPresent::No)),
        ResponseInclusion::Included,
        "the watermark moved"
    );
    assert_eq!(inclusion(read(6, RecordsPresent::No)), ResponseInclusion::Omitted);
    assert_eq!(
        inclusion(read(6, RecordsPresent::Yes)),
        ResponseInclusion::Included
    );
    assert_eq!(
        inclusion(PartitionReadResult::Failed),
        ResponseInclusion::Included
    );
    assert_eq!(
        inclusion(PartitionReadResult::Failed),
        ResponseInclusion::Included,
        "an error is reported each time"
    );
    assert_eq!(
        inclusion(read(6, RecordsPresent::No)),
        ResponseInclusion::Included,
        "and so is its end"
    );
    let high_watermark = HighWatermark(Offset(6));
    let other_start = PartitionReadResult::Read {
        records: RecordsPresent::No,
        high_watermark,
        log_start: LogStart(Offset(3)),
        hint: ResponseHint::None,
    };
    assert_eq!(inclusion(other_start), ResponseInclusion::Included);
    for hint in [
        ResponseHint::Diverging,
        ResponseHint::PreferredReplica(BrokerId(2)),
    ] {
        let log_start = LogStart(Offset(3));
        let noticed = PartitionReadResult::Read {
            records: RecordsPresent::No,
            high_watermark,
            log_start,
            hint,
        };
        assert_eq!(inclusion(noticed), ResponseInclusion::Included);
    }
}

/// F-11: a partition that returned records is read last next time.
#[test]
fn partitions_that_got_records_go_to_the_back() {
    let mut cache = FetchSessionCache::new(10);
    let id = create_session(&mut cache, &[0, 1, 2], 42, at(0)).unwrap();
    let context = continue_session(&mut cache, id, 1, &[]).unwrap();
    let _ = cache.record_response(&context, &key(0), read(5, RecordsPresent::Yes), || None);
    let _ = cache.record_response(&context, &key(1), read(5, RecordsPresent::No), || None);
    assert_eq!(
        indexes(&continue_session(&mut cache, id, 2, &[]).unwrap()),
        [1, 2, 0]
    );
}

#[test]
fn a_session_id_in_use_is_not_reused() {
    let mut cache = FetchSessionCache::new(10);
    assert_eq!(
        create_session(&mut cache, &[0], i32::MAX, at(0)),
        Some(SessionId(i32::MAX))
    );
    assert_eq!(
        create_session(&mut cache, &[0], i32::MAX, at(0)),
        Some(SessionId(1)),
        "0 means none"
    );
    assert_eq!(
        create_session(&mut cache, &[0], -5, at(0)).map(|id| id.0 > 0),
        Some(true)
    );
}

const OLD: u64 = 120_001;

/// F-20: failing to create a session is not an error.
#[test]
fn a_full_cache_responds_without_a_session() {
    let mut cache = FetchSessionCache::new(1);
    let first = create_session(&mut cache, &[0], 42, at(0)).unwrap();
    assert_eq!(
        create_session(&mut cache, &[0, 1], 43, at(0)),
        None,
        "too young to give way"
    );
    assert!(continue_session(&mut cache, first, 1, &[]).is_ok());
    assert_eq!(cache.evictions(), 0);
}

/// F-20.
#[test]
fn followers_evict_consumers_and_any_session_evicts_an_idle_one() {
    let follower = |cache: &mut FetchSessionCache, random_id| {
        let mut request = request(SessionRequest::Create { close: None }, &[0]);
        request.reader = ReaderKind::Follower;
        cache.new_context(request, random_id, at(0)).unwrap().session()
    };
    let mut cache = FetchSessionCache::new(1);
    let _ = create_session(&mut cache, &[0, 1, 2], 42, at(0));
    assert_eq!(follower(&mut cache, 43), Some(SessionId(43)));
    assert_eq!(follower(&mut cache, 44), None, "among followers age counts");
    assert_eq!(
        create_session(&mut cache, &[0], 45, at(OLD)),
        Some(SessionId(45)),
        "it was idle for too long"
    );
    assert_eq!(cache.evictions(), 2);
}

/// F-20.
#[test]
fn a_larger_session_evicts_an_old_smaller_one() {
    let mut cache = FetchSessionCache::new(1);
    let id = create_session(&mut cache, &[0, 1], 42, at(0)).unwrap();
    let used = SessionFetchRequest {
        forgotten: vec![],
        ..request(
            SessionRequest::Incremental {
                session: id,
                epoch: SessionEpoch(1),
            },
            &[],
        )
    };
    let _ = cache.new_context(used, 0, at(OLD - 1)).unwrap();
    assert_eq!(
        create_session(&mut cache, &[0], 43, at(OLD)),
        None,
        "it is smaller"
    );
    assert_eq!(
        create_session(&mut cache, &[0, 1, 2], 44, at(OLD)),
        Some(SessionId(44))
    );
}

/// F-20: a limit on the number of sessions does not bound memory if sessions can have any size.
#[test]
fn sessions_together_hold_a_bounded_number_of_partitions() {
    let many = |from: i32, count: i32| (from..from + count).collect::<Vec<_>>();
    let mut cache = FetchSessionCache::new(2);
    assert_eq!(
        create_session(&mut cache, &many(0, 1001), 41, at(0)),
        None,
        "more than all slots hold"
    );
    assert_eq!(cache.partition_count(), 0);
    let big = create_session(&mut cache, &many(0, 900), 42, at(0)).unwrap();
    assert_eq!(
        create_session(&mut cache, &many(0, 101), 43, at(0)),
        None,
        "no room, and nobody is old"
    );
    let small = create_session(&mut cache, &many(0, 50), 44, at(0)).unwrap();
    assert!(
        continue_session(&mut cache, small, 1, &many(50, 50)).is_ok(),
        "up to the bound"
    );
    assert_eq!(cache.partition_count(), 1000);
    assert!(
        continue_session(&mut cache, small, 2, &[0]).is_ok(),
        "what is there already adds nothing"
    );

    let grown = continue_session(&mut cache, small, 3, &many(100, 1));
    assert_eq!(
        grown,
        Err(SessionRefusal::NotFound(small)),
        "beyond it, it gives way"
    );
    assert!(
        continue_session(&mut cache, big, 1, &[]).is_ok(),
        "and no other does"
    );
    assert_eq!((cache.partition_count(), cache.evictions()), (900, 1));
}

/// F-20: a session that may evict another for its slot may evict as many as its partitions need.
#[test]
fn a_large_follower_session_evicts_several_consumers() {
    let half = (0..500).collect::<Vec<_>>();
    let mut cache = FetchSessionCache::new(3);
    for random_id in 42..45 {
        assert!(create_session(&mut cache, &half, random_id, at(0)).is_some());
    }
    let mut follower = request(
        SessionRequest::Create { close: None },
        &(0..700).collect::<Vec<_>>(),
    );
    follower.reader = ReaderKind::Follower;
    let context = cache.new_context(follower, 50, at(0)).unwrap();
    assert_eq!(context.session(), Some(SessionId(50)));
    assert_eq!(
        (cache.len(), cache.partition_count(), cache.evictions()),
        (2, 1200, 2)
    );
}

fn record_all(cache: &mut FetchSessionCache, context: &FetchContext, records: RecordsPresent) {
    for (key, _) in context.partitions() {
        let _ = cache.record_response(context, key, read(5, records), || None);
    }
}

#[test]
fn a_request_reads_only_the_partitions_that_changed_and_keeps_their_order() {
    let mut cache = FetchSessionCache::new(100);
    let id = create_session(&mut cache, &Vec::from_iter(0..10_000), 42, at(0)).unwrap();
    let first = continue_session(&mut cache, id, 1, &[]).unwrap();
    record_all(&mut cache, &first, RecordsPresent::CaughtUp);

    let mut context = continue_session(&mut cache, id, 2, &[7]).unwrap();
    assert_eq!(indexes(&context), [7]);
    cache.activate(
        &mut context,
        ChangedPartitions::Listed(vec![key(9), key(3), key(-1)]),
    );
    assert_eq!(indexes(&context), [3, 7, 9]);
    record_all(&mut cache, &context, RecordsPresent::No);

    let mut context = continue_session(&mut cache, id, 3, &[]).unwrap();
    assert_eq!(indexes(&context), [3, 7, 9], "records were held back");
    cache.activate(&mut context, ChangedPartitions::All);
    assert_eq!(context.partitions().len(), 10_000);
}

#[test]
fn the_result_of_an_overtaken_request_makes_no_partition_idle() {
    let mut cache = FetchSessionCache::new(10);
    let id = create_session(&mut cache, &[0], 42, at(0)).unwrap();
    let overtaken = continue_session(&mut cache, id, 1, &[]).unwrap();
    let _ = continue_session(&mut cache, id, 2, &[0]).unwrap();

    record_all(&mut cache, &overtaken, RecordsPresent::CaughtUp);

    assert_eq!(indexes(&continue_session(&mut cache, id, 3, &[]).unwrap()), [0]);
}

/// Regression: a follower that could not apply a response kept its old high watermark until the next record.
#[test]
fn a_partition_that_a_follower_lists_again_is_in_the_next_response() {
    for (reader, expected) in [
        (ReaderKind::Follower, ResponseInclusion::Included),
        (ReaderKind::Consumer, ResponseInclusion::Omitted),
    ] {
        let mut cache = FetchSessionCache::new(10);
        let mut fetch = |session_request| {
            let request = SessionFetchRequest {
                reader,
                ..request(session_request, &[0])
            };
            let context = cache.new_context(request, 42, at(0)).unwrap();
            cache.record_response(&context, &key(0), read(5, RecordsPresent::No), || None)
        };
        assert_eq!(
            fetch(SessionRequest::from_id_and_epoch(0, 0)),
            ResponseInclusion::Included
        );
        assert_eq!(fetch(SessionRequest::from_id_and_epoch(42, 1)), expected);
    }
}
