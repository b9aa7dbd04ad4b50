//! Tests for the `sasl.*` keys of listeners, nodes and clients.

use std::time::Duration;

use metadata::security::ScramMechanism;

use super::{broker, controller, pairs};
use crate::{
    BrokerSettings, ClientAuth, ClientSettings, ConfigError, ControllerSettings, NodeConfig, SaslCredentials,
    SaslMechanism, SaslServerSettings, Secret,
};

const PLAIN: &str = "listener.name.inside.plain.sasl.jaas.config";
const PLAIN_JAAS: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"node\" password=\"geheim\" user_node=\"geheim\" user_alice=\"hunter2\";";
const SCRAM: SaslMechanism = SaslMechanism::Scram(ScramMechanism::Sha512);

const BASE: [(&str, &str); 6] = [
    ("listeners", "INSIDE://127.0.0.1:9092,TOKENS://127.0.0.1:9093"),
    (
        "listener.security.protocol.map",
        "INSIDE:SASL_PLAINTEXT,TOKENS:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT",
    ),
    ("inter.broker.listener.name", "INSIDE"),
    ("sasl.enabled.mechanisms", "PLAIN"),
    ("sasl.mechanism.inter.broker.protocol", "PLAIN"),
    (PLAIN, PLAIN_JAAS),
];

fn settings(extra: &[(&str, &str)]) -> Result<BrokerSettings, Vec<ConfigError>> {
    let provided: Vec<_> = BASE.iter().chain(extra).copied().collect();
    BrokerSettings::from_config(&broker(&provided)?)
}

fn inside_sasl(extra: &[(&str, &str)]) -> SaslServerSettings {
    settings(extra).unwrap().listeners[0].sasl.clone().unwrap()
}

fn lines(extra: &[(&str, &str)]) -> Vec<String> {
    let errors = settings(extra).unwrap_err();
    errors.iter().map(ToString::to_string).collect()
}

#[test]
fn plain_configures_users_and_the_inter_broker_client() {
    let settings = settings(&[]).unwrap();
    assert!(!format!("{settings:?}").contains("geheim"));
    assert_eq!(settings.listeners[1].sasl, None);
    let sasl = settings.listeners[0].sasl.as_ref().unwrap();
    assert_eq!(sasl.mechanisms, [SaslMechanism::Plain]);
    let users: Vec<_> = sasl
        .plain_users
        .iter()
        .map(|(name, word)| (name.as_str(), word.reveal()))
        .collect();
    assert_eq!(users, [("alice", "hunter2"), ("node", "geheim")]);
    let sasl_client = settings.inter_broker_sasl.unwrap();
    assert_eq!(sasl_client.mechanism, SaslMechanism::Plain);
    let with = SaslCredentials::Password {
        user: "node".to_owned(),
        password: Secret::new("geheim"),
    };
    assert_eq!(sasl_client.credentials, with);
    assert_eq!(settings.controller_sasl, None, "no name of theirs is given");
}

#[test]
fn sasl_keys_can_be_set_per_listener_and_mechanism() {
    let defaults = inside_sasl(&[]);
    assert_eq!(
        (
            defaults.receive_bytes_max,
            defaults.failure_delay,
            defaults.session_lifetimes.len()
        ),
        (524_288, Duration::from_millis(100), 0)
    );
    let overrides = inside_sasl(&[
        ("connections.max.reauth.ms", "1000"),
        ("listener.name.inside.plain.connections.max.reauth.ms", "3000"),
        ("listener.name.inside.connections.max.reauth.ms", "2000"),
        (
            "listener.name.inside.sasl.enabled.mechanisms",
            "SCRAM-SHA-512,PLAIN",
        ),
        ("listener.name.inside.sasl.server.max.receive.size", "9999"),
        ("connection.failed.authentication.delay.ms", "7"),
    ]);
    assert_eq!(overrides.mechanisms, [SCRAM, SaslMechanism::Plain]);
    let sessions: Vec<_> = overrides
        .session_lifetimes
        .iter()
        .map(|(mechanism, time)| (*mechanism, time.as_secs()))
        .collect();
    assert_eq!(sessions, [(SaslMechanism::Plain, 3), (SCRAM, 2)]);
    assert_eq!(
        (overrides.receive_bytes_max, overrides.failure_delay),
        (9999, Duration::from_millis(7))
    );
    assert_eq!(overrides.prefix, "listener.name.inside.");
}

