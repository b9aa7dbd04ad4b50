//! Delegation tokens: their life cycle on every broker, and who may manage them.
#![cfg(feature = "ci")]

use anyhow::Result;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use harness::cluster::{Cluster, broker};
use harness::raw::Connection;
use harness::session::{self, run};
use harness::{TIMEOUT, quorum, wait};
use wire::ErrorCode;
use wire::messages::create_delegation_token::CreatableRenewers;
use wire::messages::{
    CreateDelegationTokenRequest, CreateDelegationTokenResponse as Token, DescribeDelegationTokenRequest,
    ExpireDelegationTokenRequest, RenewDelegationTokenRequest,
};

use super::fixture::{addresses, authenticate, builder, connect, token_properties};
use crate::audit::fixture::wait_for_event;

const REJECTED: &str = "SASL_AUTHENTICATION_FAILED";

/// Creates a token of ann that bob may renew.
fn create(connection: &mut Connection) -> Token {
    let request = CreateDelegationTokenRequest {
        owner_principal_type: Some("User".to_owned()),
        owner_principal_name: Some("ann".to_owned()),
        renewers: vec![CreatableRenewers {
            principal_type: "User".to_owned(),
            principal_name: "bob".to_owned(),
        }],
        max_lifetime_ms: i64::MAX,
    };
    connection.call(3, &request).unwrap()
}

fn expire(connection: &mut Connection, token: &Token, expiry_time_period_ms: i64) -> (ErrorCode, i64) {
    let response = connection
        .call(
            2,
            &ExpireDelegationTokenRequest {
                hmac: token.hmac.clone(),
                expiry_time_period_ms,
            },
        )
        .unwrap();
    (response.error_code, response.expiry_timestamp_ms)
}

fn renew(connection: &mut Connection, token: &Token) -> (ErrorCode, i64) {
    let response = connection
        .call(
            2,
            &RenewDelegationTokenRequest {
                hmac: token.hmac.clone(),
                renew_period_ms: -1,
            },
        )
        .unwrap();
    (response.error_code, response.expiry_timestamp_ms)
}

fn visible_tokens(connection: &mut Connection) -> usize {
    connection
        .call(3, &DescribeDelegationTokenRequest { owners: None })
        .unwrap()
        .tokens
        .len()
}

fn log_in(address: &str, token: &Token) -> Result<Connection> {
    authenticate(
        address,
        &token_properties(&token.token_id, &STANDARD.encode(&token.hmac)),
    )
}

fn login_errors(cluster: &Cluster, token: &Token) -> Vec<String> {
    let attempts = addresses(cluster)
        .into_iter()
        .map(|address| log_in(&address, token));
    attempts
        .filter_map(|attempt| Some(attempt.err()?.to_string()))
        .collect()
}

#[test]
fn expired_and_revoked_tokens_fail_on_every_broker_also_after_a_failover() {
    let mut cluster = builder(3)
        .controllers(3)
        .set("audit.log.topic.enable", true)
        .start()
        .unwrap();
    let mut ann = connect(&cluster, "ann");
    let [valid, expired, revoked] = [(); 3].map(|()| create(&mut ann));
    wait::until_equal("all brokers know the tokens", TIMEOUT, 0, || {
        Ok(login_errors(&cluster, &revoked).len())
    })
    .unwrap();
    let mut sessions =
        [&valid, &expired, &revoked].map(|token| log_in(&addresses(&cluster)[2], token).unwrap());

    assert_eq!(expire(&mut ann, &expired, 100).0, ErrorCode::NONE);
    assert_eq!(expire(&mut ann, &revoked, -1).0, ErrorCode::NONE);
    for token in [&expired, &revoked] {
        wait::until_equal("all brokers reject it", TIMEOUT, 3, || {
            Ok(login_errors(&cluster, token).len())
        })
        .unwrap();
    }
    assert_eq!(
        sessions.each_mut().map(|session| session.metadata(None).is_ok()),
        [true, false, false]
    );

    for operation in ["create", "expire"] {
        wait_for_event(
            &cluster,
            &format!("--operation {operation} --resource={}", revoked.token_id),
        );
    }

    cluster.kill(quorum::active(&cluster).unwrap()).unwrap();
    assert_eq!(renew(&mut ann, &expired).0, ErrorCode::DELEGATION_TOKEN_EXPIRED);
    assert_eq!(renew(&mut ann, &revoked).0, ErrorCode::DELEGATION_TOKEN_NOT_FOUND);
    assert!(valid.expiry_timestamp_ms < renew(&mut ann, &valid).1);
    cluster.restart(broker(2)).unwrap();
    wait::until_equal("the valid token works", TIMEOUT, 0, || {
        Ok(login_errors(&cluster, &valid).len())
    })
    .unwrap();
    let wrong_hmac = Token {
        hmac: revoked.hmac.clone(),
        ..valid
    };
    for token in [&expired, &revoked, &wrong_hmac] {
        assert_eq!(login_errors(&cluster, token), [REJECTED; 3]);
    }
}

