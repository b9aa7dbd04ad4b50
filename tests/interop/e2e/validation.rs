//! Decodes every response with the conformance cases' own decoder.

use interop::conformance;
use tests::cluster::Cluster;

#[test]
fn every_response_decodes_exactly_at_every_version() {
    let cluster = Cluster::builder().start().unwrap();
    let (exact, printed) = conformance::versions(&cluster.bootstrap()).unwrap();
    assert!(exact, "{printed}");
}
