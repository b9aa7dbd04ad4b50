//! Finalises feature levels, as requested by `kafka-features` (R4.80–R4.86).

use std::collections::BTreeMap;

use metadata::feature::{self, KRAFT_VERSION, METADATA_VERSION, format_level};
use metadata::feature_update::{self, DowngradeLoss};
use metadata::image::Image;
use metadata::record::Record;
use metadata::security::Operation;

use crate::command::{FeatureUpdate, Reply, UpdateFeatures, UpgradeType};
use crate::decision::{Decision, DecisionContext};
use crate::mutants::{self, Mutant};
use crate::refusal::Refusal;

/// The maximum number of nodes listed in an error.
const LISTED_NODES_MAX: usize = 10;

/// Finalises feature levels.
///
/// # Errors
/// The requester is not authorized to alter the cluster, or one of the updates is invalid.
pub fn update(context: &DecisionContext<'_>, command: &UpdateFeatures) -> Result<Decision, Refusal> {
    context.authorize_cluster(Operation::Alter)?;
    let by_name: BTreeMap<&str, &FeatureUpdate> = command
        .updates
        .iter()
        .map(|update| (update.name.as_str(), update))
        .collect();
    let is_release = by_name.contains_key(METADATA_VERSION);
    let mut records = Vec::new();
    for (name, update) in by_name {
        let validated = match name {
            KRAFT_VERSION => check_kraft_version(update, is_release).map(|()| Vec::new()),
            _ => update_supported(context, command, update),
        };
        records.extend(validated.map_err(|reason| {
            let level = format_level(name, update.level);
            let name = name.escape_debug();
            Refusal::InvalidUpdateVersion(format!(
                "no level was changed, because {name} cannot be set to {level}: {reason}"
            ))
        })?);
    }
    if command.validate_only {
        records.clear();
    }
    Ok(Decision::with_records(records, Reply::Done))
}

fn update_supported(
    context: &DecisionContext<'_>,
    command: &UpdateFeatures,
    update: &FeatureUpdate,
) -> Result<Vec<Record>, String> {
    let image = context.image;
    let name = update.name.as_str();
    let level = update.level;
    feature::parse_level(name, &level.to_string())?;
    let blockers = feature_update::blockers(image, &command.controllers, name, level);
    if !blockers.is_empty() && !mutants::is_selected(Mutant::FinalisedPastOldBroker) {
        let named = blockers.iter().take(LISTED_NODES_MAX).map(ToString::to_string);
        let rest = (blockers.len() > LISTED_NODES_MAX)
            .then(|| format!("and {} more", blockers.len() - LISTED_NODES_MAX));
        return Err(named.chain(rest).collect::<Vec<_>>().join("; "));
    }
    let kind = validate_upgrade_type(update, image.feature_level(name))?;
    let mut records = downgrade_records(image, name, level, kind)?;
    if level < image.feature_level(name) {
        check_all_controllers_respond(command)?;
    }
    records.extend(feature_update::feature_update_records(
        image,
        name,
        level,
        context.settings.node.min_isr(),
    ));
    Ok(records)
}

/// A controller replaces its log with a snapshot when it replays a downgrade. One that is down would keep records that an
/// older release cannot replay.
fn check_all_controllers_respond(command: &UpdateFeatures) -> Result<(), String> {
    match command.unresponsive.first() {
        None => Ok(()),
        Some(id) => Err(format!(
            "controller {id} does not respond, and an older release could not replay its log: start it with its \
             current release, or run `millrace controller remove {id}`"
        )),
    }
}

/// Validates an update of `kraft.version`, which `kafka-features --release-version` lists too. It changes nothing, because
/// what it enables, voter changes, is always available (R4.84).
fn check_kraft_version(update: &FeatureUpdate, is_release: bool) -> Result<(), String> {
    if !(0..=1).contains(&update.level) {
        return Err("its valid levels are 0 to 1".to_owned());
    }
    validate_upgrade_type(update, if is_release { update.level } else { 0 }).map(drop)
}

/// Checks that the upgrade type matches the direction. Any type is valid for the current level (R4.81).
fn validate_upgrade_type(update: &FeatureUpdate, current: i16) -> Result<UpgradeType, String> {
    let current_name = format_level(&update.name, current);
    match update.kind.ok_or("unknown upgrade type")? {
        UpgradeType::Upgrade if update.level < current => Err(format!(
            "the current level is {current_name}; request a downgrade instead"
        )),
        UpgradeType::SafeDowngrade | UpgradeType::UnsafeDowngrade if current < update.level => Err(format!(
            "the current level is {current_name}; request an upgrade instead"
        )),
        kind => Ok(kind),
    }
}

/// Returns the records that discard what the lower level cannot represent (R4.82, R4.83).
fn downgrade_records(
    image: &Image,
    name: &str,
    level: i16,
    kind: UpgradeType,
) -> Result<Vec<Record>, String> {
    let losses = feature_update::downgrade_losses(image, name, level);
    let listed = losses
        .iter()
        .map(DowngradeLoss::to_string)
        .collect::<Vec<_>>()
        .join(", ");
    let changed = feature::format_changes(level, image.feature_level(name)).last();
    if let Some(changed) = changed
        && name == METADATA_VERSION
    {
        let lost = if listed.is_empty() {
            listed
        } else {
            format!("; the downgrade would delete {listed}")
        };
        return Err(format!(
            "the metadata format changed in {}, and a downgrade below that level is not possible{lost}",
            format_level(name, changed)
        ));
    }
    let discarded: Option<Vec<Vec<Record>>> = losses.iter().map(|loss| loss.removal_records(image)).collect();
    match discarded {
        Some(records) if losses.is_empty() || kind == UpgradeType::UnsafeDowngrade => Ok(records.concat()),
        Some(_) => Err(format!(
            "the downgrade would delete {listed}; remove them first, or use an unsafe downgrade"
        )),
        None => Err(format!(
            "the downgrade would lose {listed}; even an unsafe downgrade cannot delete all of these"
        )),
    }
}
