//! Reads the variables of the Kafka images of Apache, Confluent and Bitnami.

use std::collections::BTreeMap;
use std::path::Path;

use ids::properties::parse_properties;

use super::status::{ImportStatus, ImportedKey};
use crate::error::{ConfigError, ConfigErrorKind};
use crate::jaas_file::JAAS_FILE;
use crate::properties::{Properties, ValueOrigin};
use crate::providers::ConfigSources;
use crate::typo_hints::is_env_var_set;
use crate::variables::{KAFKA_PREFIXES, variable_key};

/// The directory in which the images of Apache and Confluent expect stores and their password files.
const SECRETS_DIR: &str = "/etc/kafka/secrets";

/// The variables without Kafka's prefix that configure a node.
const UNPREFIXED: [&str; 4] = [
    "CLUSTER_ID",
    "BROKER_ID_COMMAND",
    "EXTRA_ARGS",
    "JAVA_TOOL_OPTIONS",
];

/// The variables, without their prefix, that other modules convert.
const CONVERTED: [&str; 15] = [
    "CLIENT_USERS",
    "CLIENT_PASSWORDS",
    "BROKER_USER",
    "BROKER_PASSWORD",
    "INTER_BROKER_USER",
    "INTER_BROKER_PASSWORD",
    "CONTROLLER_USER",
    "CONTROLLER_PASSWORD",
    "CERTIFICATE_PASSWORD",
    "TLS_TYPE",
    "TLS_TRUSTSTORE_FILE",
    "INITIAL_CONTROLLERS",
    "ENABLE_KRAFT",
    "CREATE_TOPICS",
    "CREATE_TOPICS_SEPARATOR",
];

/// The variables, without their prefix, that are not named after their key.
const RENAMED: [(&str, &str); 7] = [
    ("KRAFT_CLUSTER_ID", "cluster.id"),
    ("LOGS_DIRS", "log.dirs"),
    ("SEGMENT_BYTES", "log.segment.bytes"),
    ("MAX_MESSAGE_BYTES", "message.max.bytes"),
    ("TLS_CLIENT_AUTH", "ssl.client.auth"),
    ("ADVERTISED_HOST", "advertised.host.name"),
    ("PORT", "port"),
];

/// The variables of a container that may configure Kafka.
pub(super) struct Variables<'a> {
    values: BTreeMap<&'a str, String>,
    /// The `NAME_FILE` variables whose file cannot be read, with the reason.
    unreadable: BTreeMap<&'a str, String>,
}

impl<'a> Variables<'a> {
    /// Selects the variables, and replaces each `NAME_FILE` with `NAME` and the text of that file.
    pub fn new(sources: ConfigSources<'a>) -> Self {
        let is_relevant = |name: &str, value: &str| {
            let is_of_kafka = name.starts_with("KAFKA_") || UNPREFIXED.contains(&name);
            is_of_kafka && is_env_var_set(name, value) && !is_service_link(name, value)
        };
        let mut variables = Self {
            values: BTreeMap::new(),
            unreadable: BTreeMap::new(),
        };
        for (name, value) in sources
            .env
            .iter()
            .filter(|(name, value)| is_relevant(name, value))
        {
            variables.values.insert(name, value.clone());
        }
        let names: Vec<&str> = variables.values.keys().copied().collect();
        for name in names {
            let Some(target) = name.strip_suffix("_FILE").filter(|target| accepts_file(target)) else {
                continue;
            };
            match (sources.read_file)(Path::new(&variables.values[name])) {
                Ok(text) => {
                    variables.values.remove(name);
                    variables
                        .values
                        .insert(target, text.trim_end_matches(['\r', '\n']).to_owned());
                }
                Err(reason) => {
                    variables.unreadable.insert(name, reason);
                }
            }
        }
        variables
    }

    /// Returns the value of `KAFKA_` or `KAFKA_CFG_` followed by `name`.
    pub fn get(&self, name: &str) -> Option<&str> {
        let with_prefix = |prefix: &str| self.values.get(format!("{prefix}{name}").as_str());
        KAFKA_PREFIXES
            .into_iter()
            .rev()
            .find_map(with_prefix)
            .map(String::as_str)
    }

