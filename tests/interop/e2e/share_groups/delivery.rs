//! Which records a fetch gets, and when.

use interop::load::keyed::{self, KeyedProducer};
use tests::fixtures::share_groups::{builder, join, start};
use tests::queries;

#[test]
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
