//! Compares tiered storage with the recorded responses of Apache Kafka and its `LocalTieredStorage` plugin.

use tests::conformance;

#[test]
fn tiered_storage_matches_apache_kafka() {
    let counts = conformance::check_tiered().unwrap();

    assert_eq!(
        (counts.same, counts.accepted, counts.differs),
        (40, 1, 0),
        "{:#?}",
        counts.lines
    );
}
