//! Converts the configuration of an Apache Kafka node into the files of a controller and a broker.
//!
//! `images` reads the variables of container images. `bitnami`, `listeners`, `quorum` and `container` add what Kafka or
//! an image would derive. `status` classifies each key, `roles` splits the keys between the two nodes, and `validate`
//! checks the result. Placeholders are kept, because their files and variables may exist only where the nodes run.

mod bitnami;
mod container;
mod images;
mod initial_topics;
mod listeners;
mod quorum;
mod roles;
mod status;
mod validate;

pub use container::Container;
use ids::properties::render_property;
use images::Variables;
pub use initial_topics::InitialTopic;
use roles::Layout;
pub use status::{ImportStatus, ImportedKey};

use super::error::ConfigError;
use super::jaas_file::{JAAS_FILE, jaas_file_keys};
use super::node::Role;
use super::properties::{Properties, ValueOrigin};
use super::providers::ConfigSources;

/// The result of an import.
#[derive(Clone, PartialEq, Eq)]
pub struct ImportedConfig {
    /// The text of each node's file. A Kafka node with one role gives one file.
    pub files: Vec<(Role, String)>,
    /// Every key and variable of the input. The notes contain no values of sensitive keys.
    pub keys: Vec<ImportedKey>,
    /// The changes that were made to the values.
    pub notes: Vec<String>,
    /// The conflicts between keys that keep a node from starting.
    pub problems: Vec<String>,
    /// The directories in which Kafka would keep its data.
    pub kafka_dirs: Vec<String>,
    /// The topics of `KAFKA_CREATE_TOPICS`.
    pub topics: Vec<InitialTopic>,
}

/// Imports a `server.properties`, the `KAFKA_*` variables of `sources`, which override it, and a JAAS file with its path.
///
/// # Errors
/// A file cannot be parsed, or the input is not the configuration of a Kafka node.
pub fn import_kafka_config(
    server_properties: &str,
    sources: ConfigSources<'_>,
    jaas_file: Option<(&str, &str)>,
) -> Result<ImportedConfig, Vec<ConfigError>> {
    let variables = Variables::new(sources);
    let mut import = Import::read(server_properties, &variables)?;
    if let Some((path, _)) = jaas_file {
        import.properties.insert(JAAS_FILE, path, ValueOrigin::File);
    }
    status::check_is_understood(&import.properties).map_err(|error| vec![error])?;
    import
        .derive(&variables, &|_| false)
        .map_err(|error| vec![error])?;
    if let Some((_, text)) = jaas_file {
        inline_jaas_file(&mut import.properties, text).map_err(|error| vec![error])?;
    }
    import.classify();
    Ok(import.split(Layout::Files))
}

/// Imports the configuration of a container that is about to run the nodes. Keys that Kafka would ignore are dropped.
///
/// # Errors
/// A file cannot be parsed, or the variables are those of a ZooKeeper cluster with several brokers.
pub fn import_for_container(
    server_properties: &str,
    sources: ConfigSources<'_>,
    container: &Container<'_>,
) -> Result<ImportedConfig, Vec<ConfigError>> {
    let variables = Variables::new(sources);
    let mut import = Import::read(server_properties, &variables)?;
    container::check_zookeeper_broker(&import.properties, &mut import.notes).map_err(|error| vec![error])?;
    container.insert_defaults(&mut import.properties, &variables);
    import
        .derive(&variables, container.exists)
        .map_err(|error| vec![error])?;
    container.insert_node_defaults(&mut import.properties);
    import.classify();
    container::drop_harmless_keys(&mut import.keys, &mut import.notes);
    Ok(import.split(Layout::Container))
}

/// An import in progress.
struct Import {
    properties: Properties,
    keys: Vec<ImportedKey>,
    notes: Vec<String>,
    topics: Vec<InitialTopic>,
}

impl Import {
    fn read(server_properties: &str, variables: &Variables<'_>) -> Result<Self, Vec<ConfigError>> {
        let mut errors = Vec::new();
        let mut properties = Properties::parse(server_properties, &mut errors);
        errors.extend(images::check_has_no_variables(&properties).err());
        let keys = variables.insert_into(&mut properties);
        properties.reject_misplaced_secrets(&mut errors);
        let topics = initial_topics::parse(variables).unwrap_or_else(|error| {
            errors.push(error);
            Vec::new()
        });
        if !errors.is_empty() {
            return Err(errors);
        }
        Ok(Self {
            properties,
            keys,
            notes: Vec::new(),
            topics,
        })
    }

    /// Adds the keys that Kafka or the image would derive from the others.
    fn derive(
        &mut self,
        variables: &Variables<'_>,
        exists: &dyn Fn(&str) -> bool,
    ) -> Result<(), ConfigError> {
        let is_bitnami = bitnami::is_image_of(variables);
        listeners::convert_host_and_port(&mut self.properties, &mut self.notes);
        if is_bitnami {
            bitnami::insert_initial_controllers(&mut self.properties, variables);
        } else {
            listeners::derive_from_advertised(&mut self.properties);
        }
        quorum::complete(&mut self.properties, &mut self.notes)?;
        if is_bitnami {
            bitnami::insert_defaults(&mut self.properties, variables, exists, &mut self.notes)?;
        }
        status::replace_zookeeper_authorizer(&mut self.properties, &mut self.notes);
        status::rename_token_secret(&mut self.properties, &mut self.notes);
        Ok(())
    }

    fn classify(&mut self) {
        let is_reported = |key: &str| self.keys.iter().any(|reported| reported.key == key);
        let unreported = self.properties.iter().filter(|(key, _)| !is_reported(key));
        let classified: Vec<ImportedKey> = unreported
            .map(|(key, text)| status::classify(key, text))
            .collect();
        self.keys.extend(classified);
        status::require_store_url(&self.properties, &mut self.keys);
        self.keys.sort_by(|one, other| one.key.cmp(&other.key));
    }

    fn split(self, layout: Layout) -> ImportedConfig {
        let Self {
            mut properties,
            mut keys,
            mut notes,
            topics,
        } = self;
        // An unsupported key stays, so that no node starts without the protection that it stands for.
        let is_kept =
            |key: &ImportedKey| matches!(key.status, ImportStatus::Served | ImportStatus::Unsupported);
        for dropped in keys.iter().filter(|key| !is_kept(key)) {
            properties.0.remove(&dropped.key);
        }
        let nodes = roles::split(&properties, layout, &mut notes);
        for key in keys.iter_mut().filter(|key| key.status == ImportStatus::Served) {
            let is_used = nodes.iter().any(|(_, node)| node.0.contains_key(&key.key));
            if !is_used && properties.0.contains_key(&key.key) && key.key != "broker.id" {
                key.status = ImportStatus::WithoutEffect;
                key.note = "a node with this role does not use the key".to_owned();
            }
        }
        ImportedConfig {
            files: nodes
                .iter()
                .map(|(role, node)| (*role, render(node, &keys)))
                .collect(),
            problems: validate::problems(&nodes),
            kafka_dirs: roles::kafka_dirs(&properties),
            keys,
            notes,
            topics,
        }
    }
}

/// Copies the sections into `sasl.jaas.config` keys. The reference to the file stays if no listener is known to use it.
fn inline_jaas_file(properties: &mut Properties, text: &str) -> Result<(), ConfigError> {
    for (key, value) in jaas_file_keys(text, properties)? {
        properties.0.remove(JAAS_FILE);
        properties.insert(&key, value, ValueOrigin::File);
    }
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
