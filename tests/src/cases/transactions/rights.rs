//! Which right each request of transactions needs.

use anyhow::{Result, ensure};
use wire::ErrorCode;
use wire::messages::add_partitions_to_txn::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction,
};
use wire::messages::create_acls::{AclCreation, CreateAclsRequest};
use wire::messages::delete_acls::{DeleteAclsFilter, DeleteAclsRequest};
use wire::messages::write_txn_markers::{WritableTxnMarker, WritableTxnMarkerTopic, WriteTxnMarkersRequest};

use super::{LIMIT, ORDERS, TOPIC, brokers, expect, with_orders};
use crate::cluster::Cluster;
use crate::load::transactional::{PATIENT_MS, Producer, Protocol, stable_offset};
use crate::raw::Connection;
use crate::raw::transactions::{End, Identity, Prepared};
use crate::wait;

pub(super) const AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

// Kinds of resources, operations and verdicts, as Kafka numbers them.
const TOPICS: i8 = 2;
const GROUPS: i8 = 3;
const CLUSTER: i8 = 4;
const IDS: i8 = 5;
const ANY: i8 = 1;
const ALL: i8 = 2;
const READ: i8 = 3;
const WRITE: i8 = 4;
const ALTER: i8 = 7;
const DESCRIBE: i8 = 8;
const CLUSTER_ACTION: i8 = 9;
const TWO_PHASE_COMMIT: i8 = 15;
const DENY: i8 = 2;
const ALLOW: i8 = 3;

/// A right that is denied, and all that is refused then with its code, or hidden.
const DENIED: [(i8, i8, &str); 8] = [
    (
        IDS,
        WRITE,
        "init 53, two phases 53, add 53, add group 53, produce 53, stage 53, end 53",
    ),
    (IDS, DESCRIBE, "find 53, describe 53, no id, no topic"),
    (IDS, TWO_PHASE_COMMIT, "two phases 53"),
    (TOPICS, WRITE, "add 29, produce 29"),
    (TOPICS, READ, "stage 29, producers 29"),
    (TOPICS, DESCRIBE, "no topic"),
    (GROUPS, READ, "add group 30, stage 30"),
    // Who may alter the cluster may still write markers: that is how an operator aborts.
    (CLUSTER, CLUSTER_ACTION, "verify 31"),
];

