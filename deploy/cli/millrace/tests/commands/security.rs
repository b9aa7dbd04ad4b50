//! Tests of the ACL commands and of SASL authentication. The fake broker has five ACLs and knows alice's password, and
//! its sessions expire immediately.

use std::process::Output;

use bytes::Bytes;
use metadata::security::{Acl, AclFilter, Operation, PatternFilter, PatternType, Permission, ResourceType};
use tokio::process::Command;
use wire::messages::create_acls::AclCreationResult;
use wire::messages::delete_acls::{DeleteAclsFilter, DeleteAclsFilterResult, DeleteAclsMatchingAcl};
use wire::messages::describe_acls::{AclDescription, DescribeAclsResource};
use wire::messages::describe_configs::DescribeConfigsResourceResult;
use wire::messages::{
    CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse, DescribeAclsRequest,
    DescribeAclsResponse, SaslAuthenticateRequest, SaslAuthenticateResponse, SaslHandshakeRequest,
    SaslHandshakeResponse,
};
use wire::{ApiKey, ErrorCode};

use crate::fake_broker::FakeBroker;
use crate::{err, json, out};

const ACL_APIS: &[ApiKey] = &[
    ApiKey::ApiVersions,
    ApiKey::Metadata,
    ApiKey::Fetch,
    ApiKey::DescribeConfigs,
    ApiKey::DescribeAcls,
    ApiKey::CreateAcls,
    ApiKey::DeleteAcls,
];

const SASL_APIS: &[ApiKey] = &[
    ApiKey::ApiVersions,
    ApiKey::Metadata,
    ApiKey::SaslHandshake,
    ApiKey::SaslAuthenticate,
];

fn topic_acl(pattern_type: PatternType, name: &str, principal: &str, operation: Operation) -> Acl {
    Acl {
        resource_type: ResourceType::Topic,
        pattern_type,
        name: name.to_owned(),
        principal: principal.to_owned(),
        host: "*".to_owned(),
        operation,
        permission: Permission::Allow,
    }
}

fn acls() -> Vec<Acl> {
    let literal = |name, principal, operation| topic_acl(PatternType::Literal, name, principal, operation);
    vec![
        literal("orders", "User:alice", Operation::Read),
        literal("orders", "User:alice", Operation::Write),
        topic_acl(PatternType::Prefixed, "ord", "User:bob", Operation::Read),
        Acl {
            host: "10.0.0.0/8".to_owned(),
            permission: Permission::Deny,
            ..literal("*", "User:*", Operation::Delete)
        },
        Acl {
            resource_type: ResourceType::Group,
            ..literal("billing", "User:bob", Operation::Read)
        },
    ]
}

fn parse_filter(filter: DeleteAclsFilter) -> AclFilter {
    AclFilter {
        resource_type: ResourceType::from_number(filter.resource_type_filter),
        pattern: match filter.pattern_type_filter {
            1 => PatternFilter::Any,
            2 => PatternFilter::Match,
            number => PatternFilter::Only(PatternType::from_number(number).unwrap()),
        },
        name: filter.resource_name_filter,
        principal: filter.principal_filter,
        host: filter.host_filter,
        operation: Operation::from_number(filter.operation),
        permission: Permission::from_number(filter.permission_type),
    }
}

pub fn describe_acls(request: DescribeAclsRequest) -> DescribeAclsResponse {
    let filter = parse_filter(DeleteAclsFilter {
        resource_type_filter: request.resource_type_filter,
        resource_name_filter: request.resource_name_filter,
        pattern_type_filter: request.pattern_type_filter,
        principal_filter: request.principal_filter,
        host_filter: request.host_filter,
        operation: request.operation,
        permission_type: request.permission_type,
    });
    let found = acls().into_iter().filter(|acl| filter.matches(acl));
    let resource = |acl: Acl| DescribeAclsResource {
        resource_type: acl.resource_type.number(),
        resource_name: acl.name,
        pattern_type: acl.pattern_type.number(),
        acls: vec![AclDescription {
            principal: acl.principal,
            host: acl.host,
            operation: acl.operation.number(),
            permission_type: acl.permission.number(),
        }],
    };
    DescribeAclsResponse {
        resources: found.map(resource).collect(),
        ..Default::default()
    }
}

