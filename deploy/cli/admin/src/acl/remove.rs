//! `millrace acl delete`: removes only the named ACLs, and prints what it removed.

use std::collections::BTreeSet;

use clap::Args;
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::options::BootstrapArgs;
use cli_client::{acls, permissions};
use cli_io::error::CliError;
use metadata::security::Operation;
use serde_json::json;

use super::args::{AclArgs, exact_filter};
use super::format;
use crate::report::ChangeReport;

/// Options of `acl delete`.
#[derive(Debug, Args)]
pub struct RemoveArgs {
    #[command(flatten)]
    pub at: BootstrapArgs,
    #[command(flatten)]
    pub rules: AclArgs,
    /// Delete every ACL that matches the given principal or resource, regardless of fields that are not specified.
    #[arg(long, conflicts_with = "if_exists")]
    all: bool,
    /// Succeed even if the ACL does not exist.
    #[arg(long)]
    if_exists: bool,
    /// Show the matching ACLs without deleting them.
    #[arg(long, alias = "validate-only")]
    pub dry_run: bool,
}

/// Deletes the named ACLs or, with `--all`, every ACL with at least these attributes.
///
/// # Errors
/// Fails if the change cannot be attempted. The errors of single items are in the report.
pub async fn remove(conn_config: &ConnectionConfig, args: &RemoveArgs) -> Result<ChangeReport, CliError> {
    let (filters, named) = if args.all {
        (args.rules.to_filters()?, BTreeSet::new())
    } else {
        let named = args.rules.to_acls()?;
        (named.iter().map(exact_filter).collect(), named)
    };
    let client = &mut Client::connect(conn_config).await?;
    let mut found = BTreeSet::new();
    let mut failures = Vec::new();
    if args.dry_run {
        permissions::check_cluster(client, Operation::Alter).await?;
        for filter in &filters {
            found.extend(acls::describe(client, filter).await?.acls);
        }
    } else {
        for result in acls::delete(client, &filters).await? {
            match result {
                Ok(acls) => found.extend(acls),
                Err(error) => failures.push(error.to_string()),
            }
        }
        failures.dedup();
    }
    if failures.is_empty() && !args.if_exists && !named.is_subset(&found) {
        let missing = format::summaries(named.difference(&found));
        failures.extend(missing.iter().map(|line| format!("ACL not found: {line}")));
        failures.push("run `millrace acl list` to list the existing ACLs".to_owned());
    }
    let verb = if args.dry_run {
        "would be removed"
    } else {
        "removed"
    };
    let mut summaries = format::summaries(&found);
    if summaries.is_empty() {
        summaries.push("no ACLs".to_owned());
    }
    let lines = summaries.iter().map(|line| format!("{verb}: {line}"));
    Ok(ChangeReport::new(lines.collect(), json!(format::views(&found))).with_failures(failures))
}
