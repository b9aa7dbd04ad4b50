//! Scenarios that change ACLs and quotas: BC-147, BC-157.
#![cfg(feature = "ci")]

use anyhow::{Context, Result, ensure};
use harness::cluster::{Cluster, broker};
use harness::raw::Connection;
use wire::messages::alter_client_quotas::{AlterClientQuotasRequest, EntityData, OpData, RequestEntryData};
use wire::messages::create_acls::{AclCreation, CreateAclsRequest};
use wire::messages::delete_acls::{DeleteAclsFilter, DeleteAclsRequest};
use wire::messages::describe_acls::DescribeAclsRequest;
use wire::messages::describe_client_quotas::DescribeClientQuotasRequest;
use wire::{ErrorCode, Request};

/// Kafka's code for the topic resource type.
const TOPIC: i8 = 2;
/// The literal pattern type.
const LITERAL: i8 = 3;
/// The read operation.
const READ: i8 = 3;
/// The allow permission.
const ALLOW: i8 = 3;
/// Matches any value in a filter.
const ANY: i8 = 1;

fn call<R: Request>(cluster: &Cluster, request: &R) -> Result<R::Response> {
    Connection::open(&cluster.address(broker(1))?)?.call(1, request)
}

fn filter(principal: Option<&str>) -> DeleteAclsFilter {
    DeleteAclsFilter {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: principal.map(str::to_owned),
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    }
}

fn expect_acls(cluster: &Cluster, expected: usize) -> Result<()> {
    let count = count_acls(&mut Connection::open(&cluster.address(broker(1))?)?)?;
    ensure!(count == expected, "{count} ACLs instead of {expected}");
    Ok(())
}

pub fn count_acls(connection: &mut Connection) -> Result<usize> {
    let everything = DescribeAclsRequest {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: None,
        host_filter: None,
        operation: ANY,
        permission_type: ANY,
    };
    let response = connection.call(1, &everything)?;
    ensure!(response.error_code == ErrorCode::NONE, "describe: {response:?}");
    Ok(response
        .resources
        .iter()
        .map(|resource| resource.acls.len())
        .sum())
}

/// Deletes ACLs. Returns the error code, error message and match count for each filter.
fn delete_acls(cluster: &Cluster, filters: Vec<DeleteAclsFilter>) -> Result<Vec<(ErrorCode, String, usize)>> {
    let response = call(cluster, &DeleteAclsRequest { filters })?;
    let results = response.filter_results.into_iter().map(|result| {
        let reason = result.error_message.unwrap_or_default();
        (result.error_code, reason, result.matching_acls.len())
    });
    Ok(results.collect())
}

/// BC-147: with more ACLs than one request may delete, all are described, a request to delete them all is rejected, and
/// smaller deletions succeed.
fn too_many_acls(cluster: &Cluster) -> Result<()> {
    const USERS: [&str; 3] = ["User:one", "User:two", "User:three"];
    for user in USERS {
        let acls = (0..3_500).map(|n| AclCreation {
            resource_type: TOPIC,
            resource_name: format!("topic-{n}"),
            resource_pattern_type: LITERAL,
            principal: user.to_owned(),
            host: "*".to_owned(),
            operation: READ,
            permission_type: ALLOW,
        });
        let creations = acls.collect();
        let response = call(cluster, &CreateAclsRequest { creations })?;
        let rejected = response
            .results
            .iter()
            .find(|result| result.error_code != ErrorCode::NONE);
        ensure!(rejected.is_none(), "create: {rejected:?}");
    }
    expect_acls(cluster, 10_500)?;
    let by_user: Vec<DeleteAclsFilter> = USERS.into_iter().map(|user| filter(Some(user))).collect();
    for filters in [vec![filter(None)], by_user.clone()] {
        for (code, reason, removed) in delete_acls(cluster, filters)? {
            let is_rejected = code == ErrorCode::INVALID_REQUEST && reason.contains("10000") && removed == 0;
            ensure!(
                is_rejected,
                "an oversized removal: {code} {reason:?}, {removed} removed"
            );
        }
        expect_acls(cluster, 10_500)?;
    }
    for filter in by_user {
        let results = delete_acls(cluster, vec![filter])?;
        ensure!(
            results == [(ErrorCode::NONE, String::new(), 3_500)],
            "{results:?}"
        );
    }
    expect_acls(cluster, 0)?;
    Ok(())
}

type Entity = Vec<(&'static str, Option<&'static str>)>;

/// A described quota entity and its limit.
type DescribedQuota = (Vec<(String, Option<String>)>, f64);

/// Returns every entity with a quota, sorted by limit.
fn quotas(cluster: &Cluster) -> Result<Vec<DescribedQuota>> {
    let response = call(cluster, &DescribeClientQuotasRequest::default())?;
    let entries = response.entries.context("entries")?.into_iter().map(|entry| {
        let mut entity: Vec<_> = entry
            .entity
            .into_iter()
            .map(|part| (part.entity_type, part.entity_name))
            .collect();
        entity.sort();
        (entity, entry.values[0].value)
    });
    let mut entries: Vec<_> = entries.collect();
    entries.sort_by(|one, other| one.1.total_cmp(&other.1));
    Ok(entries)
}

/// BC-157: the default user, the default client id and their combinations are distinct quota entities, also after a
/// full restart.
fn default_quota_entities(cluster: &mut Cluster) -> Result<()> {
    let entities: [Entity; 7] = [
        vec![("client-id", None)],
        vec![("client-id", None), ("user", None)],
        vec![("client-id", None), ("user", Some("u"))],
        vec![("client-id", Some("c")), ("user", None)],
        vec![("user", None)],
        vec![("user", Some("<default>"))],
        vec![("ip", None)],
    ];
    let entry = |(entity, value): (&Entity, i32)| RequestEntryData {
        entity: entity
            .iter()
            .map(|(kind, name)| EntityData {
                entity_type: (*kind).to_owned(),
                entity_name: name.map(str::to_owned),
            })
            .collect(),
        ops: vec![OpData {
            key: match entity[0].0 {
                "ip" => "connection_creation_rate".to_owned(),
                _ => "producer_byte_rate".to_owned(),
            },
            value: f64::from(value),
            remove: false,
        }],
    };
    let set = AlterClientQuotasRequest {
        entries: entities.iter().zip(100_000..).map(entry).collect(),
        validate_only: false,
    };
    let response = call(cluster, &set)?;
    let rejected = response
        .entries
        .iter()
        .find(|entry| entry.error_code != ErrorCode::NONE);
    ensure!(rejected.is_none(), "alter: {rejected:?}");
    let expected = entities.iter().zip(100_000..).map(|(entity, value)| {
        let parts = entity
            .iter()
            .map(|(kind, name)| ((*kind).to_owned(), name.map(str::to_owned)));
        (parts.collect::<Vec<_>>(), f64::from(value))
    });
    let expected: Vec<_> = expected.collect();
    ensure!(quotas(cluster)? == expected, "{:?}", quotas(cluster)?);
    for id in [cluster.controllers(), cluster.brokers()].concat() {
        cluster.restart(id)?;
    }
    cluster.wait_until_serving()?;
    ensure!(
        quotas(cluster)? == expected,
        "after a restart: {:?}",
        quotas(cluster)?
    );
    Ok(())
}

#[test]
fn acls_and_quotas_are_stored_as_given() {
    let mut cluster = Cluster::builder()
        .authorizer()
        .set("super.users", "User:ANONYMOUS")
        .start()
        .unwrap();
    too_many_acls(&cluster).unwrap();
    default_quota_entities(&mut cluster).unwrap();
}
