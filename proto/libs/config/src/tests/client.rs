//! Tests for parsing `client.properties`.

use crate::{ClientSettings, Secret, Store, StoreType, TlsVersion};

fn read(text: &str) -> ClientSettings {
    ClientSettings::parse(text).unwrap()
}

fn error_lines(text: &str) -> Vec<String> {
    let errors = ClientSettings::parse(text).unwrap_err();
    errors.iter().map(ToString::to_string).collect()
}

#[test]
fn unrelated_keys_are_ignored_and_plaintext_is_the_default() {
    let settings = read(
        "client.id=x\nacks=all\ngroup.id=g\nkey.serializer=a.b.C\nschema.registry.ssl.truststore.location=/x\n\
         sasl.jaas.config=whatever\nssl.truststore.location=/not/used\n",
    );
    assert_eq!((settings.bootstrap, settings.tls), (vec![], None));
}

#[test]
fn stores_are_parsed_and_passwords_are_hidden() {
    let settings = read(
        "security.protocol=ssl\nssl.truststore.location=ca.p12\nssl.truststore.type=PKCS12\nssl.truststore.password=geheim\n\
         ssl.keystore.location=own.jks\nssl.keystore.password=geheim\nssl.key.password=geheim\n\
         ssl.enabled.protocols=TLSv1.3\nssl.cipher.suites=TLS_AES_256_GCM_SHA384\n",
    );
    assert!(!format!("{settings:?}").contains("geheim"));
    let tls = settings.tls.unwrap();
    let trusted = Store::File {
        path: "ca.p12".into(),
        store_type: StoreType::Pkcs12,
        password: Some(Secret::new("geheim")),
    };
    assert_eq!(tls.trust_store, Some(trusted));
    let key_store = tls.key_store.unwrap();
    assert!(
        matches!(
            key_store,
            Store::File {
                store_type: StoreType::Jks,
                ..
            }
        ),
        "as in Kafka: {key_store:?}"
    );
    assert_eq!(tls.key_password, Some(Secret::new("geheim")));
    assert_eq!(tls.versions, [TlsVersion::V1_3]);
    assert_eq!(tls.cipher_suites, ["TLS_AES_256_GCM_SHA384"]);
    assert!(tls.verify_hostname, "hostname verification is on by default");
}

#[test]
fn stores_may_be_inline() {
    let pem = "-----BEGIN CERTIFICATE-----\\n\\\nMIIB\\n\\\n-----END CERTIFICATE-----";
    let tls = read(&format!(
        "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.certificates={pem}\n\
         ssl.endpoint.identification.algorithm=\n"
    ));
    let tls = tls.tls.unwrap();
    let text = "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----";
    assert_eq!(tls.trust_store, Some(Store::Inline(Secret::new(text))));
    assert!(!tls.verify_hostname);
}

#[test]
fn bootstrap_servers_parse_as_in_kafka_clients() {
    let settings = read("bootstrap.servers=a:1, [::1]:2,::1:3,SSL://b.example.:4,[fe80::1%eth0]:5");
    let named: Vec<String> = settings
        .bootstrap
        .iter()
        .map(|(host, port)| format!("{host} {port}"))
        .collect();
    assert_eq!(named, ["a 1", "::1 2", "::1 3", "b.example. 4", "fe80::1%eth0 5"]);
    assert_eq!(
        error_lines("bootstrap.servers=a:1,b"),
        [
            "bootstrap.servers=b: wrong type; must be HOST:PORT entries separated by commas, with ports up to 65535"
        ]
    );
}

#[test]
fn misspelt_security_key_is_reported_without_its_value() {
    assert_eq!(
        error_lines("ssl.truststore.pasword=geheim\nsecurity.protocoll=SSL\nssl.ca.location=/ca.pem\n"),
        [
            "security.protocoll: unknown key; did you mean security.protocol?",
            "ssl.ca.location: unknown key; Kafka clients have no such key; certificate keys start with \
             ssl.keystore. or ssl.truststore.",
            "ssl.truststore.pasword: unknown key; did you mean ssl.truststore.password?",
        ]
    );
}

#[test]
fn unsupported_settings_are_rejected_with_a_reason() {
    for (text, expected) in [
        (
            "security.protocol=TLS",
            "security.protocol=TLS: not allowed; must be one of PLAINTEXT, SSL, SASL_PLAINTEXT, SASL_SSL",
        ),
        (
            "security.protocol=SSL\nssl.truststore.location=x\nssl.truststore.type=BKS",
            "ssl.truststore.type=BKS: conflict; must be PEM, PKCS12 or JKS",
        ),
        (
            "security.protocol=SSL\nssl.engine.factory.class=a.b.C",
            "ssl.engine.factory.class=a.b.C: refused; Millrace does not support this feature yet and \
             cannot safely ignore it; remove the key",
        ),
        (
            "a=\\u12",
            "line 1: unreadable; \\u must be followed by four hexadecimal digits; write a literal \
             backslash, as in a path, twice",
        ),
    ] {
        assert_eq!(error_lines(text), [expected], "{text}");
    }
}

#[test]
fn keys_that_do_not_concern_the_mechanism_are_ignored() {
    let settings = read(
        "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.kerberos.service.name=kafka\nssl.provider=SunJSSE\n\
         sasl.oauthbearer.assertion.file=/token\nsasl.oauthbearer.header.urlencode=true\n\
         sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username=a password=b;",
    );
    assert!(settings.sasl.is_some());
}