#[test]
fn listener_sasl_keys_can_be_set_by_environment_variables() {
    let variable = "MILLRACE_CONF_LISTENER_NAME_SASL_PLAINTEXT_SCRAM_SHA_512_SASL_JAAS_CONFIG";
    let jaas =
        "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"a\" password=\"b\";";
    let file = "process.roles=broker\nnode.id=7\ncontroller.quorum.voters=1@127.0.0.1:19091\n\
                listeners=SASL_PLAINTEXT://127.0.0.1:9092\nsecurity.inter.broker.protocol=SASL_PLAINTEXT\n";
    let env = pairs(&[
        (variable, jaas),
        (
            "MILLRACE_CONF_SASL_MECHANISM_INTER_BROKER_PROTOCOL",
            "SCRAM-SHA-512",
        ),
        (
            "MILLRACE_CONF_LISTENER_NAME_SASL_PLAINTEXT_SASL_ENABLED_MECHANISMS",
            "SCRAM-SHA-512",
        ),
    ]);
    let node = NodeConfig::resolve(Some(file), &env, &[]).unwrap();
    let sasl_client = BrokerSettings::from_config(&node).unwrap().inter_broker_sasl;
    assert_eq!(sasl_client.unwrap().mechanism, SCRAM);
}

#[test]
fn sasl_errors_name_the_key_and_the_fix() {
    let ours = "use one of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, GSSAPI";
    for (extra, line) in [
        (
            ("sasl.enabled.mechanisms", "NTLM,PLAIN"),
            format!("sasl.enabled.mechanisms=NTLM: refused; {ours}"),
        ),
        (
            ("sasl.enabled.mechanisms", ""),
            format!("sasl.enabled.mechanisms: missing; {ours}"),
        ),
        (
            ("sasl.mechanism.inter.broker.protocol", "NTLM"),
            format!("sasl.mechanism.inter.broker.protocol=NTLM: refused; {ours}"),
        ),
        (
            ("connection.failed.authentication.delay.ms", "600000"),
            "connection.failed.authentication.delay.ms=600000: conflict; must be less than \
             connections.max.idle.ms, which is 600000"
                .to_owned(),
        ),
        (
            ("sasl.server.max.receive.size", "0"),
            "sasl.server.max.receive.size=0: not allowed; must be an integer of 1 or more".to_owned(),
        ),
    ] {
        assert_eq!(lines(&[extra]), [line]);
    }
    let default = broker(&BASE[..3]).unwrap();
    let errors = BrokerSettings::from_config(&default).unwrap_err();
    assert_eq!(
        errors.iter().map(ToString::to_string).collect::<Vec<_>>(),
        [
            format!("sasl.enabled.mechanisms: missing; listener INSIDE uses SASL; {ours}"),
            format!(
                "sasl.mechanism.inter.broker.protocol: missing; nodes authenticate with SASL on \
                 listener INSIDE; {ours}"
            ),
        ]
    );
}

#[test]
fn invalid_jaas_config_is_rejected_without_showing_it() {
    const MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule";
    for (text, expected_text) in [
        (
            "",
            "missing; for example: org.apache.kafka.common.security.plain.PlainLoginModule required user_NAME=",
        ),
        ("geheim", "unreadable; expected the word required"),
        (
            "a.Geheim required;",
            "not allowed; the login module for PLAIN must be org.apache",
        ),
        (
            &format!("{MODULE} required username=\"node\" password=\"geheim\";"),
            "missing; no user could authenticate",
        ),
        (
            &format!("{MODULE} required user_node=\"geheim\";"),
            "missing; add username=",
        ),
        (
            &format!("{MODULE} required username=\"geheim\" password=\"x\" user_a=\"\";"),
            "not allowed; a user's password",
        ),
    ] {
        let lines = lines(&[(PLAIN, text)]);
        let expected = format!("{PLAIN}: {expected_text}");
        assert!(lines[0].starts_with(&expected), "{lines:?}");
        assert!(!lines.concat().to_lowercase().contains("geheim"), "{lines:?}");
    }
}

#[test]
fn a_jaas_line_without_listener_and_mechanism_does_nothing_as_in_kafka() {
    for key in ["sasl.jaas.config", "listener.name.inside.sasl.jaas.config"] {
        let node = broker(&[BASE[0], (key, PLAIN_JAAS)]).unwrap();
        let warnings: Vec<_> = node
            .warnings()
            .iter()
            .map(|warning| warning.key.as_str())
            .collect();
        assert_eq!(warnings, [key]);
        assert!(lines(&[(key, PLAIN_JAAS), (PLAIN, "")])[0].starts_with(PLAIN));
    }
}