/// Rejects ACLs for bob.
pub fn create_acls(request: &CreateAclsRequest) -> CreateAclsResponse {
    let result = request.creations.iter().map(|one| AclCreationResult {
        error_code: match one.principal.as_str() {
            "User:bob" => ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
            _ => ErrorCode::NONE,
        },
        error_message: None,
    });
    CreateAclsResponse {
        results: result.collect(),
        ..Default::default()
    }
}

pub fn delete_acls(request: DeleteAclsRequest) -> DeleteAclsResponse {
    let matching = |acl: Acl| DeleteAclsMatchingAcl {
        resource_type: acl.resource_type.number(),
        resource_name: acl.name,
        pattern_type: acl.pattern_type.number(),
        principal: acl.principal,
        host: acl.host,
        operation: acl.operation.number(),
        permission_type: acl.permission.number(),
        ..Default::default()
    };
    let result = |filter: DeleteAclsFilter| {
        let filter = parse_filter(filter);
        let found = acls().into_iter().filter(|acl| filter.matches(acl));
        DeleteAclsFilterResult {
            matching_acls: found.map(matching).collect(),
            ..Default::default()
        }
    };
    DeleteAclsResponse {
        filter_results: request.filters.into_iter().map(result).collect(),
        ..Default::default()
    }
}

/// Returns the brokers' static authorizer settings.
pub fn authorizer_configs() -> Vec<DescribeConfigsResourceResult> {
    let config = |name: &str, value: &str| DescribeConfigsResourceResult {
        name: name.to_owned(),
        value: Some(value.to_owned()),
        ..Default::default()
    };
    vec![
        config("super.users", "User:admin"),
        config("allow.everyone.if.no.acl.found", "true"),
    ]
}

pub fn sasl_handshake(request: &SaslHandshakeRequest) -> SaslHandshakeResponse {
    let is_known = request.mechanism == "PLAIN";
    SaslHandshakeResponse {
        error_code: if is_known {
            ErrorCode::NONE
        } else {
            ErrorCode::UNSUPPORTED_SASL_MECHANISM
        },
        mechanisms: vec!["PLAIN".to_owned()],
    }
}

pub fn sasl_authenticate(request: &SaslAuthenticateRequest) -> SaslAuthenticateResponse {
    if request.auth_bytes == Bytes::from_static(b"\0alice\0wonder") {
        return SaslAuthenticateResponse {
            session_lifetime_ms: 1,
            ..Default::default()
        };
    }
    SaslAuthenticateResponse {
        error_code: ErrorCode::SASL_AUTHENTICATION_FAILED,
        error_message: Some("Authentication failed: Invalid username or password".to_owned()),
        ..Default::default()
    }
}

#[tokio::test]
async fn acl_list_filters_by_resource_and_principal() {
    let broker = FakeBroker::serving(ACL_APIS).await;
    let all = broker.command(&["acl", "list"]).await;
    assert_eq!((all.status.code(), err(&all)), (Some(0), String::new()));
    assert_eq!(
        out(&all),
        "resource       principal   rule              from\n\
         topic *        User:*      deny delete       10.0.0.0/8\n\
         topic orders   User:alice  allow read,write  *\n\
         topic ord*     User:bob    allow read        *\n\
         group billing  User:bob    allow read        *\n"
    );
    let line = [
        "acl",
        "list",
        "--topic",
        "order",
        "--principal",
        "User:bob",
        "--json",
    ];
    let some = json(&broker.command(&line).await);
    assert_eq!(some.as_array().unwrap().len(), 1, "{some}");
    assert_eq!(some[0]["pattern_type"], "PREFIXED");
    assert_eq!(some[0]["operation"], "READ");
}

