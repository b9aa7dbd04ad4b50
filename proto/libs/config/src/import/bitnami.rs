//! Adds what Bitnami's image generates at startup: default keys, the TLS stores and the SASL users.

use std::collections::BTreeMap;

use metadata::secret::Secret;

use super::images::{Variables, insert_file_placeholder};
use super::listeners::PROTOCOLS;
use super::quorum::CONTROLLER_NAMES;
use super::status::SINGLE_REPLICA_KEYS;
use crate::error::ConfigError;
use crate::jaas::JaasConfig;
use crate::jaas_file::{JAAS_FILE, jaas_key, missing_jaas_keys};
use crate::keys::{
    CONTROLLER_QUORUM_BOOTSTRAP_SERVERS as BOOTSTRAP_SERVERS, CONTROLLER_QUORUM_VOTERS as VOTERS,
    SASL_ENABLED_MECHANISMS as ENABLED_MECHANISMS,
};
use crate::listener_keys::LISTENER_PREFIX;
use crate::properties::{Properties, ValueOrigin};
use crate::sasl::SaslMechanism;
use crate::sasl_scope::login_module;

/// Other set-ups often have a stray `KAFKA_CFG_` variable, but none of these.
const MARKER_PREFIXES: [&str; 15] = [
    "KAFKA_CFG_PROCESS_ROLES",
    "KAFKA_CFG_NODE_ID",
    "KAFKA_CFG_BROKER_ID",
    "KAFKA_CFG_LISTENER",
    "KAFKA_CFG_ADVERTISED_LISTENERS",
    "KAFKA_CFG_CONTROLLER_",
    "KAFKA_CFG_ZOOKEEPER_CONNECT",
    "KAFKA_CLIENT_USERS",
    "KAFKA_BROKER_USER",
    "KAFKA_INTER_BROKER_USER",
    "KAFKA_CONTROLLER_USER",
    "KAFKA_CERTIFICATE_PASSWORD",
    "KAFKA_TLS_",
    "KAFKA_CFG_TLS_",
    "KAFKA_INITIAL_CONTROLLERS",
];

/// The image copies the files of the second directory into the first.
const CONFIG_DIRS: [&str; 2] = ["/opt/bitnami/kafka/config", "/bitnami/kafka/config"];
const DEFAULT_PASSWORD: &str = "bitnami";

pub(super) fn is_image_of(variables: &Variables<'_>) -> bool {
    let is_marker = |name: &str| MARKER_PREFIXES.iter().any(|prefix| name.starts_with(prefix));
    variables.names().any(is_marker)
}

/// Makes the controllers of `KAFKA_INITIAL_CONTROLLERS`, which are `ID@HOST:PORT:DIRECTORY`, the voters.
pub(super) fn insert_initial_controllers(kafka: &mut Properties, variables: &Variables<'_>) {
    let Some(controllers) = variables.get("INITIAL_CONTROLLERS") else {
        return;
    };
    let without_directory = |entry: &str| {
        entry
            .rsplit_once(':')
            .map_or(entry, |(voter, _)| voter)
            .to_owned()
    };
    let voters: Vec<String> = controllers.split(',').map(without_directory).collect();
    kafka.insert(VOTERS.name, voters.join(","), ValueOrigin::Environment);
    kafka.0.remove(BOOTSTRAP_SERVERS.name);
}

