//! Script commands for feature levels.

use controller_core::command::{Command, FeatureUpdate, UpdateFeatures, UpgradeType};
use ids::ControllerId;
use metadata::feature::{self, SupportedFeatures};
use metadata::record::{LevelRange, Record};

use super::{Line, ScriptRunner};

impl ScriptRunner {
    /// Runs `finalise upgrade|downgrade|unsafe|odd NAME=LEVEL…`, optionally with `dry-run`, `older-controller`,
    /// `silent-controller` or `stopped-controller`, whose levels are known. Errors are printed in full, because operators read them.
    pub(super) fn update_features(&mut self, line: &Line<'_>) -> Option<String> {
        let kind = match line.words[0] {
            "upgrade" => Some(UpgradeType::Upgrade),
            "downgrade" => Some(UpgradeType::SafeDowngrade),
            "unsafe" => Some(UpgradeType::UnsafeDowngrade),
            _ => None,
        };
        let updates = line.pairs.iter().map(|(name, level)| FeatureUpdate {
            name: (*name).to_owned(),
            level: level.parse().unwrap(),
            kind,
        });
        let other = if line.has_word("older-controller") {
            Some(feature::first_release_features())
        } else if line.has_word("silent-controller") {
            None
        } else {
            Some(feature::supported_features())
        };
        let is_unresponsive = line.has_word("silent-controller") || line.has_word("stopped-controller");
        let result = self.fixture.call(Command::UpdateFeatures(UpdateFeatures {
            unresponsive: is_unresponsive.then_some(ControllerId(102)).into_iter().collect(),
            updates: updates.collect(),
            validate_only: line.has_word("dry-run"),
            controllers: [
                (ControllerId(101), Some(feature::supported_features())),
                (ControllerId(102), other),
            ]
            .into(),
        }));
        self.fixture.replies.clear();
        Some(result.map_or_else(|refusal| format!("refused: {refusal}"), |_| "done".to_owned()))
    }
}

/// Returns the features of a release that supports `metadata.version` up to `highest`, and no feature added after the
/// first release.
pub fn older_release(highest: i16) -> SupportedFeatures {
    let mut ranges = feature::first_release_features();
    for (_, range) in ranges
        .iter_mut()
        .filter(|(name, _)| name == feature::METADATA_VERSION)
    {
        *range = LevelRange {
            max: highest,
            ..*range
        };
    }
    ranges
}

/// Formats a feature or cordon record; returns `None` for other records.
pub fn record(record: &Record) -> Option<String> {
    match record {
        Record::FeatureLevelSet { name, level } => Some(format!("FeatureLevelSet {name}={level}")),
        Record::DirectoriesCordoned { broker, directories } => {
            let names: Vec<String> = directories.iter().map(super::directory).collect();
            Some(format!("DirectoriesCordoned {broker} ({})", names.join(",")))
        }
        _ => None,
    }
}