#[tokio::test]
async fn acl_add_shows_the_acl_and_warns_about_newly_restricted_resources() {
    let broker = FakeBroker::serving(ACL_APIS).await;
    let line = [
        "acl",
        "add",
        "--allow",
        "User:alice",
        "--to",
        "read,describe",
        "--topic",
    ];
    let named = broker.command(&[&line[..], &["orders"]].concat()).await;
    assert_eq!((named.status.code(), err(&named)), (Some(0), String::new()));
    assert_eq!(
        out(&named),
        "added: allow User:alice read,describe on topic orders\n"
    );

    let line = [
        "acl",
        "add",
        "--allow",
        "User:alice",
        "--to",
        "read",
        "--group",
        "new",
    ];
    let first = broker.command(&line).await;
    assert!(
        err(&first).contains("group new had no ACL and was open to all principals"),
        "{}",
        err(&first)
    );

    let line = [
        "acl", "add", "--allow", "User:bob", "--to", "read", "--topic", "orders",
    ];
    let refused = broker.command(&line).await;
    assert_eq!(refused.status.code(), Some(1));
    assert!(
        err(&refused).contains("CLUSTER_AUTHORIZATION_FAILED"),
        "{}",
        err(&refused)
    );

    let line = [
        "acl", "add", "--allow", "User:al*", "--to", "read", "--topic", "orders",
    ];
    let mistake = broker.command(&line).await;
    assert_eq!(mistake.status.code(), Some(2));
}

#[tokio::test]
async fn acl_remove_removes_only_the_named_acls() {
    let broker = FakeBroker::serving(ACL_APIS).await;
    let line = [
        "acl",
        "remove",
        "--allow",
        "User:alice",
        "--to",
        "write",
        "--topic",
        "orders",
    ];
    let one = broker.command(&line).await;
    assert_eq!(out(&one), "removed: allow User:alice write on topic orders\n");

    let line = [
        "acl", "remove", "--allow", "User:bob", "--to", "all", "--topic", "ord*",
    ];
    let missing = broker.command(&line).await;
    assert_eq!(
        (missing.status.code(), out(&missing).as_str()),
        (Some(1), "removed: no ACLs\n")
    );
    assert!(
        err(&missing).contains("ACL not found: allow User:bob all on topic ord*"),
        "{}",
        err(&missing)
    );
    let forgiven = broker.command(&[&line[..], &["--if-exists"]].concat()).await;
    assert_eq!(forgiven.status.code(), Some(0));

    let line = ["acl", "remove", "--all", "--allow", "User:bob", "--validate-only"];
    let dry_run = broker.command(&line).await;
    assert_eq!(
        out(&dry_run),
        "would be removed: allow User:bob read on topic ord*\nwould be removed: allow User:bob read on group billing\n"
    );
    assert_eq!(
        broker
            .requests()
            .iter()
            .filter(|one| one.starts_with("DeleteAcls"))
            .count(),
        3
    );
}