    /// Returns the full names.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.values.keys().copied()
    }

    /// Sets the keys of the variables, and returns the status of those variables that are not keys.
    pub fn insert_into(&self, properties: &mut Properties) -> Vec<ImportedKey> {
        // The first pass finds the listeners that other variables refer to.
        let mut first_pass = properties.clone();
        self.insert_keys(&mut first_pass, &[]);
        let mut listeners = first_pass.listener_names();
        let advertised = first_pass.list("advertised.listeners");
        listeners
            .extend(advertised.filter_map(|entry| Some(entry.split_once("://")?.0.to_ascii_uppercase())));
        let reported = self.insert_keys(properties, &listeners);
        self.insert_secret_files(properties);
        reported
    }

    fn insert_keys(&self, properties: &mut Properties, listeners: &[String]) -> Vec<ImportedKey> {
        let mut reported = Vec::new();
        for (name, value) in &self.values {
            if value.contains("-Djava.security.krb5.conf=") {
                let note =
                    "the system's Kerberos library reads /etc/krb5.conf; set KRB5_CONFIG for another file"
                        .to_owned();
                reported.push(ImportedKey::new(
                    "java.security.krb5.conf",
                    ImportStatus::WithoutEffect,
                    note,
                ));
            }
            let meaning = match self.problem(name, value) {
                Some(reason) => Meaning::Unsupported(reason),
                None => meaning(name, value, listeners),
            };
            let (status, note) = match meaning {
                Meaning::Key(key, value) => {
                    properties.insert(&key, unescape(value), ValueOrigin::Environment);
                    continue;
                }
                Meaning::Converted => (ImportStatus::Served, "converted as the image does".to_owned()),
                Meaning::OfImage => (
                    ImportStatus::VendorSpecific,
                    "configures the image or the JVM".to_owned(),
                ),
                Meaning::Unsupported(reason) => {
                    // No node starts with this unknown key. The value is left out, because it may be a secret.
                    properties.insert(name, "unsupported", ValueOrigin::Environment);
                    (ImportStatus::Unsupported, reason)
                }
            };
            reported.push(ImportedKey::new(name, status, note));
        }
        reported
    }

    fn problem(&self, name: &str, value: &str) -> Option<String> {
        if let Some(reason) = self.unreadable.get(name) {
            return Some(format!("cannot read {value}: {reason}"));
        }
        // Which of the two applies depends on the image and on the key.
        let twin = format!("KAFKA_{}", name.strip_prefix("KAFKA_CFG_")?);
        if self.values.get(twin.as_str())?.trim() == value.trim() {
            return None;
        }
        Some(format!(
            "{twin} has a different value; remove one of the two variables"
        ))
    }

    /// Converts `KAFKA_SSL_*_FILENAME` and `KAFKA_SSL_*_CREDENTIALS`, which name files in [`SECRETS_DIR`].
    fn insert_secret_files(&self, properties: &mut Properties) {
        // The images let these variables override the keys only if a listener's name ends with SSL.
        let overrides = properties
            .get("advertised.listeners")
            .is_some_and(|listeners| listeners.contains("SSL://"));
        for store in ["keystore", "truststore", "key"] {
            let variable = format!("SSL_{}", store.to_ascii_uppercase());
            let location = format!("ssl.{store}.location");
            if let Some(file) = self.get(&format!("{variable}_FILENAME"))
                && (overrides || properties.get(&location).is_none())
            {
                properties.insert(
                    &location,
                    format!("{SECRETS_DIR}/{file}"),
                    ValueOrigin::Environment,
                );
            }
            let password = format!("ssl.{store}.password");
            if let Some(file) = self.get(&format!("{variable}_CREDENTIALS"))
                && (overrides || properties.get(&password).is_none())
            {
                insert_file_placeholder(properties, &password, SECRETS_DIR, file);
            }
        }
    }
}

/// Sets a key to the text of a file, which is read when the node starts.
pub(super) fn insert_file_placeholder(properties: &mut Properties, key: &str, dir: &str, file: &str) {
    const PROVIDER: &str = "secrets";
    const CLASS: &str = "org.apache.kafka.common.config.provider.DirectoryConfigProvider";
    let others = properties
        .list("config.providers")
        .filter(|name| *name != PROVIDER);
    let providers = others.chain([PROVIDER]).collect::<Vec<_>>().join(",");
    properties.insert("config.providers", providers, ValueOrigin::Environment);
    properties.insert(
        &format!("config.providers.{PROVIDER}.class"),
        CLASS,
        ValueOrigin::Environment,
    );
    properties.insert(
        key,
        format!("${{{PROVIDER}:{dir}:{file}}}"),
        ValueOrigin::Environment,
    );
}

