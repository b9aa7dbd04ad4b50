//! The two facts that `cluster apply` cannot see on the machines, as lists of nodes in the cluster's directory.

use std::collections::BTreeSet;

use cli_io::error::CliError;

use crate::init::dir::ClusterDir;

/// A file with one node's name on each line.
pub struct NodeList {
    file: &'static str,
    header: &'static str,
}

/// Without it, a replaced machine would look like a new one, and the loss of all machines like a first installation.
pub const INSTALLED: NodeList = NodeList {
    file: "installed",
    header: "# The nodes that have had data. `millrace cluster apply` starts them empty only with --replace.",
};

/// A run must not wait for every node, because one may be out of sync for another reason, such as a full disk.
pub const CATCHING_UP: NodeList = NodeList {
    file: "catching-up",
    header: "# The nodes that `millrace cluster apply` has started, and has yet to see in sync.",
};

impl NodeList {
    /// Returns the names.
    pub fn load(&self, dir: &ClusterDir) -> Result<BTreeSet<String>, CliError> {
        let text = dir.read(&dir.path.join(self.file))?.unwrap_or_default();
        let names = text.lines().map(str::trim).filter(|line| !line.starts_with('#'));
        Ok(names.map(str::to_owned).collect())
    }

    /// Changes the list.
    pub fn update(
        &self,
        dir: &mut ClusterDir,
        change: impl FnOnce(&mut BTreeSet<String>),
    ) -> Result<(), CliError> {
        let mut names = self.load(dir)?;
        change(&mut names);
        let lines = [vec![self.header.to_owned()], Vec::from_iter(names)].concat();
        dir.update(&dir.path.join(self.file), &(lines.join("\n") + "\n"))
    }
}
