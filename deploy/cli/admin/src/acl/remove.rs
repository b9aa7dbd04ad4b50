//! `millrace acl remove`: removes only the named ACLs, and prints what it removed.

use std::collections::BTreeSet;

use cli_client::{Cluster, acls};
use cli_io::error::CliError;
use cli_io::terminal::{Style, print, print_json};
use metadata::security::{Acl, AclFilter};

use super::args::{AclArgs, exact_filter};
use super::format;

/// A validated request to remove ACLs.
#[derive(Debug)]
pub struct AclRemoval {
    filters: Vec<AclFilter>,
    /// ACLs that must exist for the command to succeed.
    expected: BTreeSet<Acl>,
}

impl AclRemoval {
    /// Selects exactly the named ACLs or, with `all`, every ACL with at least these attributes.
    ///
    /// # Errors
    /// Returns a usage error (exit code 2) if arguments are missing.
    pub fn from_args(acl_args: &AclArgs, all: bool, if_exists: bool) -> Result<Self, CliError> {
        if all {
            let filters = acl_args.to_filters()?;
            let expected = BTreeSet::new();
            return Ok(Self { filters, expected });
        }
        let named = acl_args.to_acls()?;
        Ok(Self {
            filters: named.iter().map(exact_filter).collect(),
            expected: if if_exists { BTreeSet::new() } else { named },
        })
    }

    /// Removes the ACLs.
    ///
    /// # Errors
    /// Fails if the cluster rejects the request or an expected ACL does not exist.
    pub async fn execute(&self, cluster: &mut Cluster, style: Style) -> Result<(), CliError> {
        let mut removed = BTreeSet::new();
        let mut rejected = BTreeSet::new();
        for result in acls::delete(cluster.any(), &self.filters).await? {
            match result {
                Ok(acls) => removed.extend(acls),
                Err(error) => drop(rejected.insert(error.to_string())),
            }
        }
        print_acls("removed", &removed, style);
        if rejected.is_empty() {
            return self.check_all_found(&removed);
        }
        Err(CliError::Failed(
            rejected.into_iter().collect::<Vec<_>>().join("\n"),
        ))
    }

    /// Prints the ACLs that would be removed.
    ///
    /// # Errors
    /// Same as [`Self::execute`].
    pub async fn dry_run(&self, cluster: &mut Cluster, style: Style) -> Result<(), CliError> {
        let mut found = BTreeSet::new();
        for filter in &self.filters {
            found.extend(acls::describe(cluster.any(), filter).await?.acls);
        }
        print_acls("would be removed", &found, style);
        self.check_all_found(&found)
    }

    fn check_all_found(&self, found: &BTreeSet<Acl>) -> Result<(), CliError> {
        let missing: Vec<&Acl> = self.expected.difference(found).collect();
        if missing.is_empty() {
            return Ok(());
        }
        let lines = format::summaries(missing);
        let lines = lines.iter().map(|line| format!("ACL not found: {line}"));
        let mut lines: Vec<String> = lines.collect();
        lines.push("run `millrace acl list` to list the existing ACLs".to_owned());
        Err(CliError::Failed(lines.join("\n")))
    }
}

fn print_acls(what: &str, acls: &BTreeSet<Acl>, style: Style) {
    match style {
        Style::Json => print_json(&format::views(acls)),
        Style::Text if acls.is_empty() => print(&format!("{what}: no ACLs")),
        Style::Text => {
            let lines = format::summaries(acls);
            lines.iter().for_each(|line| print(&format!("{what}: {line}")));
        }
    }
}
