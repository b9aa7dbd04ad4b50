//! Writes the folder of each machine, and compares the configuration files that exist with the topology.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cli_io::config_files::{CONFIG_DIR, MACHINE_CLIENT_FILE};
use cli_io::error::CliError;
use config::Role;
use ids::properties::parse_properties;

use super::dir::ClusterDir;
use super::node_file::{self, Keys, keys};
use super::output::HostView;
use super::settings::{self, tls_folder};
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
}

impl HostFolders {
    /// Creates the missing files, and updates the shared settings and the copies of the stores.
    pub fn write(dir: &mut ClusterDir, topology: &Topology, operator: &Subject) -> Result<Self, CliError> {
        let mut folders = Self::default();
        let super_users = common_super_users(dir, topology, operator)?;
        for node in topology.nodes() {
            let host = node.host();
            let folder = dir.hosts().join(&host);
            let path = node_path(dir, node);
            let wanted = settings::node_file(topology, node, &super_users);
            let own = node_file::without_shared(&dir.create(&path, wanted.clone())?);
            let actual = node_file::with_shared(&own, &shared_settings(dir, node.role)?);
            dir.update(&path, &actual)?;
            folders.compare(node, &keys(&actual), &keys(&wanted));
            copy_stores(dir, node, &folder)?;
            let view = match folders.views.iter().position(|view| view.host == host) {
                Some(index) => &mut folders.views[index],
                None => {
                    create_machine_files(dir, topology, node, &folder)?;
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
            view.changed = dir.changed.keys().any(|path| path.starts_with(&folder));
        }
        Ok(folders)
    }

    fn compare(&mut self, node: Node<'_>, actual: &Keys, wanted: &Keys) {
        if let Some(key) = IDENTITY_KEYS
            .into_iter()
            .find(|key| actual.get(*key) != wanted.get(*key))
        {
            self.warnings.push(format!(
                "{key} in hosts/{}/{} does not agree with topology.properties; correct one of them before you copy the file, \
                 or delete it to have it written again",
                node.host(),
                node.file_name()
            ));
        }
    }
}

/// Adds the principals of new nodes to `super.users` in the files that exist, and takes out those of the removed ones.
pub fn update_super_users(
    dir: &mut ClusterDir,
    topology: &Topology,
    added: &[Node<'_>],
) -> Result<(), CliError> {
    let added = principals(added);
    let removed = principals(&topology.removed_nodes());
    let mut paths = Vec::from_iter(topology.nodes().into_iter().map(|node| node_path(dir, node)));
    paths.extend([Role::Broker, Role::Controller].map(|role| dir.shared_file(role)));
    for path in paths {
        let Some(text) = dir.read(&path)? else {
            continue;
        };
        let own = node_file::without_shared(&text);
        let edited = node_file::with_super_users(&own, &added, &removed);
        if edited != own {
            dir.update(&path, &edited)?;
        }
    }
    Ok(())
}

/// Returns the path of a node's configuration file.
pub fn node_path(dir: &ClusterDir, node: Node<'_>) -> PathBuf {
    dir.hosts().join(node.host()).join(node.file_name())
}

/// Returns the super users of a new file: those that all other files have. The operator may have locked out any principal.
fn common_super_users(
    dir: &ClusterDir,
    topology: &Topology,
    operator: &Subject,
) -> Result<BTreeSet<String>, CliError> {
    let mut lists = Vec::new();
    for node in topology.nodes() {
        let text = dir.read(&node_path(dir, node))?.unwrap_or_default();
        lists.push(node_file::super_users(&keys(&node_file::without_shared(&text))));
    }
    lists.retain(|list| !list.is_empty());
    let common = lists.into_iter().reduce(|common, list| &common & &list);
    Ok(common.unwrap_or_else(|| {
        let mut all = principals(&topology.nodes());
        all.insert(operator.principal().to_string());
        all
    }))
}

fn principals(nodes: &[Node<'_>]) -> BTreeSet<String> {
    nodes
        .iter()
        .map(|node| node.subject().principal().to_string())
        .collect()
}

fn shared_settings(dir: &mut ClusterDir, role: Role) -> Result<Keys, CliError> {
    let path = dir.shared_file(role);
    let text = dir.create(&path, settings::shared_file(role))?;
    parse_properties(&text).map_err(|error| CliError::invalid_file(&path, error))?;
    Ok(keys(&text))
}

fn create_machine_files(
    dir: &mut ClusterDir,
    topology: &Topology,
    node: Node<'_>,
    folder: &Path,
) -> Result<(), CliError> {
    let comment = "For millrace-backup.service and for `sudo millrace`, which connect with the key of this machine's node.";
    let tls_dir = Path::new(CONFIG_DIR).join(tls_folder(node.role));
    dir.create(
        &folder.join(MACHINE_CLIENT_FILE),
        settings::client_file(topology, comment, &tls_dir),
    )?;
    dir.create(&folder.join("environment"), settings::ENVIRONMENT.to_owned())?;
    Ok(())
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
