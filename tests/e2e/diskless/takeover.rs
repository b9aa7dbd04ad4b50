//! A new leader takes over records, producer state, transactions and group offsets from the bucket.

use tests::diskless::replace_brokers;
use tests::fixtures::diskless::start;
use tests::fixtures::tiered::ORDERS;
use tests::load::transactional::{group_coordinator, retry_until_ok, stable_offset};
use tests::scenarios::transactions::brokers;
use wire::ErrorCode;

/// The offsets topic is diskless because every broker is ephemeral.
#[test]
fn committed_offsets_survive_wiping_all_brokers() {
    let mut tiered = start(brokers(2), &[("log.dirs.ephemeral", "true")]);
    for (group, offset) in [("billing", 7), ("shipping", 9)] {
        retry_until_ok("OffsetCommit", || {
            let codes =
                group_coordinator(&tiered.bootstrap, group)?.commit(group, "orders", &[(0, offset)])?;
            Ok((ErrorCode(codes[0]), ()))
        })
        .unwrap();
        replace_brokers(&mut tiered.cluster).unwrap();
    }

    assert_eq!(stable_offset(&tiered.bootstrap, "billing", ORDERS).unwrap(), 7);
    assert_eq!(stable_offset(&tiered.bootstrap, "shipping", ORDERS).unwrap(), 9);
}
