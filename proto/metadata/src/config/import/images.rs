//! Reads the variables of the Apache Kafka image and of Bitnami's image.

use std::collections::BTreeMap;

use super::status::{ImportStatus, ImportedKey};
use crate::config::jaas::JaasConfig;
use crate::config::jaas_file::{JAAS_FILE, jaas_key, missing_jaas_keys};
use crate::config::listener_keys::LISTENER_PREFIX;
use crate::config::properties::{Properties, ValueOrigin};
use crate::config::sasl::SaslMechanism;
use crate::config::sasl_scope::login_module;
use crate::config::typo_hints::is_env_var_set;
use crate::config::variables::{KAFKA_PREFIXES, variable_key};
use crate::secret::Secret;

/// The directory in which the Apache Kafka image expects stores and their password files.
const SECRETS_DIR: &str = "/etc/kafka/secrets";

/// The variables from which Bitnami's image builds its users.
const BITNAMI_USERS: [(&str, &str); 3] = [
    ("KAFKA_CLIENT_USERS", "KAFKA_CLIENT_PASSWORDS"),
    ("KAFKA_INTER_BROKER_USER", "KAFKA_INTER_BROKER_PASSWORD"),
    ("KAFKA_CONTROLLER_USER", "KAFKA_CONTROLLER_PASSWORD"),
];

/// Sets the keys of the variables, and returns the variables that only configure the image or the JVM.
pub(super) fn insert_variables(properties: &mut Properties, env: &[(String, String)]) -> Vec<ImportedKey> {
    let insert_all = |properties: &mut Properties, listeners: &[String]| -> Vec<ImportedKey> {
        let set = env.iter().filter(|(name, value)| is_env_var_set(name, value));
        set.filter_map(|(name, value)| insert_variable(properties, name, value, listeners))
            .collect()
    };
    // The first pass finds the listeners that other variables refer to.
    let mut first_pass = properties.clone();
    insert_all(&mut first_pass, &[]);
    insert_all(properties, &first_pass.listener_names())
}

fn insert_variable(
    properties: &mut Properties,
    name: &str,
    value: &str,
    listeners: &[String],
) -> Option<ImportedKey> {
    let mut insert = |key: &str, value: &str| properties.insert(key, value, ValueOrigin::Environment);
    let rest = KAFKA_PREFIXES.iter().find_map(|prefix| name.strip_prefix(prefix));
    let dotted = rest
        .or((name == "CLUSTER_ID").then_some(name))?
        .to_ascii_lowercase()
        .replace('_', ".");
    let jaas_option = format!("-D{JAAS_FILE}=");
    let jaas_path = value
        .split_whitespace()
        .find_map(|option| option.strip_prefix(&jaas_option));
    if let Some(key) = rest.and_then(|rest| variable_key(rest, listeners)) {
        insert(&key, value);
    } else if let "cluster.id" | "kraft.cluster.id" = &*dotted {
        insert("cluster.id", value);
    } else if let Some(path) = jaas_path {
        insert(JAAS_FILE, path);
    } else if let Some(store) = dotted
        .strip_suffix(".filename")
        .filter(|stem| stem.starts_with("ssl."))
    {
        insert(&format!("{store}.location"), &format!("{SECRETS_DIR}/{value}"));
    } else if let Some(store) = dotted
        .strip_suffix(".credentials")
        .filter(|stem| stem.starts_with("ssl."))
    {
        insert(
            &format!("{store}.password"),
            &format!("${{secrets:{SECRETS_DIR}:{value}}}"),
        );
        insert("config.providers", "secrets");
        insert(
            "config.providers.secrets.class",
            "org.apache.kafka.common.config.provider.DirectoryConfigProvider",
        );
    } else if BITNAMI_USERS
        .iter()
        .any(|(users, passwords)| [*users, *passwords].contains(&name))
    {
        return Some(report(
            name,
            ImportStatus::Served,
            "converted to the users of the SASL listeners",
        ));
    } else if name == "KAFKA_TLS_CLIENT_AUTH" {
        insert("ssl.client.auth", value);
    } else if name.ends_with("_OPTS") || !dotted.contains('.') {
        return Some(report(
            name,
            ImportStatus::VendorSpecific,
            "configures the image or the JVM",
        ));
    } else {
        insert(&dotted, value);
    }
    None
}

fn report(name: &str, status: ImportStatus, note: &str) -> ImportedKey {
    ImportedKey {
        key: name.to_owned(),
        status,
        note: note.to_owned(),
    }
}

/// Adds the `sasl.jaas.config` keys and SCRAM users that Bitnami's image generates at startup.
pub(super) fn insert_bitnami_users(properties: &mut Properties, env: &[(String, String)]) {
    let list = |name: &str| {
        let values = env
            .iter()
            .filter(|(known, _)| known == name)
            .map(|(_, value)| value);
        let entries = values
            .flat_map(|value| value.split([',', ';', ' ']))
            .filter(|entry| !entry.is_empty());
        entries.map(str::to_owned).collect::<Vec<_>>()
    };
    let [clients, brokers, controllers] = BITNAMI_USERS
        .map(|(users, passwords)| list(users).into_iter().zip(list(passwords)).collect::<Vec<_>>());
    let is_named = |key: &str, prefix: &str| {
        let name = prefix[LISTENER_PREFIX.len()..].trim_end_matches('.');
        properties
            .list(key)
            .any(|listener| listener.eq_ignore_ascii_case(name))
    };
    let mut keys = Vec::new();
    let mut scram_users = BTreeMap::new();
    for (prefix, mechanism) in missing_jaas_keys(properties) {
        let (own, users) = if is_named("controller.listener.names", &prefix) {
            (controllers.first(), controllers.clone())
        } else if is_named("inter.broker.listener.name", &prefix) {
            (brokers.first(), [&brokers[..], &clients].concat())
        } else {
            (None, clients.clone())
        };
        let mut options = BTreeMap::new();
        if let Some((user, password)) = own {
            options.insert("username".to_owned(), Secret::new(user));
            options.insert("password".to_owned(), Secret::new(password));
        }
        for (user, password) in users {
            match mechanism {
                SaslMechanism::Plain => drop(options.insert(format!("user_{user}"), Secret::new(password))),
                SaslMechanism::Scram(scram) => drop(scram_users.insert((scram.name(), user), password)),
                SaslMechanism::OauthBearer => {}
            }
        }
        if !options.is_empty() && mechanism != SaslMechanism::OauthBearer {
            let module = login_module(mechanism).to_owned();
            keys.push((
                jaas_key(&prefix, mechanism),
                JaasConfig { module, options }.render(),
            ));
        }
    }
    let entry = |((mechanism, user), password)| format!("{mechanism}=[name={user},password=\"{password}\"]");
    let entries: Vec<String> = scram_users.into_iter().map(entry).collect();
    keys.extend((!entries.is_empty()).then(|| ("initial.scram.credentials".to_owned(), entries.join(";"))));
    keys.into_iter()
        .for_each(|(key, value)| properties.insert(&key, value, ValueOrigin::Environment));
}
