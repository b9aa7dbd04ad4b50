//! Checks the ACL that each transaction request requires.
#![cfg(feature = "ci")]

use anyhow::{Result, ensure};
use harness::load::transactional::{LONG_TIMEOUT_MS, TxnProducer, TxnVersion, stable_offset};
use harness::orders::{ORDERS, TOPIC, brokers, expect, start_with_topic};
use harness::raw::Connection;
use harness::raw::transactions::{PreparedTxn, TxnIdentity, TxnResult};
use harness::{TIMEOUT, wait};
use wire::ErrorCode;
use wire::messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use wire::messages::create_acls::{AclCreation, CreateAclsRequest};
use wire::messages::delete_acls::{DeleteAclsFilter, DeleteAclsRequest};
use wire::messages::write_txn_markers::{WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest};

// Kafka's codes for resource types, operations and permissions.
const TOPICS: i8 = 2;
const GROUPS: i8 = 3;
pub const CLUSTER: i8 = 4;
const TRANSACTIONAL_IDS: i8 = 5;
const ANY: i8 = 1;
pub const ALL: i8 = 2;
const READ: i8 = 3;
const WRITE: i8 = 4;
const ALTER: i8 = 7;
const DESCRIBE: i8 = 8;
const CLUSTER_ACTION: i8 = 9;
const TWO_PHASE_COMMIT: i8 = 15;
pub const DENY: i8 = 2;
const ALLOW: i8 = 3;

/// A denied resource type and operation, with the requests then rejected (and their error codes) or the results then
/// hidden.
const DENIED: [(i8, i8, &str); 8] = [
    (
        TRANSACTIONAL_IDS,
        WRITE,
        "init 53, two phases 53, add 53, add group 53, produce 53, stage 53, end 53",
    ),
    (
        TRANSACTIONAL_IDS,
        DESCRIBE,
        "find 53, describe 53, no id, no topic",
    ),
    (TRANSACTIONAL_IDS, TWO_PHASE_COMMIT, "two phases 53"),
    (TOPICS, WRITE, "add 29, produce 29"),
    (TOPICS, READ, "stage 29, producers 29"),
    (TOPICS, DESCRIBE, "no topic"),
    (GROUPS, READ, "add group 30, stage 30"),
    // ALTER on the cluster still allows writing markers, which is how an operator aborts a transaction.
    (CLUSTER, CLUSTER_ACTION, "verify 31"),
];

/// Creates ACLs for the anonymous user on all resources of each given type.
pub fn create_acls(connection: &mut Connection, acls: &[(i8, i8, i8)]) -> Result<()> {
    let creations = acls.iter().map(|(kind, operation, permission)| AclCreation {
        resource_type: *kind,
        resource_name: if *kind == CLUSTER { "kafka-cluster" } else { "*" }.to_owned(),
        resource_pattern_type: 3,
        principal: "User:ANONYMOUS".to_owned(),
        host: "*".to_owned(),
        operation: *operation,
        permission_type: *permission,
    });
    let results = connection
        .call(
            1,
            &CreateAclsRequest {
                creations: creations.collect(),
            },
        )?
        .results;
    results
        .iter()
        .try_for_each(|result| expect("a rule", result.error_code, &[ErrorCode::NONE]))
}

fn delete_deny_acls(connection: &mut Connection) -> Result<()> {
    let filters = vec![DeleteAclsFilter {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: DENY,
    }];
    let results = connection.call(1, &DeleteAclsRequest { filters })?.filter_results;
    ensure!(results[0].matching_acls.len() == 1, "{results:?}");
    Ok(())
}

/// Sends a verify-only AddPartitionsToTxn, as a partition leader does.
pub fn verify(connection: &mut Connection, identity: &TxnIdentity) -> Result<ErrorCode> {
    let transactions = vec![AddPartitionsToTxnTransaction {
        transactional_id: identity.transactional_id.clone(),
        producer_id: identity.producer_id,
        producer_epoch: identity.epoch,
        verify_only: true,
        topics: vec![AddPartitionsToTxnTopic {
            name: TOPIC.to_owned(),
            partitions: vec![0],
        }],
    }];
    Ok(connection
        .call(
            4,
            &AddPartitionsToTxnRequest {
                transactions,
                ..Default::default()
            },
        )?
        .error_code)
}

