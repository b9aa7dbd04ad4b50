//! The CLI's profile for the operator of a new cluster.

use cli_client::profiles::{self, NO_PROFILE, ProfileStore};
use cli_io::error::CliError;

use super::args::InitArgs;
use super::dir::ClusterDir;
use super::node_file;
use super::settings::{self, SSL_PORT};
use super::topology::Topology;
use crate::certificates::properties::{KEYSTORE, KEYSTORE_LOCATION_KEY};
use crate::certificates::subject::Subject;

/// A profile that is new, or already belongs to this cluster.
pub struct OperatorProfile {
    pub name: String,
    store: ProfileStore,
    /// The contents for this cluster.
    text: String,
    is_stored: bool,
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
        let is_stored = store.names()?.contains(&name);
        if is_stored {
            let text =
                host::read_config_file(&store.path(&name)).map_err(|error| CliError::io(&name, &error))?;
            let own_key = tls_dir.join(KEYSTORE).display().to_string();
            if node_file::keys(&text).get(KEYSTORE_LOCATION_KEY) != Some(&own_key) {
                return Err(taken_error(&name));
            }
        }
        Ok(Self {
            name,
            store,
            text: settings::client_file(topology, "The operator, who may do everything.", &tls_dir),
            is_stored,
        })
    }

    /// Fails if the profile is that of an earlier cluster in the same directory. Returns a warning for each other profile that
    /// names one of the machines.
    pub fn check_fits_new_cluster(&self, topology: &Topology) -> Result<Vec<String>, CliError> {
        let name = &self.name;
        if self.is_stored {
            return Err(CliError::usage(format!(
                "profile {name} exists for a cluster whose directory was here, and a new directory would have another CA and cluster \
                 ID. Put the old one back. If that cluster is gone or has never run, run `millrace profile delete {name}`"
            )));
        }
        let machines = topology.broker_machines();
        let addresses = Vec::from_iter(machines.iter().map(|machine| machine.address(SSL_PORT)));
        let mut warnings = Vec::new();
        for other in self.store.names()? {
            let bootstrap = self
                .store
                .load(&other)
                .map(|profile| profile.bootstrap)
                .unwrap_or_default();
            if bootstrap
                .split(',')
                .any(|broker| addresses.iter().any(|address| address == broker))
            {
                warnings.push(format!(
                    "profile {other} names these machines too, but this is a new cluster, with another CA and cluster ID"
                ));
            }
        }
        Ok(warnings)
    }

    /// Stores the profile if it is new.
    pub fn save(&self) -> Result<(), CliError> {
        if self.is_stored {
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
