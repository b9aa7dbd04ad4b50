//! Levels are finalised, as `kafka-features` asks for it (R4.80–R4.86).

use std::collections::BTreeMap;

use metadata::access::Operation;
use metadata::feature::{self, KRAFT_VERSION, METADATA_VERSION, format_level};
use metadata::finalising::{self, DowngradeLoss};
use metadata::image::Image;
use metadata::record::Record;

use crate::command::{FeatureUpdate, Reply, UpdateFeatures, UpgradeType};
use crate::decision::{Decision, View};
use crate::mutants::{self, Mutant};
use crate::refusal::Refusal;

/// So many nodes are named in a refusal.
const NAMED_MAX: usize = 10;

/// Finalises levels.
///
/// # Errors
/// When whoever asks may not alter the cluster, or one of them cannot be.
pub fn update(view: &View<'_>, command: &UpdateFeatures) -> Result<Decision, Refusal> {
    view.expect_on_cluster(Operation::Alter)?;
    let by_name: BTreeMap<&str, &FeatureUpdate> =
        command.updates.iter().map(|it| (it.name.as_str(), it)).collect();
    let is_release = by_name.contains_key(METADATA_VERSION);
    let mut records = Vec::new();
    for (name, wish) in by_name {
        let judged = match feature::supported_range(name) {
            Some(_) => served(view, command, wish),
            None => unserved(wish, is_release).map(|()| Vec::new()),
        };
        records.extend(judged.map_err(|why| {
            let (name, level) = (name.escape_debug(), format_level(name, wish.level));
            Refusal::InvalidUpdateVersion(format!(
                "no level was changed, for {name} cannot go to {level}: {why}"
            ))
        })?);
    }
    if command.validate_only {
        records.clear();
    }
    Ok(Decision {
        records,
        ..Decision::of(Reply::Done)
    })
}

fn served(view: &View<'_>, command: &UpdateFeatures, wish: &FeatureUpdate) -> Result<Vec<Record>, String> {
    let (image, name, level) = (view.image, wish.name.as_str(), wish.level);
    feature::parse_level(name, &level.to_string())?;
    let blockers = finalising::blockers(image, &command.controllers, name, level);
    if !blockers.is_empty() && !mutants::is_selected(Mutant::FinalisedPastOldBroker) {
        let named = blockers.iter().take(NAMED_MAX).map(ToString::to_string);
        let rest = (NAMED_MAX < blockers.len()).then(|| format!("and {} more", blockers.len() - NAMED_MAX));
        return Err(named.chain(rest).collect::<Vec<_>>().join("; "));
    }
    let kind = direction(wish, image.feature_level(name))?;
    let mut records = way_down(image, name, level, kind)?;
    records.extend(finalising::feature_update_records(
        image,
        name,
        level,
        view.settings.min_in_sync_replicas(),
    ));
    Ok(records)
}

/// `kafka-features --release-version` names every feature of Kafka beside `metadata.version`, and must not fail for those that
/// stay off here. Whoever asks for one of them by itself is told. Voters change without `kraft.version` (R4.84).
fn unserved(wish: &FeatureUpdate, is_release: bool) -> Result<(), String> {
    let Some(levels) = feature::unsupported_range(&wish.name) else {
        return feature::parse_level(&wish.name, "").map(drop);
    };
    if !levels.contains(wish.level) {
        return Err(format!("its levels are 0 to {}", levels.max));
    }
    direction(wish, if is_release { wish.level } else { 0 })?;
    match wish.level == 0 || is_release || wish.name == KRAFT_VERSION {
        true => Ok(()),
        false => Err("what it turns on is not served".to_owned()),
    }
}

/// The same level is reached with any type (R4.81).
fn direction(wish: &FeatureUpdate, now: i16) -> Result<UpgradeType, String> {
    let now_shown = format_level(&wish.name, now);
    match wish.kind.ok_or("there is no such type of upgrade")? {
        UpgradeType::Upgrade if wish.level < now => Err(format!("it is at {now_shown}; ask for a downgrade")),
        UpgradeType::SafeDowngrade | UpgradeType::UnsafeDowngrade if now < wish.level => {
            Err(format!("it is at {now_shown}; ask for an upgrade"))
        }
        kind => Ok(kind),
    }
}

/// What is given up on the way to a lower level (R4.82, R4.83).
fn way_down(image: &Image, name: &str, level: i16, kind: UpgradeType) -> Result<Vec<Record>, String> {
    let losses = finalising::downgrade_losses(image, name, level);
    let listed = losses
        .iter()
        .map(DowngradeLoss::to_string)
        .collect::<Vec<_>>()
        .join(", ");
    let changed = feature::format_changes(level, image.feature_level(name)).last();
    if let Some(changed) = changed.filter(|_| name == METADATA_VERSION) {
        let lost = if listed.is_empty() {
            listed
        } else {
            format!("; lost would be: {listed}")
        };
        return Err(format!(
            "the format of metadata changed with {}, and no downgrade crosses that{lost}",
            format_level(name, changed)
        ));
    }
    let given_up: Option<Vec<Vec<Record>>> = losses.iter().map(|loss| loss.removal_records(image)).collect();
    match given_up {
        Some(records) if losses.is_empty() || kind == UpgradeType::UnsafeDowngrade => Ok(records.concat()),
        Some(_) => Err(format!(
            "lost would be: {listed}. Remove them first, or give them up with an unsafe downgrade"
        )),
        None => Err(format!(
            "lost would be: {listed}. Not even an unsafe downgrade can give up all of that"
        )),
    }
}
