//! Tests for config providers.

use super::{load_broker, pairs};
use crate::typed_key::keys;
use crate::{ClientSettings, ConfigSources, SaslCredentials};

const PROVIDERS: &str = "config.providers=file, dir,env\n\
    config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider\n\
    config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider\n\
    config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n";

const OUTSIDE: [(&str, &str); 5] = [
    ("/secrets/all.properties", "key=old\nkey=from file\r\n"),
    ("/secrets/key", "from directory\r\n"),
    ("/secrets-of-others/key", "foreign"),
    ("STORE_PASSWORD", "from variable"),
    ("NESTED", "${env:STORE_PASSWORD}"),
];

/// Returns the resolved value of `ssl.key.password`.
fn password(value: &str, more: &str) -> Result<String, String> {
    let node = load_broker(&format!("{PROVIDERS}ssl.key.password={value}\n{more}"), &OUTSIDE)?;
    Ok(node.get(keys::SSL_KEY_PASSWORD).unwrap())
}

#[test]
fn each_provider_replaces_its_placeholders() {
    for (value, expected) in [
        ("${file:/secrets/all.properties:key}", "from file"),
        ("<${dir:/secrets:key}>", "<from directory>"),
        (
            "${env:STORE_PASSWORD}+${dir:/secrets/:key}",
            "from variable+from directory",
        ),
        ("${env:NESTED}", "${env:STORE_PASSWORD}"),
        ("pa$$word{}${", "pa$$word{}${"),
    ] {
        assert_eq!(password(value, "").as_deref(), Ok(expected));
    }
}

#[test]
fn a_placeholder_never_becomes_the_password() {
    for (value, reason) in [
        ("${vault:/a:b}", "no config provider resolves"),
        ("${STORE_PASSWORD}", "no config provider resolves"),
        ("${env:UNSET}", "the variable \"UNSET\" is not set"),
        ("${file:/secrets/all.properties:other}", "has no key \"other\""),
        (
            "${file:/secrets/all.properties}",
            "write the placeholder as ${file:FILE:KEY}",
        ),
        ("${dir:/secrets:missing}", "cannot read \"/secrets/missing\""),
        (
            "${dir:/secrets:../secrets-of-others/key}",
            "write the placeholder as",
        ),
    ] {
        let errors = password(value, "").unwrap_err();
        assert!(
            errors.starts_with("ssl.key.password: ") && errors.contains(reason),
            "{errors}"
        );
    }
    let custom = password("${env:A}", "config.providers.env.class=io.example.Vault").unwrap_err();
    assert!(
        custom.contains("custom Java classes are not supported"),
        "{custom}"
    );
}

#[test]
fn allow_lists_limit_what_a_provider_reads() {
    let lists = "config.providers.dir.param.allowed.paths=/etc, /secrets\n\
        config.providers.file.param.allowed.paths=/etc\n\
        config.providers.env.param.allowlist.pattern=STORE_.*|NEST";
    for (value, is_allowed) in [
        ("${dir:/secrets:key}", true),
        ("${dir:/secrets-of-others:key}", false),
        ("${dir:/secrets/../secrets-of-others:key}", false),
        ("${file:/secrets/all.properties:key}", false),
        ("${env:STORE_PASSWORD}", true),
        ("${env:NESTED}", false),
    ] {
        assert!(password(value, "").is_ok());
        assert_eq!(password(value, lists).is_ok(), is_allowed, "{value}");
    }
}

#[test]
fn a_misspelt_allow_list_is_an_error() {
    for key in [
        "env.param.allowlist.patern",
        "env.param.allowed.paths",
        "enw.param.allowlist.pattern",
    ] {
        let errors = password("plain", &format!("config.providers.{key}=A")).unwrap_err();
        assert!(
            errors.starts_with(&format!("config.providers.{key}: unknown key")),
            "{errors}"
        );
    }
}

#[test]
fn an_undeclared_placeholder_outside_a_secret_causes_a_warning() {
    let node = load_broker("broker.rack=${env:ZONE}", &[]).unwrap();
    assert!(
        node.warnings()[0]
            .to_string()
            .contains("config.providers does not name its provider")
    );
}

#[test]
fn variables_can_declare_a_provider() {
    let outside = [
        ("MILLRACE_CONF_CONFIG_PROVIDERS", "env"),
        (
            "MILLRACE_CONF_CONFIG_PROVIDERS_ENV_CLASS",
            "org.apache.kafka.common.config.provider.EnvVarConfigProvider",
        ),
        ("ZONE", "north"),
    ];
    let node = load_broker("broker.rack=${env:ZONE}", &outside).unwrap();
    assert_eq!(node.get(keys::BROKER_RACK).unwrap(), "north");
}

#[test]
fn a_client_resolves_only_the_keys_of_its_connection() {
    let file = format!(
        "{PROVIDERS}security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nbasic.auth.user.info=${{env:UNSET}}\n\
         sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \
         username=\"ann\" password=\"${{env:STORE_PASSWORD}}\";"
    );
    let settings = ClientSettings::load(&file, ConfigSources::without_files(&pairs(&OUTSIDE))).unwrap();
    let SaslCredentials::Password { password, .. } = settings.sasl.unwrap().credentials else {
        panic!("PLAIN uses a password")
    };
    assert_eq!(password.reveal(), "from variable");
    assert!(ClientSettings::parse(&file).is_err());
}
