//! `millrace acl add`.

use std::collections::BTreeSet;

use metadata::access::{Acl, AclFilter, PatternFilter};

use super::pattern::Pattern;
use super::words::Rules;
use super::{policy, show};
use crate::cluster::{Cluster, acls};
use crate::outcome::Failure;
use crate::terminal::{Style, say, say_json, tell};

/// The rules that are to be added.
///
/// # Errors
/// With exit code 2, also for rules that could never hold.
pub fn judged(rules: &Rules) -> Result<Vec<Acl>, Failure> {
    let mistakes = rules.mistakes();
    if !mistakes.is_empty() {
        return Err(Failure::Usage(mistakes));
    }
    Ok(rules.exactly()?.into_iter().collect())
}

/// Adds them, and shows them.
///
/// # Errors
/// When the cluster refuses or cannot be asked.
pub async fn run(cluster: &mut Cluster, added: Vec<Acl>, style: Style) -> Result<(), Failure> {
    let closed = closed_by(cluster, &added).await;
    let results = acls::create(cluster.any(), &added).await?;
    let mut refused = BTreeSet::new();
    let mut done = Vec::new();
    for (acl, result) in added.iter().zip(results) {
        match result {
            Ok(()) => done.push(acl),
            Err(failure) => drop(refused.insert(failure.to_string())),
        }
    }
    match style {
        Style::Json => say_json(&show::views(done.iter().copied())),
        Style::Text => {
            let lines = show::sentences(done.iter().copied());
            lines.iter().for_each(|line| say(&format!("added: {line}")));
        }
    }
    for pattern in closed
        .iter()
        .filter(|pattern| done.iter().any(|acl| Pattern::of(acl) == **pattern))
    {
        tell(&format!(
            "{pattern} was open to everybody while no rule named it; from now on only those whom a rule allows may use it"
        ));
    }
    match refused.is_empty() {
        true => Ok(()),
        false => Err(Failure::Refused(
            refused.into_iter().collect::<Vec<_>>().join("\n"),
        )),
    }
}

/// Resources that lose everybody else with the first rule about them. That it cannot be seen is no reason to fail.
async fn closed_by(cluster: &mut Cluster, added: &[Acl]) -> BTreeSet<Pattern> {
    let mut named: BTreeSet<Pattern> = added.iter().map(Pattern::of).collect();
    if !policy::of(cluster).await.authorizer.allow_if_no_acl_found {
        return BTreeSet::new();
    }
    for pattern in named.clone() {
        let filter = AclFilter {
            resource_type: Some(pattern.resource_type),
            pattern: PatternFilter::Match,
            name: Some(pattern.name.clone()),
            ..AclFilter::default()
        };
        let before = acls::matching(cluster.any(), &filter).await;
        if !before.is_ok_and(|found| found.acls.is_empty() && found.strange == 0) {
            named.remove(&pattern);
        }
    }
    named
}
