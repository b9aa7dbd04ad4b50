//! Which records a fetch gets, and when.
#![cfg(feature = "ci")]

use harness::clients::millrace;
use harness::queries;
#[cfg(feature = "librdkafka")]
use harness::tools::load::keyed::{self, KeyedProducer};
use wire::ErrorCode;

use super::fixture::{builder, join, produce, run, start, wait_for};
use super::member::{ACCEPT, RELEASE, ShareMember};

#[test]
fn the_offset_reset_decides_where_a_new_group_starts() {
    let cluster = start(builder(1), "");
    let first_offset = |group, reset| {
        run(
            &cluster,
            &format!("config set group:{group} share.auto.offset.reset={reset}"),
        );
        let mut member = ShareMember::join(&cluster.bootstrap(), group, "a", "jobs").unwrap();
        let mut acquired = member.fetch(&[]).unwrap();
        produce(&cluster, [&b"new"[..]]);
        acquired.extend(member.wait_for_records().unwrap());
        acquired[0].0.start
    };

    assert_eq!(first_offset("latest", "latest"), 10);
    assert_eq!(first_offset("recent", "by_duration:PT1H"), 0);
    assert_eq!(first_offset("future", "by_duration:PT0S"), 12);
}

#[test]
fn a_waiting_fetch_gets_the_records_of_a_lock_timeout_and_of_a_closed_connection() {
    let cluster = start(builder(1), "share.record.lock.duration.ms=1000");
    let [mut hung, mut second, mut third] = ["a", "b", "c"].map(|member| join(&cluster, member));
    assert_eq!(hung.wait_for_records().unwrap(), [(0..10, 1)]);
    run(&cluster, "config set group:g share.record.lock.duration.ms=60000");
    (second.request.max_wait_ms, third.request.max_wait_ms) = (20_000, 20_000);

    assert_eq!(second.fetch(&[]).unwrap(), [(0..10, 2)]);
    assert_eq!(
        hung.exchange(&[(0..10, ACCEPT)]).unwrap().acknowledge_error_code,
        ErrorCode::INVALID_RECORD_STATE
    );
    drop(second);
    assert_eq!(third.fetch(&[]).unwrap(), [(0..10, 3)]);
}

#[test]
fn the_limits_of_a_request_and_of_the_group_apply() {
    let cluster = start(
        builder(1),
        "share.partition.max.record.locks=100 share.delivery.count.limit=2",
    );
    (0..20).for_each(|_| produce(&cluster, [&b"job"[..]; 10]));
    let mut member = join(&cluster, "a");

    member.request.max_bytes = 1;
    assert_eq!(member.wait_for_records().unwrap(), [(0..10, 1)]);
    (
        member.request.max_bytes,
        member.request.max_records,
        member.request.share_acquire_mode,
    ) = (1 << 20, 3, 1);
    assert_eq!(member.fetch(&[]).unwrap(), [(10..13, 1)]);
    member.request.max_records = 500;
    assert_eq!(
        member.fetch(&[(0..1, RELEASE)]).unwrap(),
        [(0..1, 2), (13..100, 1)]
    );
    assert_eq!(member.fetch(&[(0..1, RELEASE)]).unwrap(), [(100..101, 1)]);
}

#[test]
fn a_fetch_waits_for_its_minimum_size() {
    let cluster = start(builder(1), "");
    let mut member = join(&cluster, "a");
    (member.request.min_bytes, member.request.max_wait_ms) = (1_000, 20_000);

    let fetch = std::thread::spawn(move || member.fetch(&[]).unwrap());
    // The group has a start offset once the fetch has reached the leader.
    wait_for(&cluster, "group describe g", "lag 10");
    produce(&cluster, [&[b'x'; 1_000][..]]);

    assert_eq!(fetch.join().unwrap(), [(0..11, 1)]);
}

#[test]
fn a_broker_limits_its_sessions() {
    let cluster = start(builder(1).set("group.share.max.share.sessions", 1), "");
    let [mut first, mut second] = ["a", "b"].map(|member| join(&cluster, member));
    first.wait_for_records().unwrap();

    assert!(
        second
            .fetch(&[])
            .unwrap_err()
            .to_string()
            .contains("SHARE_SESSION_LIMIT_REACHED")
    );
    drop(first);
    assert_eq!(second.wait_for_records().unwrap(), [(0..10, 2)]);
}

#[test]
fn a_member_needs_read_on_the_topic_to_fetch_and_to_acknowledge() {
    let authorized = builder(1)
        .authorizer()
        .set("allow.everyone.if.no.acl.found", true);
    let cluster = start(authorized, "");
    let mut member = join(&cluster, "a");
    member.wait_for_records().unwrap();

    run(
        &cluster,
        "acl add --allow User:ANONYMOUS --to describe --topic jobs",
    );

    let denied = member.exchange(&[(0..10, ACCEPT)]).unwrap();
    assert_eq!(
        [denied.error_code, denied.acknowledge_error_code],
        [ErrorCode::TOPIC_AUTHORIZATION_FAILED; 2]
    );
    let reset = millrace(
        &cluster.bootstrap(),
        "group reset-offsets other --share --topic jobs --to-earliest --execute",
    );
    assert!(
        reset
            .unwrap_err()
            .to_string()
            .contains("TOPIC_AUTHORIZATION_FAILED")
    );
}

#[test]
#[cfg(feature = "librdkafka")]
fn read_committed_skips_aborted_and_deleted_records() {
    let cluster = start(builder(1), "share.isolation.level=read_committed");
    let producer = KeyedProducer::new(&cluster.bootstrap(), &[("transactional.id", "t")]).unwrap();
    producer.write_in_txn("jobs", keyed::round(3, 0), false).unwrap();
    producer.write_in_txn("jobs", keyed::round(2, 1), true).unwrap();
    let mut leader = queries::leader(&cluster.bootstrap(), "jobs", 0).unwrap();
    assert_eq!(leader.delete_records("jobs", 0, 8).unwrap(), (0, 8));

    let mut member = join(&cluster, "a");
    let mut acquired = member.wait_for_records().unwrap();
    if acquired.len() == 1 {
        acquired.extend(member.wait_for_records().unwrap());
    }

    assert_eq!(acquired, [(8..10, 1), (14..16, 1)]);
}
