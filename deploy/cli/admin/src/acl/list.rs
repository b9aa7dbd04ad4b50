//! `millrace acl list`.

use std::collections::BTreeSet;

use clap::Args;
use cli_client::{Cluster, acls};
use cli_io::error::CliError;
use cli_io::terminal::table::pluralize;
use cli_io::terminal::{Style, eprint, print, print_json, print_lines};
use metadata::principal::Principal;
use metadata::security::{Acl, AclFilter, PatternFilter};

use super::args::parse_principal;
use super::format;
use super::pattern::ResourceArgs;

/// Filters of `acl list`.
#[derive(Debug, Args)]
pub struct ListFilter {
    /// List only ACLs for this principal; ACLs for all users have the principal User:*.
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_principal)]
    pub principal: Option<Principal>,
    /// List only ACLs that match these resources, including by prefix.
    #[command(flatten)]
    pub on: ResourceArgs,
}

/// Lists the matching ACLs.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub async fn run(cluster: &mut Cluster, list_filter: &ListFilter, style: Style) -> Result<(), CliError> {
    let mut found: BTreeSet<Acl> = BTreeSet::new();
    let mut unrecognized = 0;
    for filter in filters(list_filter) {
        let part = acls::describe(cluster.any(), &filter).await?;
        found.extend(part.acls);
        unrecognized += part.unrecognized;
    }
    if unrecognized > 0 {
        eprint(&format!(
            "{} not shown: this version of the command does not recognize their fields",
            pluralize(unrecognized, "rule")
        ));
    }
    match style {
        Style::Json => print_json(&format::views(&found)),
        Style::Text if found.is_empty() => print("no ACLs"),
        Style::Text => print_lines(format::table_lines(&found)),
    }
    Ok(())
}

fn filters(list_filter: &ListFilter) -> Vec<AclFilter> {
    let all = AclFilter {
        principal: list_filter.principal.as_ref().map(ToString::to_string),
        ..AclFilter::default()
    };
    let patterns = list_filter.on.patterns();
    if patterns.is_empty() {
        return vec![all];
    }
    let by_resource = patterns.into_iter().map(|pattern| AclFilter {
        resource_type: Some(pattern.resource_type),
        pattern: if pattern.is_single() {
            PatternFilter::Match
        } else {
            PatternFilter::Only(pattern.pattern_type)
        },
        name: Some(pattern.name),
        ..all.clone()
    });
    by_resource.collect()
}
