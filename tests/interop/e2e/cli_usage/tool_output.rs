//! Compares the responses that third-party tools get with Apache Kafka's.

use interop::conformance;

#[test]
fn offset_deletion_and_response_details_match_apache_kafka() {
    let cluster = conformance::cluster().unwrap().start().unwrap();
    let counts = conformance::check(&cluster.bootstrap(), &["groupadmin/offset-delete", "details/"]).unwrap();
    assert_eq!(counts.same, 8, "{:#?}", counts.lines);
}