/// # Errors
/// The image would reject the variables.
pub(super) fn insert_defaults(
    kafka: &mut Properties,
    variables: &Variables<'_>,
    exists: &dyn Fn(&str) -> bool,
    notes: &mut Vec<String>,
) -> Result<(), ConfigError> {
    let unset: Vec<&str> = SINGLE_REPLICA_KEYS
        .into_iter()
        .filter(|key| kafka.get(key).is_none())
        .collect();
    if !unset.is_empty() {
        notes.push(format!(
            "as in Bitnami's image, these keys are 1: {}",
            unset.join(", ")
        ));
    }
    for key in unset {
        kafka.insert_default(key, "1");
    }
    let config_dir = |file: &str| {
        let found = CONFIG_DIRS
            .into_iter()
            .rev()
            .find(|dir| exists(&format!("{dir}/{file}")));
        found.unwrap_or(CONFIG_DIRS[0])
    };
    let listeners = kafka.listener_names();
    let protocols: Vec<String> = listeners
        .iter()
        .map(|name| kafka.listener_protocol(name))
        .collect();
    if protocols.iter().any(|protocol| protocol.ends_with("SSL")) {
        insert_tls(kafka, variables, &format!("{}/certs", config_dir("certs")))?;
    }
    let jaas_file = format!("{}/kafka_jaas.conf", config_dir("kafka_jaas.conf"));
    if exists(&jaas_file) {
        kafka.insert_default(JAAS_FILE, &jaas_file);
    }
    // A controller stores the users of listeners that only the brokers have.
    let maps_sasl = kafka.list(PROTOCOLS).any(|entry| entry.contains(":SASL_"));
    if maps_sasl || protocols.iter().any(|protocol| protocol.starts_with("SASL_")) {
        kafka.insert_default(ENABLED_MECHANISMS.name, "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512");
        let users = Users::read(variables)?;
        if kafka.get(JAAS_FILE).is_none() {
            users.insert_jaas_keys(kafka);
        }
        users.insert_scram_credentials(kafka);
        let quoted_default = format!("=\"{DEFAULT_PASSWORD}\"");
        if kafka.iter().any(|(_, text)| text.contains(&quoted_default)) {
            notes.push(
                "anyone can log in with the default password of Bitnami's image; set KAFKA_CLIENT_PASSWORDS, and for nodes \
                 that use SASL also KAFKA_INTER_BROKER_PASSWORD and KAFKA_CONTROLLER_PASSWORD"
                    .to_owned(),
            );
        }
    }
    Ok(())
}

fn insert_tls(kafka: &mut Properties, variables: &Variables<'_>, dir: &str) -> Result<(), ConfigError> {
    kafka.insert_default("ssl.client.auth", "required");
    let store_type = variables.get("TLS_TYPE").unwrap_or("JKS").to_ascii_uppercase();
    let password = variables.get("CERTIFICATE_PASSWORD");
    let has_store = |kafka: &Properties, keys: [&str; 2]| {
        let mut names = kafka.iter().map(|(name, _)| name);
        names.any(|name| keys.iter().any(|key| name.ends_with(key)))
    };
    let (extension, password_keys) = match &*store_type {
        "JKS" => (
            "jks",
            &[
                "ssl.key.password",
                "ssl.keystore.password",
                "ssl.truststore.password",
            ][..],
        ),
        "PEM" => ("pem", &["ssl.key.password"][..]),
        _ => {
            return Err(ConfigError::conflict(
                "KAFKA_TLS_TYPE",
                &store_type,
                "must be JKS or PEM",
            ));
        }
    };
    if !has_store(kafka, ["ssl.keystore.location", "ssl.keystore.key"]) {
        kafka.insert_default("ssl.keystore.type", &store_type);
        if store_type == "PEM" {
            insert_file_placeholder(kafka, "ssl.keystore.key", dir, "kafka.keystore.key");
            insert_file_placeholder(kafka, "ssl.keystore.certificate.chain", dir, "kafka.keystore.pem");
        } else {
            kafka.insert_default("ssl.keystore.location", &format!("{dir}/kafka.keystore.jks"));
        }
    }
    if !has_store(kafka, ["ssl.truststore.location", "ssl.truststore.certificates"]) {
        let default_location = format!("{dir}/kafka.truststore.{extension}");
        let location = variables.get("TLS_TRUSTSTORE_FILE").unwrap_or(&default_location);
        kafka.insert_default("ssl.truststore.type", &store_type);
        kafka.insert_default("ssl.truststore.location", location);
    }
    if let Some(password) = password {
        for key in password_keys {
            kafka.insert_default(key, password);
        }
    }
    Ok(())
}

/// A user's name and password.
type Login<'a> = (&'a str, &'a str);

struct Users<'a> {
    clients: Vec<Login<'a>>,
    broker: Login<'a>,
    controller: Login<'a>,
}