/// Sends WriteTxnMarkers, as a coordinator does.
fn write_marker(connection: &mut Connection, identity: &TxnIdentity) -> Result<ErrorCode> {
    let markers = vec![WritableTxnMarker {
        producer_id: identity.producer_id,
        producer_epoch: identity.epoch,
        topics: vec![WritableTxnMarkerTopic {
            name: TOPIC.to_owned(),
            partition_indexes: vec![0],
        }],
        ..Default::default()
    }];
    Ok(
        connection.call(1, &WriteTxnMarkersRequest { markers })?.markers[0].topics[0].partitions[0]
            .error_code,
    )
}

/// Sends every request and lists those that failed authorization. The requests use an unassigned producer id, so the
/// open transaction is unaffected.
fn denied_requests(connection: &mut Connection) -> Result<String> {
    let identity = TxnIdentity {
        producer_id: 1 << 40,
        epoch: 0,
        ..TxnIdentity::named("open")
    };
    let described = connection.describe_transaction("open")?;
    let codes = [
        ("find", connection.find_transaction_coordinator("open")?.0),
        (
            "init",
            connection
                .init_txn_producer(&TxnIdentity::named("other"), LONG_TIMEOUT_MS)?
                .0,
        ),
        (
            "two phases",
            connection
                .init_two_phase("other", LONG_TIMEOUT_MS, PreparedTxn::Abort)?
                .0,
        ),
        ("add", connection.add_partition(&identity, ORDERS)?),
        ("add group", connection.add_offsets(&identity, "readers")?),
        (
            "produce",
            connection.produce_txn(11, &identity, ORDERS, (0, &["x"]))?,
        ),
        (
            "stage",
            connection.txn_offset_commit(4, &identity, "readers", (ORDERS, 1))?,
        ),
        ("end", connection.end_txn(4, &identity, TxnResult::Commit)?.0),
        ("describe", described.error_code),
        ("producers", connection.describe_producers(ORDERS)?.error_code),
        ("verify", verify(connection, &identity)?),
        ("mark", write_marker(connection, &identity)?),
    ];
    let denied = codes
        .iter()
        .filter(|(_, code)| code.name().is_some_and(|name| name.contains("AUTHORIZATION")));
    let mut denied: Vec<String> = denied.map(|(what, code)| format!("{what} {}", code.0)).collect();
    denied.extend(
        connection
            .list_transactions()?
            .is_empty()
            .then(|| "no id".to_owned()),
    );
    denied.extend(described.topics.is_empty().then(|| "no topic".to_owned()));
    Ok(denied.join(", "))
}

/// Denies each operation in turn and checks that exactly the requests that need it are rejected.
pub fn check_each_request() -> Result<String> {
    let builder = brokers(1)
        .tls()
        .set("ssl.client.auth", "required")
        .authorizer()
        .set("allow.everyone.if.no.acl.found", true)
        .set("super.users", "User:CN=node")
        .set("unstable.api.versions.enable", true)
        .set("transaction.two.phase.commit.enable", true);
    let (_cluster, bootstrap) = start_with_topic(builder)?;
    stable_offset(&bootstrap, "readers", ORDERS)?;
    let mut producer = TxnProducer::start(&bootstrap, "open", TxnVersion::First)?;
    producer.write(ORDERS, &["open"])?;
    let connection = &mut Connection::open(&bootstrap)?;
    create_acls(
        connection,
        &[TOPICS, GROUPS, CLUSTER, TRANSACTIONAL_IDS].map(|kind| (kind, ALL, ALLOW)),
    )?;
    let wait_for_denied = |connection: &mut Connection, expected: &str| {
        wait::until_equal("the rejected requests", TIMEOUT, expected.to_owned(), || {
            denied_requests(connection)
        })
    };
    for (kind, operation, expected) in DENIED {
        create_acls(connection, &[(kind, operation, DENY)])?;
        wait_for_denied(connection, expected)?;
        delete_deny_acls(connection)?;
        wait_for_denied(connection, "")?;
    }
    create_acls(
        connection,
        &[(CLUSTER, ALTER, DENY), (CLUSTER, CLUSTER_ACTION, DENY)],
    )?;
    wait_for_denied(connection, "verify 31, mark 31")?;
    producer.complete(TxnResult::Commit)?;
    Ok(format!("{} rights, 13 requests", DENIED.len() + 1))
}

#[test]
fn each_request_needs_its_acl() {
    check_each_request().unwrap();
}