#[test]
fn inter_broker_mechanism_must_be_enabled_on_the_listener() {
    let scram = "listener.name.inside.scram-sha-512.sasl.jaas.config";
    let jaas =
        "org.apache.kafka.common.security.scram.ScramLoginModule required username=\"a\" password=\"b\";";
    let with_scram = [
        ("sasl.mechanism.inter.broker.protocol", "SCRAM-SHA-512"),
        (scram, jaas),
    ];
    assert_eq!(
        lines(&with_scram),
        [
            "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512: conflict; must be one of \
             listener.name.inside.sasl.enabled.mechanisms, otherwise no node could authenticate"
        ]
    );
}

#[test]
fn controller_sasl_follows_the_controller_listener() {
    const KEY: &str = "listener.name.controller.plain.sasl.jaas.config";
    let provided = [
        ("controller.listener.names", "CONTROLLER"),
        ("sasl.mechanism.controller.protocol", "PLAIN"),
        (KEY, PLAIN_JAAS),
    ];
    let sasl_client = settings(&provided).unwrap().controller_sasl.unwrap();
    assert_eq!(sasl_client.mechanism, SaslMechanism::Plain);
    assert!(lines(&provided[..2])[0].starts_with(KEY));

    let mut controller_config = provided[1..].to_vec();
    controller_config.extend([
        ("listener.security.protocol.map", "CONTROLLER:SASL_SSL"),
        ("sasl.enabled.mechanisms", "PLAIN"),
        ("ssl.keystore.location", "/k"),
        ("ssl.client.auth", "required"),
    ]);
    let settings = ControllerSettings::from_config(&controller(&controller_config).unwrap()).unwrap();
    assert_eq!(settings.controller_sasl, Some(sasl_client));
    let listener = &settings.listeners[0];
    assert_eq!(listener.sasl.as_ref().unwrap().plain_users.len(), 2);
    // With SASL, the certificate does not determine the principal.
    assert_eq!(listener.tls.as_ref().unwrap().client_auth, ClientAuth::None);
    controller_config.push(("listener.name.controller.ssl.client.auth", "required"));
    let settings = ControllerSettings::from_config(&controller(&controller_config).unwrap()).unwrap();
    assert_eq!(
        settings.listeners[0].tls.as_ref().unwrap().client_auth,
        ClientAuth::Required
    );
}

#[test]
fn sasl_client_of_the_controllers_needs_no_certificate() {
    let provided = [
        (
            "listener.security.protocol.map",
            "INSIDE:PLAINTEXT,TOKENS:PLAINTEXT,CONTROLLER:SASL_SSL",
        ),
        ("controller.listener.names", "CONTROLLER"),
        ("sasl.mechanism.controller.protocol", "PLAIN"),
        ("listener.name.controller.plain.sasl.jaas.config", PLAIN_JAAS),
    ];
    let tls = settings(&provided).unwrap().controller_tls.unwrap();
    assert_eq!(tls.key_store, None);
}

const TOKENS: [(&str, &str); 5] = [
    (
        "listener.security.protocol.map",
        "INSIDE:SASL_PLAINTEXT,TOKENS:SASL_PLAINTEXT",
    ),
    ("listener.name.tokens.sasl.enabled.mechanisms", "OAUTHBEARER"),
    ("sasl.oauthbearer.jwks.endpoint.url", "https://id.example/keys"),
    (
        "listener.name.tokens.oauthbearer.sasl.oauthbearer.expected.audience",
        "shop,mill",
    ),
    (
        "listener.name.tokens.sasl.oauthbearer.expected.issuer",
        "https://id.example",
    ),
];

fn with_tokens(extra: &[(&str, &str)]) -> Result<SaslServerSettings, Vec<String>> {
    let provided: Vec<_> = TOKENS.iter().chain(extra).copied().collect();
    match settings(&provided) {
        Ok(settings) => Ok(settings.listeners[1].sasl.clone().unwrap()),
        Err(errors) => Err(errors.iter().map(ToString::to_string).collect()),
    }
}