#[test]
fn token_has_its_owners_permissions_and_only_authorized_users_manage_it() {
    let cluster = builder(1)
        .set("delegation.token.expiry.time.ms", 600_000)
        .set("delegation.token.max.lifetime.ms", 900_000)
        .set("delegation.token.expiry.check.interval.ms", 100)
        .start()
        .unwrap();
    let [mut ann, mut bob, mut eve] = ["ann", "bob", "eve"].map(|user| connect(&cluster, user));
    let token = create(&mut ann);
    assert_eq!(token.expiry_timestamp_ms - token.issue_timestamp_ms, 600_000);
    assert_eq!(
        expire(&mut bob, &token, i64::MAX),
        (ErrorCode::NONE, token.issue_timestamp_ms + 900_000)
    );
    assert_eq!(
        renew(&mut eve, &token).0,
        ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH
    );
    assert_eq!(
        expire(&mut eve, &token, -1).0,
        ErrorCode::DELEGATION_TOKEN_OWNER_MISMATCH
    );
    assert_eq!(
        create(&mut eve).error_code,
        ErrorCode::DELEGATION_TOKEN_AUTHORIZATION_FAILED
    );
    assert_eq!([&mut ann, &mut bob, &mut eve].map(visible_tokens), [1, 1, 0]);

    run(&cluster, "topic create orders").success();
    let mut holder = log_in(&addresses(&cluster)[0], &token).unwrap();
    assert_eq!(holder.metadata(None).unwrap().topics.len(), 0);
    run(
        &cluster,
        "acl create --allow User:ann --to describe --topic orders",
    )
    .success();
    assert_eq!(holder.metadata(None).unwrap().topics.len(), 1);
    assert_eq!(
        create(&mut holder).error_code,
        ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
    );
    assert_eq!(
        renew(&mut holder, &token).0,
        ErrorCode::DELEGATION_TOKEN_REQUEST_NOT_ALLOWED
    );

    let acl =
        "acls:\n  - {allow: 'User:eve', operations: [create-tokens, describe-tokens], user: 'User:ann'}\n";
    session::run_with_input(&cluster, "apply -f -", acl).success();
    assert_eq!(visible_tokens(&mut eve), 1);
    let second = create(&mut eve);
    assert_eq!(
        (second.error_code, &*second.token_requester_principal_name),
        (ErrorCode::NONE, "eve")
    );

    expire(&mut ann, &token, 0);
    expire(&mut ann, &second, 0);
    wait::until_equal("the removal of expired tokens", TIMEOUT, 0, || {
        Ok(visible_tokens(&mut ann))
    })
    .unwrap();
}

#[test]
fn tokens_and_policies_need_their_feature_level() {
    let cluster = builder(1).start().unwrap();
    let mut ann = connect(&cluster, "ann");
    let token = create(&mut ann);
    run(&cluster, "policy set small --partitions ..3").success();
    let downgrade = "features downgrade --feature millrace.version=14";

    run(&cluster, downgrade).expect_exit(1, "delegation tokens");
    run(&cluster, &format!("{downgrade} --unsafe")).success();

    assert_eq!(login_errors(&cluster, &token), [REJECTED]);
    run(&cluster, "topic create wide --partitions 4").success();
    assert_eq!(create(&mut ann).error_code, ErrorCode::UNSUPPORTED_VERSION);
    run(&cluster, "policy set small --partitions ..3").expect_exit(1, "millrace.version at 15");
}
