//! Renders the TLS settings of a node or client, with Kafka's configuration keys, for the files of one folder.
//!
//! This module must not include a secret, so that the settings can be copied anywhere.

use std::fmt::Write as _;
use std::path::Path;

use config::Role;
use ids::properties::render_property;

use super::subject::Subject;

/// The key and certificate share one file, so that they are replaced atomically and always match.
pub const KEYSTORE: &str = "keystore.pem";

/// The file with the trusted CA certificates.
pub const TRUSTSTORE: &str = "truststore.pem";

/// The configuration key from which a folder's install path is read back.
pub const KEYSTORE_LOCATION_KEY: &str = "ssl.keystore.location";

/// Returns the name of the subject's properties file.
pub fn file_name(subject: &Subject) -> &'static str {
    match subject.role() {
        Some(_) => "tls.properties",
        None => "client.properties",
    }
}

/// Returns the TLS settings of a node installed in `install_dir`, with all `nodes` as super users.
pub fn node_properties(
    subject: &Subject,
    install_dir: &Path,
    nodes: &[Subject],
) -> Vec<(&'static str, String)> {
    let mut pairs = store_properties(install_dir);
    let names: Vec<String> = nodes.iter().map(|node| node.principal().to_string()).collect();
    pairs.push(("super.users", names.join(";")));
    let protocols = "CONTROLLER:SSL,SSL:SSL,SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT";
    pairs.push(("listener.security.protocol.map", protocols.to_owned()));
    if subject.role() == Some(Role::Broker) {
        pairs.push(("controller.listener.names", "CONTROLLER".to_owned()));
        pairs.push(("inter.broker.listener.name", "SSL".to_owned()));
        pairs.push(("ssl.client.auth", "required".to_owned()));
    }
    pairs
}

/// Returns the keys that name the stores in `install_dir`.
pub fn store_properties(install_dir: &Path) -> Vec<(&'static str, String)> {
    let at = |name: &str| install_dir.join(name).display().to_string();
    vec![
        ("ssl.keystore.type", "PEM".to_owned()),
        (KEYSTORE_LOCATION_KEY, at(KEYSTORE)),
        ("ssl.truststore.type", "PEM".to_owned()),
        ("ssl.truststore.location", at(TRUSTSTORE)),
    ]
}

/// Renders the properties file of a node or client.
pub fn render_file(subject: &Subject, install_dir: &Path, nodes: &[Subject]) -> String {
    let mut text = String::new();
    let mut line = |line: &str| writeln!(text, "{line}").expect("writing to a string cannot fail");
    let Some(role) = subject.role() else {
        line(&format!(
            "# Client configuration of {subject}, for --command-config of the Kafka tools and \
             `millrace`, and for any Java client."
        ));
        line("security.protocol=SSL");
        store_properties(install_dir)
            .iter()
            .for_each(|(key, value)| line(&render_property(key, value)));
        line("# Equivalent settings for kcat and other librdkafka clients:");
        line("#   security.protocol=ssl");
        for (key, name) in [
            ("ssl.ca.location", TRUSTSTORE),
            ("ssl.certificate.location", KEYSTORE),
            ("ssl.key.location", KEYSTORE),
        ] {
            line(&format!("#   {key}={}", install_dir.join(name).display()));
        }
        return text;
    };
    line(&format!(
        "# TLS settings of {subject}: append these lines to its server.properties. `millrace \
         certificates` overwrites this file."
    ));
    match role {
        Role::Broker => line(
            "# Name the broker's listener SSL, or PLAINTEXT for a listener that stays open to all clients.",
        ),
        Role::Controller => line("# Name the controller's listener CONTROLLER."),
    }
    node_properties(subject, install_dir, nodes)
        .iter()
        .for_each(|(key, value)| line(&render_property(key, value)));
    text
}

#[cfg(test)]
mod tests {
    use config::{BrokerSettings, ClientAuth, ControllerSettings, NodeConfig, Store, StoreType};

    use super::*;

    fn test_subjects() -> [Subject; 3] {
        ["broker-1", "controller-101", "orders"].map(|name| name.parse().unwrap())
    }

    /// Appends the settings to a plaintext configuration, as an operator would.
    #[test]
    fn generated_properties_are_valid_for_brokers_and_controllers() {
        let [broker, controller, _] = test_subjects();
        let nodes = [broker.clone(), controller.clone()];
        let own = "controller.quorum.voters=101@c:9093\ncontroller.listener.names=CONTROLLER\n\
                   listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT\nlog.dirs=d\n";
        let lines = |subject| render_file(subject, Path::new("/etc/a b"), &nodes);

        let text = format!(
            "process.roles=broker\nnode.id=1\nlisteners=SSL://:9092\n{own}{}",
            lines(&broker)
        );
        let config = NodeConfig::resolve(Some(&text), &[], &[]).unwrap();
        let replaced = Vec::from_iter(config.warnings().iter().map(|warning| &warning.key));
        assert_eq!(replaced, ["listener.security.protocol.map"]);
        let settings = BrokerSettings::from_config(&config).unwrap();
        assert_eq!(settings.super_users, [broker.principal(), controller.principal()]);
        assert!(settings.controller_tls.is_some());
        let tls = settings.listeners[0].tls.as_ref().unwrap();
        assert_eq!(tls.client_auth, ClientAuth::Required);
        let key_store = Store::File {
            path: "/etc/a b/keystore.pem".into(),
            store_type: StoreType::Pem,
            password: None,
        };
        assert_eq!(tls.key_store, Some(key_store));

        let text = format!(
            "process.roles=controller\nnode.id=101\nlisteners=CONTROLLER://:9093\n{own}{}",
            lines(&controller)
        );
        let config = NodeConfig::resolve(Some(&text), &[], &[]).unwrap();
        let settings = ControllerSettings::from_config(&config).unwrap();
        assert!(settings.listeners[0].tls.is_some() && settings.controller_tls.is_some());
    }

    #[test]
    fn client_properties_cover_java_and_librdkafka() {
        let [.., orders] = test_subjects();
        let text = render_file(&orders, Path::new("/c"), &[]);
        let pairs = ids::properties::parse_properties(&text).unwrap();
        let pairs: Vec<(&str, &str)> = pairs.iter().map(|(key, value)| (&**key, &**value)).collect();
        assert_eq!(
            pairs,
            [
                ("security.protocol", "SSL"),
                ("ssl.keystore.type", "PEM"),
                ("ssl.keystore.location", "/c/keystore.pem"),
                ("ssl.truststore.type", "PEM"),
                ("ssl.truststore.location", "/c/truststore.pem"),
            ]
        );
        assert!(
            text.contains("\n#   ssl.ca.location=/c/truststore.pem\n"),
            "{text}"
        );
    }
}
