//! The CLI's profile for the operator of a new cluster.

use cli_client::profiles::{self, NO_PROFILE, ProfileStore};
use cli_io::error::CliError;
use ids::properties::render_property;

use super::args::InitArgs;
use super::dir::ClusterDir;
use super::settings;
use super::topology::Topology;
use crate::certificates::properties::{KEYSTORE, KEYSTORE_LOCATION_KEY};
use crate::certificates::subject::Subject;

/// A profile that is new, or already belongs to this cluster.
pub struct OperatorProfile {
    pub name: String,
    store: ProfileStore,
    /// The contents for this cluster.
    text: String,
    /// The contents in the store, if the profile exists.
    stored: Option<String>,
}

impl OperatorProfile {
    /// Chooses the profile for the operator's key. Fails if a profile with another key has its name.
    pub fn choose(
        args: &InitArgs,
        dir: &ClusterDir,
        topology: &Topology,
        operator: &Subject,
    ) -> Result<Self, CliError> {
        let name = match &args.name {
            Some(name) => name.clone(),
            None => profiles::parse_name(&dir.path.file_name().unwrap_or_default().to_string_lossy())
                .map_err(|problem| name_error(&problem))?,
        };
        if name == NO_PROFILE {
            return Err(name_error(&format!("{NO_PROFILE} stands for no profile")));
        }
        let tls_dir = dir.certificates().join(operator.name());
        let store = ProfileStore::locate()?;
        let mut stored = None;
        if store.names()?.contains(&name) {
            let own_key = render_property(
                KEYSTORE_LOCATION_KEY,
                &tls_dir.join(KEYSTORE).display().to_string(),
            );
            let text =
                host::read_config_file(&store.path(&name)).map_err(|error| CliError::io(&name, &error))?;
            if text.lines().all(|line| line != own_key) {
                return Err(taken_error(&name));
            }
            stored = Some(text);
        }
        Ok(Self {
            name,
            store,
            text: settings::client_file(topology, "The operator, who may do everything.", &tls_dir),
            stored,
        })
    }

    /// Fails if the profile is that of an earlier cluster in the same directory. One that a failed run has left is fine.
    pub fn check_fits_new_cluster(&self) -> Result<(), CliError> {
        if self.stored.as_ref().is_some_and(|stored| *stored != self.text) {
            return Err(taken_error(&self.name));
        }
        Ok(())
    }

    /// Stores the profile if it is new.
    pub fn save(&self) -> Result<(), CliError> {
        if self.stored.is_some() {
            return Ok(());
        }
        self.store.save(&self.name, &self.text)
    }
}

fn taken_error(name: &str) -> CliError {
    CliError::usage(format!(
        "profile {name} exists for another cluster or directory; choose another name with --name, or run `millrace profile \
         delete {name}`"
    ))
}

fn name_error(problem: &str) -> CliError {
    CliError::usage(format!("{problem}; choose another name with --name"))
}