#[tokio::test]
async fn acl_explain_denial_exits_with_3_and_suggests_a_command() {
    let broker = FakeBroker::serving(ACL_APIS).await;
    let explain = async |line: &str| -> Output {
        let args: Vec<&str> = ["acl", "explain"].into_iter().chain(line.split(' ')).collect();
        broker.command(&args).await
    };
    for (line, code, expected) in [
        (
            "User:bob read --topic orders",
            0,
            "yes: User:bob may read topic orders: matched by the ACL \"allow User:bob read on topic ord*\"\n",
        ),
        (
            "User:bob write --topic orders",
            3,
            "no: User:bob may not write topic orders: no ACL allows the operation; to add one, run:\n  \
             millrace acl create --allow User:bob --to write --topic orders\n",
        ),
        (
            "User:admin alter --cluster",
            0,
            "yes: User:admin may alter cluster: the principal is listed in super.users\n",
        ),
        (
            "User:bob read --group new",
            0,
            "yes: User:bob may read group new: the resource has no ACL, and \
             allow.everyone.if.no.acl.found is true\n",
        ),
        (
            "User:alice delete --topic orders --from 10.1.2.3",
            3,
            "no: User:alice may not delete topic orders: matched by the ACL \"deny User:* delete on \
             topic * from 10.0.0.0/8\"; to remove this ACL for every principal it covers, run:\n  \
             millrace acl delete --deny 'User:*' --to delete --topic '*' --from 10.0.0.0/8\n",
        ),
    ] {
        let output = explain(line).await;
        assert_eq!(
            (output.status.code(), out(&output).as_str()),
            (Some(code), expected),
            "{line}"
        );
        assert_eq!(err(&output), "", "{line}");
    }
    let open = explain("User:alice delete --topic orders").await;
    assert_eq!(open.status.code(), Some(2));
    assert!(err(&open).contains("specify --from ADDRESS"), "{}", err(&open));
}

/// Runs `topic list` with a SASL mechanism and these environment variables.
async fn list_topics(broker: &FakeBroker, mechanism: &str, variables: &[(&str, &str)]) -> Output {
    let dir = tempfile::tempdir().unwrap();
    let text = format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism={mechanism}\n");
    std::fs::write(dir.path().join("client.properties"), text).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_millrace"));
    command.args(["topic", "list", "--bootstrap", &broker.address]);
    command.args(["--command-config", "client.properties"]);
    command
        .current_dir(dir.path())
        .env_clear()
        .envs(variables.iter().copied());
    command.output().await.unwrap()
}

const VARIABLE: &str = "MILLRACE_CLIENT_SASL_JAAS_CONFIG";

fn jaas(module: &str, password: &str) -> String {
    format!("org.apache.kafka.common.security.{module} required username=\"alice\" password=\"{password}\";")
}

/// The secret comes from the environment, and the session expires before the first request.
#[tokio::test]
async fn sasl_client_authenticates_and_reauthenticates() {
    let broker = FakeBroker::serving(SASL_APIS).await;
    let line = jaas("plain.PlainLoginModule", "wonder");
    let listed = list_topics(&broker, "PLAIN", &[(VARIABLE, &line)]).await;
    assert_eq!(listed.status.code(), Some(0), "{}", err(&listed));
    assert!(out(&listed).contains("orders"), "{}", out(&listed));
}

#[tokio::test]
async fn authentication_failure_reports_the_cause_and_the_fix() {
    let broker = FakeBroker::serving(SASL_APIS).await;
    for (mechanism, module, part) in [
        (
            "PLAIN",
            "plain.PlainLoginModule",
            "Invalid username or password; check sasl.mechanism and",
        ),
        (
            "SCRAM-SHA-512",
            "scram.ScramLoginModule",
            "does not support sasl.mechanism SCRAM-SHA-512; it supports PLAIN",
        ),
    ] {
        let refused = list_topics(&broker, mechanism, &[(VARIABLE, &jaas(module, "geheim"))]).await;
        let reason = err(&refused);
        assert_eq!(refused.status.code(), Some(1), "{reason}");
        assert!(
            reason.contains("authentication with ") && reason.contains(part),
            "{reason}"
        );
        assert!(!reason.contains("geheim"), "{reason}");
    }
    let nobody = broker.command(&["topic", "list"]).await;
    assert_eq!(nobody.status.code(), Some(1));
    assert!(
        err(&nobody).contains("the listener may require SASL authentication"),
        "{}",
        err(&nobody)
    );

    let wrong = list_topics(&broker, "PLAIN", &[(VARIABLE, "geheim")]).await;
    assert_eq!(wrong.status.code(), Some(2), "{}", err(&wrong));
    assert!(
        err(&wrong).contains("sasl.jaas.config") && !err(&wrong).contains("geheim"),
        "{}",
        err(&wrong)
    );
}
