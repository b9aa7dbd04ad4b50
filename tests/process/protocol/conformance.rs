//! Compares Millrace with the recorded responses of Apache Kafka. `cargo acceptance path` runs all cases.
#![cfg(feature = "ci")]

use std::collections::BTreeSet;
use std::time::Duration;

use harness::clients::millrace;
use harness::cluster::{Cluster, broker};
use harness::raw::Connection;
use harness::tools::conformance;
use harness::{needs, wait};
use wire::messages::ApiVersionsRequest;

#[test]
fn tiered_storage_matches_apache_kafka() {
    needs!(Python);
    let counts = conformance::check_tiered().unwrap();

    assert_eq!(
        (counts.same, counts.accepted, counts.differs),
        (40, 1, 0),
        "{:#?}",
        counts.lines
    );
}

/// Returns the key and the versions of each API that Apache Kafka advertises on a listener of these kinds.
fn advertised_by_kafka(listeners: &[&str]) -> BTreeSet<[i16; 3]> {
    let rows = include_str!("../../conformance/tables/api-versions.tsv")
        .lines()
        .map(|line| line.split('\t').collect::<Vec<_>>());
    let apis = rows.filter(|row| listeners.contains(&row[0]) && row[2] == "api");
    apis.map(|row| [3, 5, 6].map(|column| row[column].parse().unwrap()))
        .collect()
}

#[test]
fn api_versions_streams_groups_and_telemetry_match_apache_kafka() {
    needs!(Python);
    let cluster = conformance::cluster().unwrap().start().unwrap();
    let mut connection = Connection::open(&cluster.address(broker(1)).unwrap()).unwrap();
    let mut advertised = || {
        let apis = connection.call(0, &ApiVersionsRequest::default())?.api_keys;
        Ok(apis
            .iter()
            .map(|api| [api.api_key, api.min_version, api.max_version])
            .collect::<BTreeSet<_>>())
    };
    assert_eq!(advertised().unwrap(), advertised_by_kafka(&["broker"]));

    let counts = conformance::check(&cluster.bootstrap(), &["streams/", "cluster/telemetry"]).unwrap();
    assert_eq!((counts.same, counts.lines), (6, Vec::new()));

    millrace(&cluster.bootstrap(), "config set client-metrics:all metrics=*").unwrap();
    let with_telemetry = advertised_by_kafka(&["broker", "broker+telemetry"]);
    wait::until_equal(
        "the APIs with a subscription",
        Duration::from_secs(60),
        with_telemetry,
        advertised,
    )
    .unwrap();
}

#[test]
fn every_response_decodes_exactly_at_every_version() {
    needs!(Python);
    let cluster = Cluster::builder().start().unwrap();
    let (exact, printed) = conformance::versions(&cluster.bootstrap()).unwrap();
    assert!(exact, "{printed}");
}

#[test]
fn offset_deletion_response_details_and_invalid_membership_requests_match_apache_kafka() {
    needs!(Python);
    let cluster = conformance::cluster().unwrap().start().unwrap();
    let details = ["groupadmin/offset-delete", "details/"];
    let quorum = ["quorum/add", "quorum/remove", "quorum/unregister"];
    let reassignments = ["reassign/refused", "reassign/size", "reassign/none"];
    for (cases, count) in [(&details[..], 8), (&quorum, 3), (&reassignments, 3)] {
        let counts = conformance::check(&cluster.bootstrap(), cases).unwrap();
        assert_eq!(counts.same, count, "{:#?}", counts.lines);
    }
}