/// Rejects a properties file that has the variables of an image. Kafka would ignore them.
pub(super) fn check_has_no_variables(file: &Properties) -> Result<(), ConfigError> {
    let is_variable =
        |name: &&str| name.starts_with("KAFKA_") && matches!(meaning(name, "", &[]), Meaning::Key(..));
    match file.iter().map(|(key, _)| key).find(is_variable) {
        Some(name) => Err(ConfigError::new(
            name,
            None,
            ConfigErrorKind::UnknownKey,
            "this is the variable of a container; pass a file with one NAME=VALUE per line to --env-file",
        )),
        None => Ok(()),
    }
}

/// What a variable stands for.
enum Meaning<'a> {
    Key(String, &'a str),
    Converted,
    OfImage,
    Unsupported(String),
}

fn meaning<'a>(name: &str, value: &'a str, listeners: &[String]) -> Meaning<'a> {
    let rest = without_prefix(name).to_ascii_uppercase();
    let jaas_option = format!("-D{JAAS_FILE}=");
    let jaas_path = value
        .split_whitespace()
        .find_map(|option| option.trim_start_matches(['"', '\'']).strip_prefix(&jaas_option));
    let renamed = RENAMED.iter().find(|(variable, _)| *variable == rest);
    let is_secret_file =
        rest.starts_with("SSL_") && (rest.ends_with("_FILENAME") || rest.ends_with("_CREDENTIALS"));
    let client_auth_listener = rest
        .strip_prefix("TLS_")
        .and_then(|rest| rest.strip_suffix("_CLIENT_AUTH"));

    if let Some(key) = variable_key(&rest, listeners) {
        Meaning::Key(key, value)
    } else if let Some((_, key)) = renamed {
        Meaning::Key((*key).to_owned(), value)
    } else if let Some(path) = jaas_path {
        Meaning::Key(JAAS_FILE.to_owned(), path.trim_matches(['"', '\'']))
    } else if is_secret_file || CONVERTED.contains(&&*rest) {
        Meaning::Converted
    } else if let Some(listener) = client_auth_listener {
        meaning(
            &format!("KAFKA_LISTENER_NAME_{listener}_SSL_CLIENT_AUTH"),
            value,
            listeners,
        )
    } else if rest.starts_with("TLS_") {
        Meaning::Unsupported("this TLS setting is unknown; use the ssl.* keys".to_owned())
    } else if let Some(variable) = name.strip_suffix("_COMMAND") {
        Meaning::Unsupported(format!("commands are not run; set {variable} to the result"))
    } else if rest == "EXTRA_FLAGS" {
        Meaning::Unsupported("set each overridden key in a variable of its own".to_owned())
    } else if is_of_image(&rest) || !name.starts_with("KAFKA_") {
        Meaning::OfImage
    } else {
        Meaning::Key(rest.to_ascii_lowercase().replace('_', "."), value)
    }
}

/// The images copy a value into a properties file as it is, so Kafka interprets its backslashes, also before a line break.
fn unescape(value: &str) -> String {
    match parse_properties(&format!("key={value}")).as_deref() {
        Ok([(_, unescaped)]) if value.contains('\\') => unescaped.clone(),
        _ => value.to_owned(),
    }
}

fn without_prefix(name: &str) -> &str {
    let rest = KAFKA_PREFIXES.iter().find_map(|prefix| name.strip_prefix(prefix));
    rest.unwrap_or(name)
}

fn is_of_image(rest: &str) -> bool {
    const PREFIXES: [&str; 5] = ["JMX_", "LOG4J_", "TOOLS_", "REST_", "CLIENT_"];
    rest.ends_with("_OPTS") || !rest.contains('_') || PREFIXES.iter().any(|prefix| rest.starts_with(prefix))
}

fn accepts_file(name: &str) -> bool {
    let rest = without_prefix(name);
    let is_renamed = RENAMED.iter().any(|(variable, _)| *variable == rest);
    is_renamed || rest == "OPTS" || CONVERTED.contains(&rest) || variable_key(rest, &[]).is_some()
}

/// Kubernetes sets these variables in every pod if a Service's name starts with `kafka`.
fn is_service_link(name: &str, value: &str) -> bool {
    let is_port_link = name.contains("_PORT_") && name.contains("_TCP");
    is_port_link
        || value.starts_with("tcp://")
        || name.ends_with("_SERVICE_HOST")
        || name.contains("_SERVICE_PORT")
}