#[test]
fn oauthbearer_keys_configure_token_validation() {
    let defaults = with_tokens(&[]).unwrap().oauth.unwrap();
    assert_eq!(defaults.jwks_url, "https://id.example/keys");
    assert!(defaults.tls.is_some_and(|tls| tls.verify_hostname));
    assert_eq!(
        (defaults.audiences, defaults.issuer),
        (
            vec!["shop".to_owned(), "mill".to_owned()],
            Some("https://id.example".to_owned())
        )
    );
    assert_eq!(
        (defaults.scope_claim.as_str(), defaults.subject_claim.as_str()),
        ("scope", "sub")
    );
    assert_eq!(
        (defaults.clock_skew.as_secs(), defaults.refresh.as_secs()),
        (30, 3600)
    );
    assert_eq!(
        defaults.retry_backoff,
        (Duration::from_millis(100), Duration::from_secs(10))
    );

    let customized = with_tokens(&[
        ("sasl.oauthbearer.jwks.endpoint.url", "file:///etc/keys.json"),
        ("sasl.oauthbearer.scope", "api://kafka/.default"),
        ("sasl.oauthbearer.required.scopes", "read, write"),
        ("sasl.oauthbearer.scope.claim.name", "scp"),
        ("sasl.oauthbearer.sub.claim.name", "user"),
        ("sasl.oauthbearer.clock.skew.seconds", "5"),
        ("sasl.oauthbearer.jwks.endpoint.refresh.ms", "1000"),
        ("sasl.oauthbearer.jwks.endpoint.retry.backoff.ms", "20"),
        ("sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms", "30"),
        (
            "listener.name.tokens.oauthbearer.sasl.server.callback.handler.class",
            "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
        ),
        ("listener.name.tokens.oauthbearer.sasl.jaas.config", OAUTH_JAAS),
    ]);
    let customized = customized.unwrap().oauth.unwrap();
    assert_eq!(
        (customized.jwks_url.as_str(), customized.tls),
        ("file:///etc/keys.json", None)
    );
    assert_eq!(customized.scopes, ["read", "write"]);
    assert_eq!(
        (customized.scope_claim.as_str(), customized.subject_claim.as_str()),
        ("scp", "user")
    );
    assert_eq!(
        (customized.clock_skew.as_secs(), customized.refresh.as_secs()),
        (5, 1)
    );
    assert_eq!(
        customized.retry_backoff,
        (Duration::from_millis(20), Duration::from_millis(30))
    );
}

const OAUTH_JAAS: &str = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required;";

#[test]
fn oauthbearer_requires_audience_issuer_and_jwks_url() {
    let issuer = "listener.name.tokens.sasl.oauthbearer.expected.issuer";
    let audience = "listener.name.tokens.oauthbearer.sasl.oauthbearer.expected.audience";
    let missing = with_tokens(&[(issuer, ""), (audience, "")]).unwrap_err();
    assert!(
        missing[0].starts_with(&format!("{audience}: missing;")),
        "{missing:?}"
    );
    assert!(
        missing[1].starts_with(&format!("{issuer}: missing;")),
        "{missing:?}"
    );
    let allowed = with_tokens(&[
        (issuer, ""),
        (audience, ""),
        ("sasl.oauthbearer.allow.unverified.audience", "true"),
        ("sasl.oauthbearer.allow.unverified.issuer", "true"),
    ]);
    let tokens = allowed.unwrap().oauth.unwrap();
    assert_eq!((tokens.audiences.len(), tokens.issuer), (0, None));

    let url = "sasl.oauthbearer.jwks.endpoint.url";
    assert!(
        with_tokens(&[(url, "")]).unwrap_err()[0].starts_with("sasl.oauthbearer.jwks.endpoint.url: missing;")
    );
    assert!(with_tokens(&[(url, "keys.json")]).unwrap_err()[0].contains("wrong type"));
}

#[test]
fn only_kafkas_builtin_classes_are_accepted() {
    for key in [
        "sasl.server.callback.handler.class",
        "sasl.client.callback.handler.class",
        "sasl.login.callback.handler.class",
        "sasl.login.class",
        "sasl.oauthbearer.jwt.retriever.class",
        "sasl.oauthbearer.jwt.validator.class",
    ] {
        let error_lines = lines(&[(key, "com.example.Own")]);
        assert!(
            error_lines[0].starts_with(&format!("{key}: refused; custom Java classes are not supported")),
            "{error_lines:?}"
        );
    }
    let unsecured = "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler";
    let error_lines = lines(&[("sasl.server.callback.handler.class", unsecured)]);
    assert!(
        error_lines[0].contains("unsigned tokens are not accepted"),
        "{error_lines:?}"
    );
}

#[test]
fn unsupported_sasl_features_are_rejected_with_a_reason() {
    for (key, reason) in [
        ("create.topic.policy.class.name", "`millrace policy set`"),
        ("delegation.token.master.key", "the former name"),
        (
            "sasl.oauthbearer.assertion.file",
            "requesting tokens with an assertion is not supported",
        ),
        (
            "listener.name.inside.sasl.mechanism.controller.protocol",
            "this key cannot be set per listener or mechanism",
        ),
        (
            "listener.name.inside.plain.sasl.jaas.konfig",
            "per-listener SASL keys have the form",
        ),
    ] {
        let error_lines = lines(&[(key, "geheim")]);
        assert!(
            error_lines[0].starts_with(key) && error_lines[0].contains(reason),
            "{error_lines:?}"
        );
    }
}

