//! What the registry has, by the subjects' own names. A request for one subject would follow its alias.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::schema_versions::{StoredVersion, qualified_subject};
use cli_client::schemas::{Registry, encode};
use cli_io::error::CliError;
use schema_formats::json::Json;

/// The key of the level among the [`Settings`].
pub const LEVEL: &str = "compatibilityLevel";
/// The key of the mode among the [`Settings`].
pub const MODE: &str = "mode";

/// The config of a subject or a wider scope, and its mode.
pub type Settings = BTreeMap<String, Json>;

/// The subjects that the client may read.
pub struct RegistryState {
    /// The versions that are not deleted. Each subject has one at least.
    pub subjects: BTreeMap<String, BTreeMap<i32, StoredVersion>>,
    pub settings: BTreeMap<String, Settings>,
}

impl RegistryState {
    /// Reads all subjects with their settings, and the settings of further scopes.
    pub async fn read(
        registry: &mut Registry<'_>,
        scopes: impl Iterator<Item = String>,
    ) -> Result<Self, CliError> {
        let mut subjects: BTreeMap<String, BTreeMap<_, _>> = BTreeMap::new();
        for version in registry.all_versions().await? {
            if !version.deleted {
                let versions = subjects.entry(version.subject.clone()).or_default();
                versions.insert(version.version, version);
            }
        }
        let mut settings = BTreeMap::new();
        for scope in BTreeSet::from_iter(scopes.chain(subjects.keys().cloned())) {
            let mut own = Settings::new();
            for kind in ["config", "mode"] {
                let target = format!("/{kind}/{}", encode(&scope));
                own.extend(
                    registry
                        .find_readable::<Settings>(&target)
                        .await?
                        .unwrap_or_default(),
                );
            }
            settings.insert(scope, own);
        }
        Ok(Self { subjects, settings })
    }

    /// Returns the number of a subject's latest version.
    pub fn latest(&self, subject: &str) -> Option<i32> {
        self.subjects.get(subject)?.keys().next_back().copied()
    }

    /// Returns a subject's own compatibility level.
    pub fn level(&self, subject: &str) -> Option<&str> {
        self.settings.get(subject)?.get(LEVEL)?.as_str()
    }

    /// Returns the subject for which this name stands, if that is another.
    pub fn alias_target(&self, subject: &str) -> Option<String> {
        let alias = self.settings.get(subject)?.get("alias")?.as_str()?;
        let target = qualified_subject(subject, alias);
        (!alias.is_empty() && target != subject).then_some(target)
    }
}

/// Lists settings for a message. Default rules and metadata are only named, because they are long.
pub fn describe_settings(settings: &Settings) -> String {
    let describe = |(key, value): (&String, &Json)| {
        let key = if key == LEVEL { "compatibility" } else { key };
        match value {
            Json::String(text) => format!("{key}={text}"),
            Json::Object(_) | Json::Array(_) => key.to_owned(),
            _ => format!("{key}={value}"),
        }
    };
    Vec::from_iter(settings.iter().map(describe)).join(", ")
}
