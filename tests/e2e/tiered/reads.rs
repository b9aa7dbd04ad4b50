//! Consumers and share groups read records whose local segments are gone.

use anyhow::ensure;
use tests::fixtures::tiered::{
    ORDERS, TIMEOUT, batch, create, offsets_of, on_directory, produce, value, wait_for_output,
    wait_until_remote, write, write_remote,
};
use tests::raw::requests::{FetchLimits, code};
use tests::scenarios::transactions::brokers;
use tests::share_member::{ACCEPT, REJECT, ShareMember};
use tests::{queries, wait};

/// Kafka served one remote partition per Fetch (apache/kafka#19336), and later exceeded the limit (apache/kafka#20706).
#[test]
fn fifty_remote_partitions_advance_within_fetch_max_bytes() {
    let tiered = on_directory(brokers(1));
    create(&tiered, "orders", 50, &[1]);
    (0..50).for_each(|index| write(&tiered, ("orders", index), 0..10));
    (0..50).for_each(|index| wait_until_remote(&tiered, ("orders", index), 10));
    let mut leader = queries::leader(&tiered.bootstrap, "orders", 0).unwrap();
    let from_start: Vec<_> = (0..50).map(|index| ("orders", index, 0)).collect();
    let limits = FetchLimits {
        max_bytes: 8_000,
        ..FetchLimits::default()
    };

    let mut positions = from_start.clone();
    wait::until_equal("the partitions that were read", TIMEOUT, 50, || {
        let results = leader.fetch_many(&positions, limits)?;
        let bytes: usize = results.iter().map(|result| result.records.len()).sum();
        assert!(bytes <= 8_000, "a response has {bytes} bytes of records");
        for ((.., offset), result) in positions.iter_mut().zip(&results) {
            *offset += offsets_of(result).len() as i64;
        }
        Ok(positions.iter().filter(|(.., offset)| *offset == 10).count())
    })
    .unwrap();

    wait::until_equal("the partitions in one large response", TIMEOUT, 50, || {
        let results = leader.fetch_many(&from_start, FetchLimits::default())?;
        Ok(results
            .iter()
            .filter(|result| offsets_of(result).len() == 10)
            .count())
    })
    .unwrap();
}

#[test]
fn share_groups_start_in_the_remote_log_and_copy_dead_letters_from_it() {
    let builder = brokers(1)
        .set("share.coordinator.state.topic.num.partitions", 1)
        .set("group.share.assignment.interval.ms", 0)
        .set("errors.deadletterqueue.auto.create.topics.enable", true);
    let tiered = on_directory(builder);
    create(&tiered, "orders", 1, &[1]);
    let mut two_hours_old = batch(0);
    two_hours_old.base_timestamp -= 7_200_000;
    two_hours_old.max_timestamp -= 7_200_000;
    assert_eq!(produce(&tiered, ORDERS, &two_hours_old), (code::NONE, 0));
    write_remote(&tiered, ORDERS, 10..90);
    let join = |group: &str, keys: &str| {
        tiered
            .cli
            .run(&format!("config set group:{group} {keys}"))
            .unwrap();
        ShareMember::join(&tiered.bootstrap, group, "a", "orders").unwrap()
    };

    let mut recent = join("recent", "share.auto.offset.reset=by_duration:PT1H");
    assert_eq!(recent.wait_for_records().unwrap()[0].0.start, 10);

    let mut member = join(
        "all",
        "share.auto.offset.reset=earliest errors.deadletterqueue.topic.name=dlq.orders \
         errors.deadletterqueue.copy.record.enable=true",
    );
    let mut acquired = Vec::new();
    wait::until("all records are acquired", TIMEOUT, || {
        acquired.extend(member.fetch(&[])?.into_iter().flat_map(|(offsets, _)| offsets));
        ensure!(acquired.iter().copied().eq(0..90), "{acquired:?}");
        Ok(())
    })
    .unwrap();
    member
        .fetch(&[(0..43, ACCEPT), (43..44, REJECT), (44..90, ACCEPT)])
        .unwrap();
    wait_for_output(
        &tiered,
        "consume dlq.orders --from-beginning --max-messages 1 --timeout 30",
        &value(43),
    );
}
