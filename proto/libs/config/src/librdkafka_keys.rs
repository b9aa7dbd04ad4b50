//! Translates the connection keys of librdkafka into those of Kafka's Java client, so that an application's file works with
//! the tools.

use std::collections::BTreeMap;
use std::path::Path;

use metadata::secret::Secret;

use crate::error::{ConfigError, ConfigErrorKind};
use crate::jaas::JaasConfig;
use crate::providers::ConfigSources;

/// librdkafka's older name for `bootstrap.servers`.
pub(crate) const BROKER_LIST: &str = "metadata.broker.list";
const JAAS: &str = "sasl.jaas.config";
const MECHANISM: &str = "sasl.mechanism";

/// The keys for a PEM file and for PEM text, Java's key for the text, and Java's key for the type of the store.
const PEM_KEYS: [[&str; 4]; 3] = [
    [
        "ssl.ca.location",
        "ssl.ca.pem",
        "ssl.truststore.certificates",
        "ssl.truststore.type",
    ],
    [
        "ssl.certificate.location",
        "ssl.certificate.pem",
        "ssl.keystore.certificate.chain",
        "ssl.keystore.type",
    ],
    [
        "ssl.key.location",
        "ssl.key.pem",
        "ssl.keystore.key",
        "ssl.keystore.type",
    ],
];

/// The keys that are options of the login module in Java.
const LOGIN_OPTIONS: [(&str, &str); 7] = [
    ("sasl.username", "username"),
    ("sasl.password", "password"),
    ("sasl.oauthbearer.client.id", "clientId"),
    ("sasl.oauthbearer.client.secret", "clientSecret"),
    ("sasl.oauthbearer.scope", "scope"),
    ("sasl.kerberos.principal", "principal"),
    ("sasl.kerberos.keytab", "keyTab"),
];

struct Translation<'a> {
    properties: &'a mut BTreeMap<String, String>,
    errors: &'a mut Vec<ConfigError>,
}

/// Replaces librdkafka's keys. It is an error if a file has both keys for one setting, with different values.
pub(crate) fn translate(
    properties: &mut BTreeMap<String, String>,
    sources: ConfigSources<'_>,
    errors: &mut Vec<ConfigError>,
) {
    if let Some(brokers) = properties.remove(BROKER_LIST) {
        properties
            .entry("bootstrap.servers".to_owned())
            .or_insert(brokers);
    }
    let protocol = properties.get("security.protocol");
    let uses_sasl = protocol.is_some_and(|name| name.trim().to_ascii_uppercase().starts_with("SASL"));
    let mut translation = Translation { properties, errors };
    translation.certificates(sources);
    if uses_sasl {
        translation.login();
    }
    if let Some(algorithm) = properties.get_mut("ssl.endpoint.identification.algorithm")
        && algorithm.trim() == "none"
    {
        algorithm.clear();
    }
}

impl Translation<'_> {
    fn set(&mut self, theirs: &str, ours: &str, value: String) {
        if self
            .properties
            .get(ours)
            .is_some_and(|known| known.trim() != value.trim())
        {
            let allowed = format!("this is librdkafka's key for {ours}; set only one of them");
            self.errors
                .push(ConfigError::new(theirs, None, ConfigErrorKind::Conflict, allowed));
        }
        self.properties.insert(ours.to_owned(), value);
    }

    fn certificates(&mut self, sources: ConfigSources<'_>) {
        for [file_key, text_key, ours, type_key] in PEM_KEYS {
            let mut texts = Vec::from_iter(self.properties.remove(text_key).map(|text| (text_key, text)));
            // `probe` means the system's certificates, which are the default.
            let path = self.properties.remove(file_key);
            if let Some(path) = path.filter(|path| !["", "probe"].contains(&path.trim())) {
                let path = Path::new(path.trim());
                let read = |path: &Path| (sources.read_file)(path);
                // The system's directory of certificates has them all in this file.
                match read(path).or_else(|_| read(&path.join("ca-certificates.crt"))) {
                    Ok(text) => texts.push((file_key, text)),
                    // The value may be the key itself, by mistake.
                    Err(_) => {
                        let allowed = "must be the path of a PEM file that can be read";
                        self.errors.push(ConfigError::new(
                            file_key,
                            None,
                            ConfigErrorKind::OutOfRange,
                            allowed,
                        ));
                    }
                }
            }
            for (theirs, text) in texts {
                self.set(theirs, ours, text);
                self.set(theirs, type_key, "PEM".to_owned());
            }
        }
    }

    fn login(&mut self) {
        if let Some(mechanism) = self.properties.remove("sasl.mechanisms") {
            self.set("sasl.mechanisms", MECHANISM, mechanism);
        }
        // The other keys show whether tokens come from an endpoint.
        self.properties.remove("sasl.oauthbearer.method");
        // Java has one of the keys too, which is librdkafka's only together with the others.
        let is_theirs = |key: &&str| *key != "sasl.oauthbearer.scope" && self.properties.contains_key(*key);
        let Some(first) = LOGIN_OPTIONS.into_iter().map(|(key, _)| key).find(is_theirs) else {
            return;
        };
        let mut options = BTreeMap::new();
        for (key, option) in LOGIN_OPTIONS {
            if let Some(value) = self.properties.remove(key) {
                options.insert(option.to_owned(), Secret::new(value.trim_end()));
            }
        }
        if options.contains_key("password") && !options.contains_key("username") {
            let allowed = "sasl.password needs it";
            return self.errors.push(ConfigError::new(
                "sasl.username",
                None,
                ConfigErrorKind::Missing,
                allowed,
            ));
        }
        let mechanism = self
            .properties
            .get(MECHANISM)
            .map_or("GSSAPI", |name| name.trim());
        let module = match mechanism {
            "PLAIN" => "org.apache.kafka.common.security.plain.PlainLoginModule",
            "OAUTHBEARER" => "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule",
            "GSSAPI" if options.contains_key("username") => {
                let allowed =
                    "sasl.username needs PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512, and the default is GSSAPI";
                return self.errors.push(ConfigError::new(
                    MECHANISM,
                    None,
                    ConfigErrorKind::Missing,
                    allowed,
                ));
            }
            "GSSAPI" => {
                let source = if options.contains_key("keyTab") {
                    "useKeyTab"
                } else {
                    "useTicketCache"
                };
                options.insert(source.to_owned(), Secret::new("true"));
                let service = self.properties.entry("sasl.kerberos.service.name".to_owned());
                service.or_insert_with(|| "kafka".to_owned());
                "com.sun.security.auth.module.Krb5LoginModule"
            }
            _ => "org.apache.kafka.common.security.scram.ScramLoginModule",
        };
        let module = module.to_owned();
        self.set(first, JAAS, JaasConfig { module, options }.render());
    }
}