fn client(text: &str) -> Result<ClientSettings, Vec<String>> {
    ClientSettings::parse(text).map_err(|errors| errors.iter().map(ToString::to_string).collect())
}

#[test]
fn client_sasl_settings_are_parsed() {
    let settings = client(&format!(
        "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.jaas.config={PLAIN_JAAS}\n"
    ))
    .unwrap();
    assert!(settings.tls.is_some());
    assert!(
        matches!(settings.sasl.unwrap().credentials, SaslCredentials::Password { user, .. } if user == "node")
    );

    let text = format!(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=https://id.example/token\n\
         sasl.jaas.config={}\n",
        OAUTH_JAAS.replace(
            ';',
            " clientId=\"me\" clientSecret=\"geheim\" scope=\"read\" ssl.truststore.location=\"/ca.p12\";"
        )
    );
    let SaslCredentials::Token(source) = client(&text).unwrap().sasl.unwrap().credentials else {
        panic!("{text}")
    };
    assert_eq!(
        source.client_credentials,
        Some(("me".to_owned(), Secret::new("geheim")))
    );
    assert_eq!(source.scope.as_deref(), Some("read"));
    assert!(source.tls.unwrap().trust_store.is_some());
    let by_keys = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=http://127.0.0.1/\n\
                   sasl.oauthbearer.client.credentials.client.id=me\nsasl.oauthbearer.client.credentials.client.secret=geheim\n";
    let SaslCredentials::Token(source) = client(by_keys).unwrap().sasl.unwrap().credentials else {
        panic!("{by_keys}")
    };
    assert_eq!(
        (source.client_credentials, source.tls),
        (Some(("me".to_owned(), Secret::new("geheim"))), None)
    );
}

#[test]
fn missing_client_sasl_keys_are_reported() {
    let sasl = "security.protocol=SASL_PLAINTEXT\n";
    for (text, expected_text) in [
        ("", "sasl.mechanism: missing; use one of PLAIN"),
        (
            "sasl.mechanism=NTLM",
            "sasl.mechanism=NTLM: refused; use one of PLAIN",
        ),
        (
            "sasl.mechanism=SCRAM-SHA-256",
            "sasl.jaas.config: missing; for example: org.apache.kafka.common.security.scram",
        ),
        (
            "sasl.mechanism=PLAIN\nsasl.password=geheim",
            "sasl.username: missing;",
        ),
        (
            "sasl.mechanism=PLAIN\nsasl.pasword=geheim",
            "sasl.pasword: unknown key;",
        ),
        (
            "sasl.mechanism=OAUTHBEARER",
            "sasl.oauthbearer.token.endpoint.url: missing;",
        ),
        (
            "sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=https://x",
            "sasl.oauthbearer.client.credentials.client.id: missing;",
        ),
    ] {
        let errors = client(&format!("{sasl}{text}")).unwrap_err();
        assert!(errors[0].starts_with(expected_text), "{errors:?}");
    }
}

#[test]
fn kerberos_settings_are_checked_before_the_start() {
    let with = |options: &str, extra: (&str, &str)| {
        let jaas = format!("com.sun.security.auth.module.Krb5LoginModule required {options};");
        let mechanisms = [
            ("sasl.enabled.mechanisms", "GSSAPI"),
            ("sasl.mechanism.inter.broker.protocol", "GSSAPI"),
        ];
        let result = settings(&[
            mechanisms[0],
            mechanisms[1],
            ("listener.name.inside.gssapi.sasl.jaas.config", &jaas),
            extra,
        ]);
        result.map(drop).map_err(|errors| errors[0].to_string())
    };
    let keytab = "useKeyTab=true keyTab=\"/k\" principal=\"kafka/a@B\"";
    let service = ("sasl.kerberos.service.name", "kafka");
    assert_eq!(with(keytab, service), Ok(()));
    for (options, extra, reason) in [
        ("useTicketCache=true", service, "useKeyTab=true"),
        (
            &format!("{keytab} serviceName=other"),
            service,
            "another serviceName",
        ),
        (
            keytab,
            ("listener.name.inside.sasl.kerberos.kinit.cmd", "kinit"),
            "sasl.kerberos.service.name: missing",
        ),
        (
            keytab,
            ("sasl.kerberos.principal.to.local.rules", "RULE:[1"),
            "a rule is DEFAULT or",
        ),
    ] {
        let error = with(options, extra).unwrap_err();
        assert!(error.contains(reason), "{error}");
    }
}
