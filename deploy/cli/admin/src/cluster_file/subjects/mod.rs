//! The subjects of a cluster file. Each declares its latest schema, and the registry decides whether that is a change.

mod declared;
mod export;
mod order;
mod prune;
mod state;
mod step;
mod syntax;

use std::collections::BTreeMap;
use std::path::Path;

use cli_client::client::Client;
use cli_client::schemas::{Registry, SchemaChange};
use cli_io::error::CliError;

pub use self::export::export;
use self::prune::Pruning;
use self::state::RegistryState;
pub use self::syntax::{read_subject, write_subject};
use super::model::SubjectSpec;

/// The changes to subjects.
#[derive(Debug, Default)]
pub struct SubjectPlan {
    changes: Vec<SchemaChange>,
    /// What the changes do.
    pub lines: Vec<String>,
    /// The lines of the changes that only `--prune` makes, if it is not given.
    pub kept: Vec<String>,
    /// Why `--prune` leaves a subject that the file does not list.
    pub effects: Vec<String>,
}

impl SubjectPlan {
    /// Tries the file's subjects in a dry run. Schema files are relative to `file`.
    ///
    /// # Errors
    /// A schema cannot be read, or the registry would reject a change.
    pub async fn new(
        client: &mut Client,
        wanted: &BTreeMap<String, SubjectSpec>,
        file: &Path,
        prunes: bool,
    ) -> Result<Self, CliError> {
        let mut registry = Registry(client);
        if wanted.is_empty() && !registry.is_enabled().await? {
            return Ok(Self::default());
        }
        let state = RegistryState::read(&mut registry, wanted.keys().cloned()).await?;
        let mut steps = declared::steps(&mut registry, &state, wanted, file).await?;
        let pruning = Pruning::new(&state, wanted);
        let mut plan = Self::default();
        if prunes {
            steps.extend(pruning.steps);
            plan.effects = pruning.exceptions;
        } else {
            plan.kept = pruning.steps.into_iter().filter_map(|step| step.line).collect();
        }
        let outcomes = step::dry_run(&mut registry, &steps).await?;
        declared::check_latest(&state, &steps, &outcomes)?;
        for (step, outcome) in steps.into_iter().zip(outcomes) {
            if outcome.is_change {
                plan.lines.extend(step.describe(&outcome));
                plan.changes.push(step.change);
            }
        }
        Ok(plan)
    }

    /// Makes all changes, or none.
    ///
    /// # Errors
    /// The registry rejects one.
    pub async fn execute(&self, client: &mut Client) -> Result<(), CliError> {
        if !self.changes.is_empty() {
            Registry(client).change(&self.changes, false).await?;
        }
        Ok(())
    }
}
