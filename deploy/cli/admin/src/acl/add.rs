//! `millrace acl add`.

use std::collections::BTreeSet;

use cli_client::{Cluster, acls};
use cli_io::error::CliError;
use cli_io::terminal::{Style, eprint, print, print_json};
use metadata::security::{Acl, AclFilter, PatternFilter};

use super::args::AclArgs;
use super::pattern::ResourcePattern;
use super::{authorizer_config, format};

/// Returns the ACLs to add.
///
/// # Errors
/// Returns a usage error (exit code 2), including for ACLs that could never match.
pub fn validated_acls(acl_args: &AclArgs) -> Result<Vec<Acl>, CliError> {
    let errors = acl_args.validation_errors();
    if !errors.is_empty() {
        return Err(CliError::Usage(errors));
    }
    Ok(acl_args.to_acls()?.into_iter().collect())
}

/// Adds the ACLs and prints them.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub async fn run(cluster: &mut Cluster, added: Vec<Acl>, style: Style) -> Result<(), CliError> {
    let restricted = newly_restricted(cluster, &added).await;
    let results = acls::create(cluster.any(), &added).await?;
    let mut rejected = BTreeSet::new();
    let mut done = Vec::new();
    for (acl, result) in added.iter().zip(results) {
        match result {
            Ok(()) => done.push(acl),
            Err(error) => drop(rejected.insert(error.to_string())),
        }
    }
    match style {
        Style::Json => print_json(&format::views(done.iter().copied())),
        Style::Text => {
            let lines = format::summaries(done.iter().copied());
            lines.iter().for_each(|line| print(&format!("added: {line}")));
        }
    }
    for pattern in restricted
        .iter()
        .filter(|pattern| done.iter().any(|acl| ResourcePattern::from_acl(acl) == **pattern))
    {
        eprint(&format!(
            "{pattern} had no ACL and was open to all principals; now only principals that an ACL allows can use it"
        ));
    }
    if rejected.is_empty() {
        Ok(())
    } else {
        Err(CliError::Failed(
            rejected.into_iter().collect::<Vec<_>>().join("\n"),
        ))
    }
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
