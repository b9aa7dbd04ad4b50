//! The registry has the authentication of a listener, and the ACLs of the cluster.
#![cfg(feature = "ci")]

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use harness::clients::{millrace_command, run};
use harness::cluster::{Cluster, broker};
use harness::oauth_server::OAuthServer;
use harness::wait;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use serde_json::{Value, json};

use super::fixture::{RegistryCluster, RegistryConnection, TIMEOUT};

fn status(connection: &mut RegistryConnection, target: &str) -> u16 {
    connection.send(&format!("GET {target}"), &Value::Null).unwrap().0
}

/// Starts two brokers with SASL, where the user `ann` may write to `orders`.
fn start_with_sasl(oauth: &OAuthServer) -> RegistryCluster {
    let builder = Cluster::builder()
        .brokers(2)
        .tls()
        .sasl()
        .set("sasl.enabled.mechanisms", "SCRAM-SHA-512,OAUTHBEARER")
        .set("sasl.oauthbearer.jwks.endpoint.url", oauth.jwks_url())
        .set("sasl.oauthbearer.expected.audience", OAuthServer::AUDIENCE)
        .set("sasl.oauthbearer.expected.issuer", OAuthServer::ISSUER)
        .authorizer()
        .set("super.users", "User:CN=node;User:ANONYMOUS");
    let registry = RegistryCluster::start(builder, "SASL_PLAINTEXT").unwrap();
    run(
        millrace_command(
            &registry.cluster.bootstrap(),
            "user set ann --password-file /dev/stdin",
        )
        .unwrap(),
        b"se:cret",
    )
    .unwrap();
    registry
        .millrace("acl add --allow User:ann --to write --topic orders")
        .unwrap();
    registry
}

#[test]
fn passwords_and_tokens_authenticate_and_forwarded_requests_keep_their_principal() {
    let oauth = OAuthServer::start().unwrap();
    let registry = start_with_sasl(&oauth);
    let login = |id, credentials: &str| {
        let mut connection = registry.connect(id).unwrap();
        connection.headers += &format!("Authorization: {credentials}\r\n");
        connection
    };
    let basic = |credentials: &str| format!("Basic {}", STANDARD.encode(credentials));

    assert_eq!(
        status(&mut registry.connect(broker(1)).unwrap(), "/subjects"),
        401
    );
    for wrong in [
        basic("ann:wrong"),
        basic("bob:se:cret"),
        "Bearer x".to_owned(),
        format!("Bearer {}", oauth.token(OAuthServer::EXPIRED).unwrap()),
    ] {
        assert_eq!(status(&mut login(broker(1), &wrong), "/subjects"), 401);
    }
    for (id, subject) in [(broker(1), "orders-key"), (broker(2), "orders-value")] {
        let mut ann = login(id, &basic("ann:se:cret"));
        assert_eq!(
            wait::until("the ACL applies", TIMEOUT, || ann.register(subject, "Order")).unwrap(),
            1
        );
        assert!(
            ann.register("payments-value", "Payment")
                .unwrap_err()
                .to_string()
                .contains("40301")
        );
    }
    let [mut ann, mut bob] =
        ["ann", "bob"].map(|user| login(broker(1), &format!("Bearer {}", oauth.token(user).unwrap())));
    assert_eq!(
        ann.get("/subjects").unwrap(),
        json!(["orders-key", "orders-value"])
    );
    assert_eq!(bob.get("/subjects").unwrap(), json!([]));
    assert_eq!(status(&mut bob, "/schemas/ids/1"), 403);

    let mut ann = login(broker(1), &basic("ann:se:cret"));
    assert_eq!(status(&mut ann, "/schemas/ids/1"), 200);
    registry.millrace("user delete ann").unwrap();
    wait::until_equal("the open connection is rejected", TIMEOUT, 401, || {
        Ok(status(&mut ann, "/schemas/ids/1"))
    })
    .unwrap();
    assert!(!registry.cluster.log(broker(1)).unwrap().contains("se:cret"));
}

#[test]
fn over_https_a_client_has_the_principal_of_its_certificate() {
    let builder = Cluster::builder()
        .tls()
        .set("listener.name.ssl.ssl.client.auth", "requested")
        .authorizer()
        .set("super.users", "User:CN=node");
    let registry = RegistryCluster::start(builder, "SSL").unwrap();
    let file = |name: &str| registry.cluster.dir().join(name);
    let mut roots = RootCertStore::empty();
    roots
        .add(CertificateDer::from_pem_file(file("truststore.pem")).unwrap())
        .unwrap();
    let provider = Arc::new(tls::crypto_provider());
    let trusting = ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_root_certificates(roots);
    let connect = |config: ClientConfig| {
        let session = ClientConnection::new(Arc::new(config), "127.0.0.1".try_into().unwrap()).unwrap();
        registry
            .connect(broker(1))
            .unwrap()
            .wrap(|stream| StreamOwned::new(session, stream))
    };
    let certificate = CertificateDer::from_pem_file(file("keystore.pem")).unwrap();
    let key = PrivateKeyDer::from_pem_file(file("keystore.pem")).unwrap();

    let mut super_user = connect(
        trusting
            .clone()
            .with_client_auth_cert(vec![certificate], key)
            .unwrap(),
    );
    assert_eq!(super_user.register("orders-value", "Order").unwrap(), 1);
    let mut anonymous = connect(trusting.with_no_client_auth());
    assert!(
        anonymous
            .get("/schemas/ids/1")
            .unwrap_err()
            .to_string()
            .contains("40301")
    );
    assert!(
        registry.connect(broker(1)).unwrap().get("/subjects").is_err(),
        "the port serves no plain HTTP"
    );
}

#[test]
fn a_form_of_another_site_cannot_register_a_schema() {
    let registry = RegistryCluster::with_brokers(1).unwrap();
    for headers in [
        "Content-Type: text/plain\r\n",
        "Origin: https://other.example\r\n",
    ] {
        let mut connection = registry.connect(broker(1)).unwrap();
        connection.headers = headers.to_owned();
        assert!(
            connection
                .register("a", "A")
                .unwrap_err()
                .to_string()
                .contains("415")
        );
    }
}

#[test]
fn setting_a_level_succeeds_without_the_permission_to_read_it() {
    let builder = Cluster::builder()
        .brokers(1)
        .authorizer()
        .set("allow.everyone.if.no.acl.found", "true");
    let registry = RegistryCluster::start(builder, "PLAINTEXT").unwrap();
    registry
        .millrace("acl add --allow User:ANONYMOUS --to alter-configs --topic t")
        .unwrap();

    let set = registry.millrace("schema compatibility t-value --set NONE");

    assert_eq!(set.unwrap(), "subject t-value: NONE\n");
    assert!(registry.millrace("schema compatibility t-value").is_err());
}
