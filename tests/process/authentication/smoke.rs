//! Smoke tests of SASL authentication.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use harness::client_config::{ConnectionConfig, SaslCredentials};
use harness::session::{run, run_with_input};
use harness::{TIMEOUT, wait};
use wire::ErrorCode;
use wire::messages::CreateDelegationTokenRequest;

use super::fixture::{addresses, authenticate, connect, token_properties};
use crate::shared_clusters::{SECURED, create_topic, write};

#[test]
fn a_new_scram_user_authenticates_only_with_its_password() {
    let cluster = &SECURED.get().cluster;
    let log_in = |password: &str| {
        let credentials = SaslCredentials::Password {
            mechanism: "SCRAM-SHA-512",
            user: "carl".to_owned(),
            password: password.to_owned(),
        };
        let config = ConnectionConfig::from(&addresses(cluster)[0]).with_sasl(&credentials);
        authenticate(&config.bootstrap, &config.properties())?.metadata(None)
    };

    run_with_input(cluster, "user set carl --password-file /dev/stdin", "correct").success();

    wait::until("the broker knows the user", TIMEOUT, || log_in("correct")).unwrap();
    assert_eq!(
        log_in("wrong").unwrap_err().to_string(),
        "SASL_AUTHENTICATION_FAILED"
    );
}

#[test]
fn a_delegation_token_has_the_permissions_of_its_owner() {
    let cluster = &SECURED.get().cluster;
    create_topic(cluster, "delegated");
    run(cluster, "acl add --allow User:bob --producer --topic delegated").success();
    let request = CreateDelegationTokenRequest {
        owner_principal_type: None,
        owner_principal_name: None,
        renewers: Vec::new(),
        max_lifetime_ms: -1,
    };

    let token = connect(cluster, "bob").call(3, &request).unwrap();

    assert_eq!(token.error_code, ErrorCode::NONE);
    let properties = token_properties(&token.token_id, &STANDARD.encode(&token.hmac));
    let log_in = || authenticate(&addresses(cluster)[0], &properties);
    let mut holder = wait::until("the broker knows the token", TIMEOUT, log_in).unwrap();
    assert_eq!(write(&mut holder, "delegated"), ErrorCode::NONE);
    assert_eq!(
        write(&mut holder, "not-delegated"),
        ErrorCode::TOPIC_AUTHORIZATION_FAILED
    );
}
