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
        error_lines("ssl.truststore.pasword=geheim\nsecurity.protocoll=SSL\nssl.cafile=/ca.pem\n"),
        [
            "security.protocoll: unknown key; did you mean security.protocol?",
            "ssl.cafile: unknown key; Kafka clients have no such key; certificate keys start with \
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
            "ssl.engine.factory.class=a.b.C: refused; Millrace does not support this feature and \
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

#[test]
fn librdkafka_keys_mean_the_same_as_those_of_java() {
    let read_file = |path: &std::path::Path| Ok(format!("text of {}", path.display()));
    let load = |text: &str| {
        let sources = crate::ConfigSources {
            env: &[],
            read_file: &read_file,
        };
        ClientSettings::load(text, sources).unwrap()
    };
    for (theirs, ours) in [
        (
            "metadata.broker.list=a:1\nsecurity.protocol=sasl_ssl\nsasl.mechanisms=SCRAM-SHA-512\nsasl.username=ann\n\
             sasl.password=a\"b c\nssl.ca.location=ca.pem\nssl.endpoint.identification.algorithm=none",
            "bootstrap.servers=a:1\nsecurity.protocol=SASL_SSL\nsasl.mechanism=SCRAM-SHA-512\n\
             sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=ann password='a\"b c';\n\
             ssl.truststore.type=PEM\nssl.truststore.certificates=text of ca.pem\nssl.endpoint.identification.algorithm=",
        ),
        (
            "security.protocol=ssl\nssl.certificate.location=me.crt\nssl.key.location=me.key\nssl.ca.location=probe",
            "security.protocol=SSL\nssl.keystore.type=PEM\nssl.keystore.certificate.chain=text of me.crt\n\
             ssl.keystore.key=text of me.key",
        ),
        (
            "security.protocol=sasl_plaintext\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.method=oidc\n\
             sasl.oauthbearer.client.id=a\nsasl.oauthbearer.client.secret=b\nsasl.oauthbearer.token.endpoint.url=https://idp/t",
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=https://idp/t\n\
             sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required clientId=a clientSecret=b;",
        ),
    ] {
        assert_eq!(load(theirs), load(ours), "{theirs}");
    }
}

#[test]
fn ambiguous_librdkafka_keys_are_rejected_without_their_secrets() {
    for (text, expected) in [
        (
            "sasl.mechanism=PLAIN\nsasl.mechanisms=GSSAPI",
            "set only one of them",
        ),
        (
            "sasl.mechanism=PLAIN\nsasl.username=a\nsasl.password=geheim\nsasl.jaas.config=x",
            "set only one of them",
        ),
        ("sasl.username=a\nsasl.password=geheim", "the default is GSSAPI"),
        ("ssl.key.location=geheim", "must be the path of a PEM file"),
        (
            "bootstrap.servers=a:1,\\\nsasl.password=geheim",
            "contains a secret",
        ),
    ] {
        let lines = error_lines(&format!("security.protocol=SASL_SSL\n{text}")).join("\n");
        assert!(
            lines.contains(expected) && !lines.contains("geheim"),
            "{text}: {lines}"
        );
    }
}

#[test]
fn librdkafka_keys_that_are_not_in_use_are_ignored() {
    let settings =
        read("bootstrap.servers=a:1\nmetadata.broker.list=old:1\nsecurity.protocol=SSL\nsasl.username=x");
    assert_eq!(
        (settings.bootstrap, settings.sasl),
        (vec![("a".to_owned(), 1)], None)
    );
}
