//! `millrace acl create`.

use std::collections::BTreeSet;

use clap::Args;
use cli_client::connection_config::ConnectionConfig;
use cli_client::options::BootstrapArgs;
use cli_client::{Cluster, acls, permissions};
use cli_io::error::CliError;
use metadata::security::{Acl, AclFilter, Operation, PatternFilter};
use serde_json::json;

use super::args::{AclArgs, exact_filter};
use super::pattern::ResourcePattern;
use super::{authorizer_config, format};
use crate::report::ChangeReport;

/// Options of `acl create`.
#[derive(Debug, Args)]
pub struct AddArgs {
    #[command(flatten)]
    pub at: BootstrapArgs,
    #[command(flatten)]
    pub rules: AclArgs,
    /// Show the ACLs without creating them.
    #[arg(long)]
    pub dry_run: bool,
}

/// Creates ACLs. Passes each warning to `warn`.
///
/// # Errors
/// Fails if the change cannot be attempted. The errors of single items are in the report.
pub async fn add(
    conn_config: &ConnectionConfig,
    args: &AddArgs,
    warn: &mut dyn FnMut(&str),
) -> Result<ChangeReport, CliError> {
    let errors = args.rules.validation_errors();
    if !errors.is_empty() {
        return Err(CliError::Usage(errors));
    }
    let added = Vec::from_iter(args.rules.to_acls()?);
    let cluster = &mut Cluster::connect(conn_config).await?;
    let restricted = newly_restricted(cluster, &added).await;
    let results = if args.dry_run {
        permissions::check_cluster(cluster.any(), Operation::Alter).await?;
        // This fails if the cluster has no authorizer.
        acls::describe(
            cluster.any(),
            &added.first().map(exact_filter).unwrap_or_default(),
        )
        .await?;
        added.iter().map(|_| Ok(())).collect()
    } else {
        acls::create(cluster.any(), &added).await?
    };
    let mut rejected = BTreeSet::new();
    let mut done = Vec::new();
    for (acl, result) in added.iter().zip(results) {
        match result {
            Ok(()) => done.push(acl),
            Err(error) => {
                rejected.insert(error.to_string());
            }
        }
    }
    for pattern in restricted
        .iter()
        .filter(|pattern| done.iter().any(|acl| ResourcePattern::from_acl(acl) == **pattern))
    {
        warn(&if args.dry_run {
            format!(
                "{pattern} has no ACL and is open to all principals; afterwards only principals that an ACL allows can use it"
            )
        } else {
            format!(
                "{pattern} had no ACL and was open to all principals; now only principals that an ACL allows can use it"
            )
        });
    }
    let verb = if args.dry_run { "would be added" } else { "added" };
    let summaries = format::summaries(done.iter().copied());
    let lines = summaries.iter().map(|line| format!("{verb}: {line}"));
    Ok(ChangeReport::new(lines.collect(), json!(format::views(done))).with_failures(rejected))
}

/// Returns the resources that are open to all principals until they get their first ACL. Best effort: a failed lookup
/// does not fail the command.
async fn newly_restricted(cluster: &mut Cluster, added: &[Acl]) -> BTreeSet<ResourcePattern> {
    let mut patterns: BTreeSet<ResourcePattern> = added.iter().map(ResourcePattern::from_acl).collect();
    if !authorizer_config::fetch(cluster)
        .await
        .authorizer
        .allow_if_no_acl_found
    {
        return BTreeSet::new();
    }
    for pattern in patterns.clone() {
        let filter = AclFilter {
            resource_type: Some(pattern.resource_type),
            pattern: PatternFilter::Match,
            name: Some(pattern.name.clone()),
            ..AclFilter::default()
        };
        let before = acls::describe(cluster.any(), &filter).await;
        if !before.is_ok_and(|found| found.acls.is_empty() && found.unrecognized == 0) {
            patterns.remove(&pattern);
        }
    }
    patterns
}
