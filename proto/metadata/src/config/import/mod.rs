//! Converts the configuration of an Apache Kafka node into the files of a controller and a broker.
//!
//! `images` reads the variables of container images, `status` classifies each key, and `roles` splits the keys between
//! the two nodes. Placeholders are kept, because their files and variables may exist only where the nodes run.

mod images;
mod roles;
mod status;

use ids::properties::render_property;

use super::error::ConfigError;
use super::jaas_file::{JAAS_FILE, jaas_file_keys};
use super::node::Role;
use super::properties::{Properties, ValueOrigin};

pub use status::{ImportStatus, ImportedKey};

/// The result of an import.
#[derive(Clone, PartialEq, Eq)]
pub struct ImportedConfig {
    /// The text of each node's file. A Kafka node with one role gives one file.
    pub files: Vec<(Role, String)>,
    /// Every key and variable of the input. The notes contain no values of sensitive keys.
    pub keys: Vec<ImportedKey>,
    /// The changes that were made to the values.
    pub notes: Vec<String>,
}

/// Imports a `server.properties`, the `KAFKA_*` variables in `env`, which override it, and a JAAS file with its path.
///
/// # Errors
/// A file cannot be parsed.
pub fn import_kafka_config(
    server_properties: &str,
    env: &[(String, String)],
    jaas_file: Option<(&str, &str)>,
) -> Result<ImportedConfig, Vec<ConfigError>> {
    let mut errors = Vec::new();
    let mut notes = Vec::new();
    let mut properties = Properties::parse(server_properties, &mut errors);
    let mut keys = images::insert_variables(&mut properties, env);
    properties.reject_misplaced_secrets(&mut errors);
    if let Some((path, text)) = jaas_file {
        errors.extend(insert_jaas_file(&mut properties, path, text).err());
    }
    if !errors.is_empty() {
        return Err(errors);
    }
    images::insert_bitnami_users(&mut properties, env);
    status::replace_zookeeper_authorizer(&mut properties, &mut notes);
    keys.extend(properties.iter().map(|(key, text)| status::classify(key, text)));
    status::require_store_url(&properties, &mut keys);
    keys.sort_by(|one, other| one.key.cmp(&other.key));
    // An unsupported key stays, so that no node starts without the protection that it stands for.
    let is_kept = |key: &ImportedKey| matches!(key.status, ImportStatus::Served | ImportStatus::Unsupported);
    for dropped in keys.iter().filter(|key| !is_kept(key)) {
        properties.0.remove(&dropped.key);
    }
    let nodes = roles::split(&properties, &mut notes);
    for key in keys.iter_mut().filter(|key| key.status == ImportStatus::Served) {
        let is_used = nodes.iter().any(|(_, node)| node.0.contains_key(&key.key));
        if !is_used && properties.0.contains_key(&key.key) && key.key != "broker.id" {
            key.status = ImportStatus::WithoutEffect;
            key.note = "a node with this role does not use the key".to_owned();
        }
    }
    let files = nodes
        .iter()
        .map(|(role, node)| (*role, render(node, &keys)))
        .collect();
    Ok(ImportedConfig { files, keys, notes })
}

/// Copies the sections into `sasl.jaas.config` keys, or refers to the file if no listener is known to use it.
fn insert_jaas_file(properties: &mut Properties, path: &str, text: &str) -> Result<(), ConfigError> {
    let keys = jaas_file_keys(text, properties)?;
    if keys.is_empty() {
        properties.insert(JAAS_FILE, path, ValueOrigin::File)
    } else {
        drop(properties.0.remove(JAAS_FILE))
    }
    keys.into_iter()
        .for_each(|(key, value)| properties.insert(&key, value, ValueOrigin::File));
    Ok(())
}

fn render(node: &Properties, keys: &[ImportedKey]) -> String {
    let mut text =
        "# Imported from an Apache Kafka configuration. Validate it with `millrace config check`.\n"
            .to_owned();
    for (key, value) in node.iter() {
        let found = keys
            .binary_search_by(|known| known.key.as_str().cmp(key))
            .map(|at| &keys[at]);
        if let Some(unsupported) = found
            .ok()
            .filter(|known| known.status == ImportStatus::Unsupported)
        {
            text += &format!("# Unsupported: {}\n", unsupported.note);
        }
        text += &(render_property(key, value) + "\n");
    }
    text
}
