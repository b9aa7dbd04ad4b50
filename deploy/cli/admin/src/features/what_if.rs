//! `millrace features upgrade --what-if`. It needs only information that every release provides, so it works during a
//! rolling restart. It names the affected clients of those brokers that list them.

use std::collections::BTreeMap;

use cli_client::connected_clients::{self, ConnectedClient};
use cli_client::metadata_history::{HistoryDepth, MetadataHistory};
use cli_client::options::ControllerArgs;
use cli_io::error::CliError;
use cli_io::terminal::{Style, eprint, print, print_json, print_lines};
use metadata::feature::{MIN_ISR_CONFIG, RequiredLevel, format_level};
use metadata_history::what_if::UpgradePreview;
use serde_json::{Value, json};

use super::affected_clients::{self, affected, is_visible_to_clients};
use super::groups;

/// Simulates each upgrade to a level above the finalised one.
///
/// # Errors
/// Returns [`CliError::Negative`] if a node blocks an upgrade.
pub async fn run(at: &ControllerArgs, levels: &BTreeMap<&str, i16>, style: Style) -> Result<(), CliError> {
    let quorum = &at.quorum().await?;
    let image = MetadataHistory::open(quorum, HistoryDepth::Latest)
        .await?
        .replay(|_| {})
        .await?;
    if let Some((name, _)) = levels.iter().find(|(name, to)| **to < image.feature_level(name)) {
        let now = format_level(name, image.feature_level(name));
        return Err(CliError::Failed(format!(
            "{name} is already at {now}; use `millrace features downgrade --dry-run` to test a lower level"
        )));
    }
    let controllers = quorum.supported_features();
    let raised = levels
        .iter()
        .filter(|(name, to)| image.feature_level(name) < **to);
    // The first member is the active controller, if there is one.
    let controller_min_isr = quorum.members[0].1.min_insync_replicas;
    let results: Vec<UpgradePreview> = raised
        .map(|(name, to)| UpgradePreview::new(&image, &controllers, controller_min_isr, name, *to))
        .map(with_groups)
        .collect();
    let clients = if results.iter().any(is_visible_to_clients) {
        list_clients(at).await
    } else {
        Vec::new()
    };
    let is_blocked = results.iter().any(|preview| !preview.blockers.is_empty());
    match style {
        Style::Json => print_json(
            &results
                .iter()
                .map(|preview| to_json(preview, &clients))
                .collect::<Vec<_>>(),
        ),
        Style::Text => {
            print_lines(results.iter().flat_map(|preview| lines(preview, &clients)));
            print(match (results.is_empty(), is_blocked) {
                (true, _) => "All features are already finalised at the requested levels.",
                (_, true) => {
                    "Nothing was changed. The upgrade is blocked until the problems above are resolved."
                }
                (_, false) => {
                    "Nothing was changed; run the command without --what-if to finalise the upgrade."
                }
            });
        }
    }
    if is_blocked {
        Err(CliError::Negative)
    } else {
        Ok(())
    }
}

/// Returns the clients that can be listed, and warns if those are not all.
async fn list_clients(at: &ControllerArgs) -> Vec<ConnectedClient> {
    let listed = match at.bootstrap.conn_config() {
        Ok(conn_config) if at.names_brokers(&conn_config) => connected_clients::list(&conn_config).await,
        _ => Err(CliError::Failed("no broker is named; add --bootstrap".to_owned())),
    };
    let (clients, failures) = listed.unwrap_or_else(|error| (Vec::new(), vec![error.to_string()]));
    if let Some(reason) = failures.first() {
        eprint(&format!("warning: affected clients may be missing: {reason}"));
    }
    clients
}

/// The preview knows only the metadata, and groups are not part of it.
fn with_groups(mut preview: UpgradePreview) -> UpgradePreview {
    if preview.from == 0
        && let Some(feature) = groups::find_feature(&preview.feature)
    {
        preview.enables.push(feature.allows);
    }
    preview
}

fn turns_on(it: &UpgradePreview) -> Option<&'static str> {
    groups::find_feature(&it.feature).map(|feature| feature.turns_on)
}

fn to_json(it: &UpgradePreview, clients: &[ConnectedClient]) -> Value {
    let blockers: Vec<Value> = it
        .blockers
        .iter()
        .map(|blocker| json!({ "node": blocker.node, "why": blocker.reason }))
        .collect();
    json!({
        "feature": it.feature, "from": it.from, "to": it.to, "blockers": blockers, "reversible": it.downgrade_blockers.is_empty(),
        "barred_by": it.downgrade_blockers, "left_changed": it.irreversible_changes, "allows": it.enables,
        "min_insync_replicas": it.min_isr_written, "turns_on": turns_on(it), "clients": affected(it, clients),
    })
}

/// Says how to undo the upgrade. The brokers' files do not block a downgrade, unlike metadata.
fn downgrade_lines(it: &UpgradePreview) -> Vec<String> {
    let on_brokers =
        [RequiredLevel::FOR_JOURNALS, RequiredLevel::FOR_LAZY_LOGS].map(|level| level.description);
    let (files, metadata): (Vec<&str>, Vec<&str>) = it
        .enables
        .iter()
        .partition(|enabled| on_brokers.contains(enabled));
    let until = if metadata.is_empty() {
        String::new()
    } else {
        format!(", unless the cluster by then has {}", metadata.join(", "))
    };
    let mut lines = vec![format!(
        "  can be undone with `millrace features downgrade --feature {}={}`{until}",
        it.feature,
        format_level(&it.feature, it.from)
    )];
    if !files.is_empty() {
        lines.push(format!(
            "  allows {}; after a downgrade, stop each broker gracefully before it gets an older release",
            files.join(" and ")
        ));
    }
    lines
}

fn lines(it: &UpgradePreview, clients: &[ConnectedClient]) -> Vec<String> {
    let name = &it.feature;
    let mut lines = vec![format!(
        "{name}: from {} to {}",
        format_level(name, it.from),
        format_level(name, it.to)
    )];
    lines.extend(it.blockers.iter().map(|blocker| format!("  blocked: {blocker}")));
    lines.extend(turns_on(it).map(|what| format!("  turns on {what}")));
    lines.extend(affected_clients::lines(&affected(it, clients)));
    lines.extend(it.min_isr_written.map(|value| {
        format!("  sets {MIN_ISR_CONFIG}={value} for all brokers, the highest value that any node has")
    }));
    lines.extend(
        it.downgrade_blockers
            .iter()
            .map(|reason| format!("  cannot be undone: {reason}")),
    );
    lines.extend(
        it.irreversible_changes
            .iter()
            .map(|change| format!("  not reverted by a downgrade: {change}")),
    );
    if it.downgrade_blockers.is_empty() {
        lines.extend(downgrade_lines(it));
    }
    lines
}
