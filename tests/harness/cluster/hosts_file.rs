//! Host names that only the nodes can resolve, through a private hosts file in a mount namespace. Names can be added,
//! removed and moved while the nodes run. Nothing outside the namespace changes.

use std::collections::BTreeMap;
use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;

use anyhow::Result;

use super::NodeId;

/// Returns the host name of `id` in a cluster that uses host names.
pub fn hostname(id: NodeId) -> String {
    format!("node-{id}.millrace.test")
}

/// The hosts file of one cluster.
pub struct HostsFile {
    file: PathBuf,
    entries: Mutex<BTreeMap<String, String>>,
}

impl HostsFile {
    /// Creates a hosts file in `dir` that contains only localhost.
    pub fn create_in(dir: &Path) -> Result<HostsFile> {
        let hosts = HostsFile {
            file: dir.join("hosts"),
            entries: Mutex::default(),
        };
        hosts.change(|_| ())?;
        Ok(hosts)
    }

    /// The hosts file.
    pub fn file(&self) -> &Path {
        &self.file
    }

    /// Maps `name` to `address`.
    pub fn resolve(&self, name: &str, address: &str) -> Result<()> {
        self.change(|entries| drop(entries.insert(name.to_owned(), address.to_owned())))
    }

    /// Removes `name`.
    pub fn remove(&self, name: &str) -> Result<()> {
        self.change(|entries| drop(entries.remove(name)))
    }

    fn change(&self, change: impl FnOnce(&mut BTreeMap<String, String>)) -> Result<()> {
        let mut entries = self.entries.lock().expect("no holder of this lock panics");
        change(&mut entries);
        let mut text = "127.0.0.1 localhost\n".to_owned();
        for (name, address) in entries.iter() {
            writeln!(text, "{address} {name}")?;
        }
        // Write in place, because the bind mount follows the inode and not the path.
        Ok(fs::write(&self.file, text)?)
    }
}

/// Wraps `command` to run in a namespace with `hosts` as its hosts file. The process keeps its ID.
pub fn with_hosts_file(hosts: &Path, command: &Command) -> Command {
    let mut wrapped = Command::new("unshare");
    if !rustix::process::geteuid().is_root() {
        wrapped.arg("--map-root-user");
    }
    wrapped.args([
        "--mount",
        "sh",
        "-c",
        "mount --bind \"$0\" /etc/hosts && exec \"$@\"",
    ]);
    wrapped
        .arg(hosts)
        .arg(command.get_program())
        .args(command.get_args());
    wrapped
}
