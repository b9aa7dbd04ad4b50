//! The requests of which a plan consists, and their dry run.

use cli_client::schemas::{Registry, SchemaChange, encode, parse_body};
use cli_io::error::CliError;
use serde::Deserialize;
use serde_json::json;

use super::state::{LEVEL, MODE, RegistryState};

/// A subject and the number that the file or the registry has for one of its versions.
pub type VersionKey = (String, i32);

/// One request of the batch.
pub struct Step {
    pub change: SchemaChange,
    /// `None` if the line of another step covers this one.
    pub line: Option<String>,
    /// The schema of the file that it registers.
    pub registers: Option<VersionKey>,
}

/// What a step would do.
pub struct Outcome {
    pub is_change: bool,
    /// The version that has the registered schema.
    pub version: Option<i32>,
}

#[derive(Deserialize)]
struct Registered {
    version: i32,
}

impl Step {
    /// Returns a step without a line.
    pub fn new(method: &'static str, target: String, body: String) -> Self {
        Self {
            change: SchemaChange { method, target, body },
            line: None,
            registers: None,
        }
    }

    /// Returns a deletion without a line.
    pub fn delete(target: String) -> Self {
        Self::new("DELETE", target, String::new())
    }

    /// Returns a step without a line that sets a subject's level.
    pub fn set_level(subject: &str, level: &str) -> Self {
        let body = json!({ "compatibility": level }).to_string();
        Self::new("PUT", config_path(subject), body)
    }

    /// Returns the steps that remove a subject's level. The registry deletes only whole configs, so the rest is set again.
    pub fn remove_level(state: &RegistryState, subject: &str) -> Vec<Self> {
        let mut others = state.settings.get(subject).cloned().unwrap_or_default();
        others.retain(|key, _| key != LEVEL && key != MODE);
        let mut steps = vec![Self::delete(config_path(subject))];
        if !others.is_empty() {
            let body = serde_json::to_string(&others).expect("all maps have strings as keys");
            steps.push(Self::new("PUT", config_path(subject), body));
        }
        steps
    }

    /// Adds the line of the plan.
    pub fn with_line(self, line: String) -> Self {
        Self {
            line: Some(line),
            ..self
        }
    }

    /// Returns the line with the version that the step adds.
    pub fn describe(&self, outcome: &Outcome) -> Option<String> {
        let line = self.line.as_ref()?;
        Some(match outcome.version {
            Some(version) => format!("{line}: version {version}"),
            None => line.clone(),
        })
    }
}

/// Returns the outcome of each step.
pub async fn dry_run(registry: &mut Registry<'_>, steps: &[Step]) -> Result<Vec<Outcome>, CliError> {
    let changes = Vec::from_iter(steps.iter().map(|step| step.change.clone()));
    let results = registry.change(&changes, true).await.map_err(|error| {
        CliError::Failed(format!(
            "{error}\nthe registry rejects this, so no change was made"
        ))
    })?;
    let mut outcomes = Vec::new();
    for (step, result) in steps.iter().zip(results) {
        let version = match step.registers {
            Some(_) => Some(parse_body::<Registered>(result.body.as_bytes())?.version),
            None => None,
        };
        outcomes.push(Outcome {
            is_change: result.changes,
            version,
        });
    }
    Ok(outcomes)
}

fn config_path(subject: &str) -> String {
    format!("/config/{}", encode(subject))
}