impl<'a> Users<'a> {
    fn read(variables: &'a Variables<'_>) -> Result<Self, ConfigError> {
        let list = |name: &str, alias: &str, default: &'a str| -> Vec<&'a str> {
            let text = variables.get(name).or(variables.get(alias)).unwrap_or(default);
            text.split([',', ';', ' '])
                .filter(|entry| !entry.is_empty())
                .collect()
        };
        let names = list("CLIENT_USERS", "BROKER_USER", "user");
        let passwords = list("CLIENT_PASSWORDS", "BROKER_PASSWORD", DEFAULT_PASSWORD);
        if names.len() != passwords.len() {
            let allowed = format!(
                "list one password for each of the {} users of KAFKA_CLIENT_USERS",
                names.len()
            );
            return Err(ConfigError::missing("KAFKA_CLIENT_PASSWORDS", allowed));
        }
        let login = |role: &str, default_name: &'a str| {
            let name = variables.get(&format!("{role}_USER")).unwrap_or(default_name);
            let password = variables
                .get(&format!("{role}_PASSWORD"))
                .unwrap_or(DEFAULT_PASSWORD);
            (name, password)
        };
        Ok(Self {
            clients: names.into_iter().zip(passwords).collect(),
            broker: login("INTER_BROKER", "user"),
            controller: login("CONTROLLER", "controller_user"),
        })
    }

    fn insert_jaas_keys(&self, kafka: &mut Properties) {
        for (prefix, mechanism) in missing_jaas_keys(kafka) {
            let listener = prefix[LISTENER_PREFIX.len()..].trim_end_matches('.');
            let (own, accepted) = if kafka
                .list(CONTROLLER_NAMES)
                .any(|name| name.eq_ignore_ascii_case(listener))
            {
                (Some(self.controller), vec![self.controller])
            } else if inter_broker_listener(kafka).eq_ignore_ascii_case(listener) {
                (Some(self.broker), [&self.clients[..], &[self.broker]].concat())
            } else {
                (None, self.clients.clone())
            };
            let mut options = BTreeMap::new();
            if let Some((user, password)) = own {
                options.insert("username".to_owned(), Secret::new(user));
                options.insert("password".to_owned(), Secret::new(password));
            }
            if mechanism == SaslMechanism::Plain {
                let as_option = |(user, password): Login<'_>| (format!("user_{user}"), Secret::new(password));
                options.extend(accepted.into_iter().map(as_option));
            }
            if !options.is_empty() && matches!(mechanism, SaslMechanism::Plain | SaslMechanism::Scram(_)) {
                let module = login_module(mechanism).to_owned();
                kafka.insert_default(
                    &jaas_key(&prefix, mechanism),
                    &JaasConfig { module, options }.render(),
                );
            }
        }
    }

    /// A node's user is created only for the mechanism that it uses, so that its default password opens nothing else.
    fn insert_scram_credentials(&self, kafka: &mut Properties) {
        let mut passwords = BTreeMap::new();
        let enabled = kafka
            .iter()
            .filter(|(key, _)| key.ends_with(ENABLED_MECHANISMS.name));
        for mechanism in enabled.flat_map(|(key, _)| kafka.list(key)) {
            passwords.extend(
                self.clients
                    .iter()
                    .map(|(user, password)| ((mechanism, *user), *password)),
            );
        }
        for (key, (user, password)) in [
            ("sasl.mechanism.inter.broker.protocol", self.broker),
            ("sasl.mechanism.controller.protocol", self.controller),
        ] {
            if let Some(mechanism) = kafka.get(key) {
                passwords.insert((mechanism, user), password);
            }
        }
        let entries: Vec<String> = passwords
            .into_iter()
            .filter(|((mechanism, _), _)| mechanism.starts_with("SCRAM-"))
            .map(|((mechanism, user), password)| format!("{mechanism}=[name={user},password=\"{password}\"]"))
            .collect();
        if !entries.is_empty() {
            kafka.insert_default("initial.scram.credentials", &entries.join(";"));
        }
    }
}

fn inter_broker_listener(kafka: &Properties) -> &str {
    let configured = kafka.get("inter.broker.listener.name");
    configured
        .or(kafka.get("security.inter.broker.protocol"))
        .unwrap_or("PLAINTEXT")
}
