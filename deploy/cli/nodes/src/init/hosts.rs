//! Writes the folder of each machine, and compares the configuration files that exist with the topology.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use cli_io::error::CliError;
use ids::properties::parse_properties;

use super::dir::ClusterDir;
use super::output::HostView;
use super::settings::{self, CONFIG_DIR, tls_folder};
use super::topology::{Node, Topology};
use crate::certificates::properties::{KEYSTORE, TRUSTSTORE};
use crate::certificates::subject::Subject;

/// The keys of a node's file that must agree with the topology.
const IDENTITY_KEYS: [&str; 3] = ["node.id", "cluster.id", "broker.rack"];

/// The machines' folders after a run.
#[derive(Default)]
pub struct HostFolders {
    pub views: Vec<HostView>,
    pub warnings: Vec<String>,
    /// The configuration files whose `super.users` lacks some of `missing_principals`.
    pub outdated_files: Vec<String>,
    pub missing_principals: BTreeSet<String>,
}

impl HostFolders {
    /// Creates the missing files, and updates the copies of the stores.
    pub fn write(dir: &mut ClusterDir, topology: &Topology, operator: &Subject) -> Result<Self, CliError> {
        let mut folders = Self::default();
        for node in topology.nodes() {
            let host = node.machine.host.to_string();
            let folder = dir.hosts().join(&host);
            let file = format!("{}.properties", node.role.name());
            let wanted = settings::node_file(topology, node, operator);
            let actual = dir.create(&folder.join(&file), wanted.clone())?;
            folders.compare(&format!("{host}/{file}"), &keys(&actual), &keys(&wanted));
            copy_stores(dir, node, &folder)?;
            let view = match folders.views.iter().position(|view| view.host == host) {
                Some(index) => &mut folders.views[index],
                None => {
                    let comment =
                        "For millrace-backup.service, which connects with the key of this machine's node.";
                    let tls_dir = Path::new(CONFIG_DIR).join(tls_folder(node.role));
                    dir.create(
                        &folder.join("backup.properties"),
                        settings::client_file(topology, comment, &tls_dir),
                    )?;
                    folders.views.push_mut(HostView {
                        host,
                        rack: node.machine.rack.clone(),
                        nodes: Vec::new(),
                        folder: folder.display().to_string(),
                        changed: false,
                    })
                }
            };
            view.nodes.push(node.subject().to_string());
            view.changed = dir.changed.iter().any(|path| path.starts_with(&folder));
        }
        Ok(folders)
    }

    fn compare(&mut self, file: &str, actual: &BTreeMap<String, String>, wanted: &BTreeMap<String, String>) {
        if let Some(key) = IDENTITY_KEYS
            .into_iter()
            .find(|key| actual.get(*key) != wanted.get(*key))
        {
            self.warnings.push(format!(
                "{key} in hosts/{file} does not agree with topology.properties; correct one of them before you copy the file, \
                 or delete it to have it written again"
            ));
        }
        if !actual.contains_key("node.id") {
            return;
        }
        let missing = &super_users(wanted) - &super_users(actual);
        if !missing.is_empty() {
            self.outdated_files.push(file.to_owned());
            self.missing_principals.extend(missing);
        }
    }
}

fn copy_stores(dir: &mut ClusterDir, node: Node<'_>, folder: &Path) -> Result<(), CliError> {
    let original = dir.certificates().join(node.subject().name());
    for name in [KEYSTORE, TRUSTSTORE] {
        dir.copy(
            &original.join(name),
            &folder.join(tls_folder(node.role)).join(name),
        )?;
    }
    Ok(())
}

/// Returns the last value of each key. A file that cannot be parsed has none.
fn keys(file: &str) -> BTreeMap<String, String> {
    let pairs = parse_properties(file).unwrap_or_default().into_iter();
    pairs.map(|(key, value)| (key, value.trim().to_owned())).collect()
}

fn super_users(keys: &BTreeMap<String, String>) -> BTreeSet<String> {
    let listed = keys
        .get("super.users")
        .into_iter()
        .flat_map(|value| value.split(';'));
    listed.map(|principal| principal.trim().to_owned()).collect()
}
