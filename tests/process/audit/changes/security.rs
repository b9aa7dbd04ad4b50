//! The APIs that change ACLs, quotas, users, tokens and policies.
#![cfg(feature = "ci")]

use anyhow::{Context as _, Result};
use bytes::Bytes;
use harness::cluster::Cluster;
use harness::raw::Connection;
use wire::messages::describe_delegation_token::{DescribeDelegationTokenRequest, DescribedDelegationToken};
use wire::messages::{
    AlterPolicyRequest, ExpireDelegationTokenRequest, RenewDelegationTokenRequest,
    alter_client_quotas as quotas, alter_user_scram_credentials as users, create_acls,
    create_delegation_token as tokens, delete_acls,
};

use super::case::{Case, Target, lines_with, millrace, nothing};
use crate::authentication::fixture::connect;

const TOPIC: i8 = 2;
const LITERAL: i8 = 3;
const READ: i8 = 3;
const ALLOW: i8 = 3;
const ANY: i8 = 1;
const SCRAM_SHA_512: i8 = 2;

#[rustfmt::skip] // One line each.
pub const CASES: &[Case] = &[
    Case { api: "CreateAcls", whole: None, prepare: nothing, send: allow, state: acls },
    Case { api: "DeleteAcls", whole: None, prepare: create_acl, send: delete_acl, state: acls },
    Case { api: "AlterClientQuotas", whole: None, prepare: nothing, send: set_quota, state: quota },
    Case { api: "AlterUserScramCredentials", whole: None, prepare: nothing, send: set_user, state: user },
    Case { api: "CreateDelegationToken", whole: Some(["carl", "dora"]), prepare: nothing, send: create_token, state: expiry },
    Case { api: "RenewDelegationToken", whole: Some(["carl", "dora"]), prepare: nothing, send: renew_token, state: expiry },
    Case { api: "ExpireDelegationToken", whole: Some(["carl", "dora"]), prepare: nothing, send: revoke_token, state: expiry },
    Case { api: "AlterPolicy", whole: Some(["narrow", "absent"]), prepare: create_policy, send: delete_policy, state: policy },
];

fn acls(cluster: &Cluster, topic: &str) -> Result<String> {
    lines_with(cluster, "acl list", topic)
}

fn quota(cluster: &Cluster, user: &str) -> Result<String> {
    lines_with(cluster, "quota list", user)
}

fn user(cluster: &Cluster, name: &str) -> Result<String> {
    lines_with(cluster, "user list", name)
}

fn policy(cluster: &Cluster, name: &str) -> Result<String> {
    lines_with(cluster, "policy list", name)
}

fn token_of(cluster: &Cluster, owner: &str) -> Result<Option<DescribedDelegationToken>> {
    let all = connect(cluster, "ann").call(3, &DescribeDelegationTokenRequest { owners: None })?;
    Ok(all.tokens.into_iter().find(|token| token.principal_name == owner))
}

fn expiry(cluster: &Cluster, owner: &str) -> Result<String> {
    Ok(format!(
        "{:?}",
        token_of(cluster, owner)?.map(|token| token.expiry_timestamp)
    ))
}

fn hmac(cluster: &Cluster, target: &Target) -> Result<Bytes> {
    if !target.is_valid {
        return Ok(Bytes::from_static(b"unknown"));
    }
    Ok(token_of(cluster, &target.name)?.context("no token")?.hmac)
}

fn create_acl(cluster: &mut Cluster, topic: &str) -> Result<()> {
    millrace(
        cluster,
        &format!("acl create --allow User:{topic} --to read --topic {topic}"),
    )
    .map(drop)
}

fn create_policy(cluster: &mut Cluster, name: &str) -> Result<()> {
    millrace(cluster, &format!("policy set {name} --partitions ..1")).map(drop)
}

fn allow(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let acl = |target: &Target| create_acls::AclCreation {
        resource_type: TOPIC,
        resource_name: target.name.clone(),
        resource_pattern_type: LITERAL,
        principal: target.choose("User:carl", "carl").to_owned(),
        host: "*".to_owned(),
        operation: READ,
        permission_type: ALLOW,
    };
    let creations = targets.iter().map(acl).collect();
    client
        .call(3, &create_acls::CreateAclsRequest { creations })
        .map(drop)
}

/// The filter names no topic, and that of an invalid target matches nothing.
fn delete_acl(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let filter = |target: &Target| delete_acls::DeleteAclsFilter {
        resource_type_filter: ANY,
        resource_name_filter: None,
        pattern_type_filter: ANY,
        principal_filter: Some(format!("User:{}", target.name)),
        host_filter: target.choose(None, Some("10.0.0.1".to_owned())),
        operation: ANY,
        permission_type: ANY,
    };
    let filters = targets.iter().map(filter).collect();
    client
        .call(3, &delete_acls::DeleteAclsRequest { filters })
        .map(drop)
}

fn set_quota(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let component = |entity_type: &str, name: &str| quotas::EntityData {
        entity_type: entity_type.to_owned(),
        entity_name: Some(name.to_owned()),
    };
    let entry = |target: &Target| quotas::RequestEntryData {
        entity: vec![component("user", &target.name), component("client-id", "shop")],
        ops: vec![quotas::OpData {
            key: target.choose("producer_byte_rate", "speed").to_owned(),
            value: 1000.0,
            remove: false,
        }],
    };
    let request = quotas::AlterClientQuotasRequest {
        entries: targets.iter().map(entry).collect(),
        validate_only: false,
    };
    client.call(1, &request).map(drop)
}

fn set_user(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let upsertion = |target: &Target| users::ScramCredentialUpsertion {
        name: target.name.clone(),
        mechanism: SCRAM_SHA_512,
        iterations: target.choose(4096, 1),
        salt: Bytes::from_static(b"salt"),
        salted_password: Bytes::from_static(&[7; 64]),
    };
    let request = users::AlterUserScramCredentialsRequest {
        deletions: Vec::new(),
        upsertions: targets.iter().map(upsertion).collect(),
    };
    client.call(0, &request).map(drop)
}

fn create_token(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let request = tokens::CreateDelegationTokenRequest {
        owner_principal_type: Some("User".to_owned()),
        owner_principal_name: Some(targets[0].name.clone()),
        renewers: vec![tokens::CreatableRenewers {
            principal_type: targets[0].choose("User", "Group").to_owned(),
            principal_name: "ann".to_owned(),
        }],
        max_lifetime_ms: -1,
    };
    client.call(3, &request).map(drop)
}

fn renew_token(cluster: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let request = RenewDelegationTokenRequest {
        hmac: hmac(cluster, &targets[0])?,
        renew_period_ms: 3_600_000,
    };
    client.call(2, &request).map(drop)
}

fn revoke_token(cluster: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let request = ExpireDelegationTokenRequest {
        hmac: hmac(cluster, &targets[0])?,
        expiry_time_period_ms: -1,
    };
    client.call(2, &request).map(drop)
}

fn delete_policy(_: &Cluster, client: &mut Connection, targets: &[Target]) -> Result<()> {
    let request = AlterPolicyRequest {
        name: targets[0].name.clone(),
        ..Default::default()
    };
    client.call(0, &request).map(drop)
}