/// Rules for whoever does not log in, on every resource of a kind.
fn add_rules(at: &mut Connection, rules: &[(i8, i8, i8)]) -> Result<()> {
    let creations = rules.iter().map(|(kind, operation, verdict)| AclCreation {
        resource_type: *kind,
        resource_name: if *kind == CLUSTER { "kafka-cluster" } else { "*" }.to_owned(),
        resource_pattern_type: 3,
        principal: "User:ANONYMOUS".to_owned(),
        host: "*".to_owned(),
        operation: *operation,
        permission_type: *verdict,
    });
    let results = at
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

fn remove_denials(at: &mut Connection) -> Result<()> {
    let filters = vec![DeleteAclsFilter {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: DENY,
    }];
    let results = at.call(1, &DeleteAclsRequest { filters })?.filter_results;
    ensure!(results[0].matching_acls.len() == 1, "{results:?}");
    Ok(())
}

/// Asks as a leader does.
fn verify(at: &mut Connection, who: &Identity) -> Result<ErrorCode> {
    let transactions = vec![AddPartitionsToTxnTransaction {
        transactional_id: who.name.clone(),
        producer_id: who.id,
        producer_epoch: who.epoch,
        verify_only: true,
        topics: vec![AddPartitionsToTxnTopic {
            name: TOPIC.to_owned(),
            partitions: vec![0],
        }],
    }];
    Ok(at
        .call(
            4,
            &AddPartitionsToTxnRequest {
                transactions,
                ..Default::default()
            },
        )?
        .error_code)
}

/// Asks as a coordinator does.
fn mark(at: &mut Connection, who: &Identity) -> Result<ErrorCode> {
    let markers = vec![WritableTxnMarker {
        producer_id: who.id,
        producer_epoch: who.epoch,
        topics: vec![WritableTxnMarkerTopic {
            name: TOPIC.to_owned(),
            partition_indexes: vec![0],
        }],
        ..Default::default()
    }];
    Ok(at.call(1, &WriteTxnMarkersRequest { markers })?.markers[0].topics[0].partitions[0].error_code)
}

/// Sends every request, and tells which were refused for want of a right. They come with a producer id that nobody has, so
/// that the open transaction stays as it is.
fn refused(at: &mut Connection) -> Result<String> {
    let who = Identity {
        id: 1 << 40,
        epoch: 0,
        ..Identity::named("open")
    };
    let described = at.transaction("open")?;
    let codes = [
        ("find", at.find_transaction_coordinator("open")?.0),
        ("init", at.init(&Identity::named("other"), PATIENT_MS)?.0),
        (
            "two phases",
            at.init_two_phases("other", PATIENT_MS, Prepared::Abort)?.0,
        ),
        ("add", at.add_partition(&who, ORDERS)?),
        ("add group", at.add_group(&who, "readers")?),
        ("produce", at.produce_as(11, &who, ORDERS, (0, &["x"]))?),
        ("stage", at.stage(4, &who, "readers", (ORDERS, 1))?),
        ("end", at.end(4, &who, End::Commit)?.0),
        ("describe", described.error_code),
        ("producers", at.producers(ORDERS)?.error_code),
        ("verify", verify(at, &who)?),
        ("mark", mark(at, &who)?),
    ];
    let refused = codes
        .iter()
        .filter(|(_, code)| code.name().is_some_and(|name| name.contains("AUTHORIZATION")));
    let mut refused: Vec<String> = refused.map(|(what, code)| format!("{what} {}", code.0)).collect();
    refused.extend(at.transactional_ids()?.is_empty().then(|| "no id".to_owned()));
    refused.extend(described.topics.is_empty().then(|| "no topic".to_owned()));
    Ok(refused.join(", "))
}

/// Each right is denied in turn, which refuses the requests that need it and no others.
pub fn each_request_needs_its_own() -> Result<String> {
    let builder = brokers(1)
        .protected()
        .set("ssl.client.auth", "required")
        .set("authorizer.class.name", AUTHORIZER)
        .set("allow.everyone.if.no.acl.found", true)
        .set("super.users", "User:CN=node")
        .set("unstable.api.versions.enable", true)
        .set("transaction.two.phase.commit.enable", true);
    let (_cluster, bootstrap) = with_orders(builder)?;
    stable_offset(&bootstrap, "readers", ORDERS)?;
    let mut producer = Producer::start(&bootstrap, "open", Protocol::First)?;
    producer.write(ORDERS, &["open"])?;
    let at = &mut Connection::open(&bootstrap)?;
    add_rules(at, &[TOPICS, GROUPS, CLUSTER, IDS].map(|kind| (kind, ALL, ALLOW)))?;
    let until_refused = |at: &mut Connection, wanted: &str| {
        wait::until_equal("what is refused", LIMIT, wanted.to_owned(), || refused(at))
    };
    for (kind, operation, wanted) in DENIED {
        add_rules(at, &[(kind, operation, DENY)])?;
        until_refused(at, wanted)?;
        remove_denials(at)?;
        until_refused(at, "")?;
    }
    add_rules(at, &[(CLUSTER, ALTER, DENY), (CLUSTER, CLUSTER_ACTION, DENY)])?;
    until_refused(at, "verify 31, mark 31")?;
    producer.complete(End::Commit)?;
    Ok(format!("{} rights, 13 requests", DENIED.len() + 1))
}

/// Takes every right in the cluster as such from those who do not log in.
pub(super) fn close_the_cluster(cluster: &Cluster) -> Result<()> {
    add_rules(
        &mut Connection::open(&cluster.address(cluster.brokers()[0])?)?,
        &[(CLUSTER, ALL, DENY)],
    )?;
    cluster.brokers().into_iter().try_for_each(|id| {
        let at = &mut Connection::open(&cluster.address(id)?)?;
        wait::until_equal(
            "a client that verifies",
            LIMIT,
            ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
            || verify(at, &Identity::named("any")),
        )
    })
}
