//! The command line shared by the broker and controller binaries: a configuration file and overrides.

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Args;
use config::{NodeConfig, ReadConfig, keys};
use host::ExitReason;
use observe::log_format::{self, exit_line};

use crate::config_files::local_sources;

/// Arguments of a node.
#[derive(Debug, Clone, Args)]
pub struct NodeArgs {
    /// Configuration file, in server.properties format.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Override a setting. This takes precedence over MILLRACE_CONF_* variables, which take precedence over the file.
    #[arg(long = "set", value_name = "KEY=VALUE", value_parser = parse_key_value)]
    sets: Vec<(String, String)>,
}

fn parse_key_value(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE")?;
    Ok((key.trim().to_owned(), value.to_owned()))
}

fn apply_log_format(config: &NodeConfig) {
    if config.get(keys::LOGGING_FORMAT).as_deref() == Some("json") {
        log_format::use_json();
    }
}

impl NodeArgs {
    /// Runs a node with its configuration, and prints the reason if it exits abnormally.
    pub fn run(&self, program: &str, run: impl FnOnce(NodeConfig, ReadConfig) -> ExitReason) -> ExitCode {
        let args = self.clone();
        let read_again = Box::new(move || args.load_completed_config(str::to_owned));
        let exit = self
            .load_completed_config(str::to_owned)
            .inspect(apply_log_format)
            .map_or_else(ExitReason::StartupFailed, |config| run(config, read_again));
        let log = observe::stderr();
        if exit == ExitReason::Restart {
            log.drain();
            let error = host::restart_process();
            log.write_line(exit_line(&format!("{program}: {error}")).as_bytes());
        }
        let (code, lines) = exit.into_exit_status(program);
        lines
            .iter()
            .for_each(|line| log.write_line(exit_line(line).as_bytes()));
        log.drain();
        ExitCode::from(code)
    }

    /// Merges the file, the environment and the arguments. `complete` can add to the file's text, which is empty without
    /// `--config`.
    ///
    /// # Errors
    /// Returns one message per problem.
    pub fn load_completed_config(&self, complete: fn(&str) -> String) -> Result<NodeConfig, Vec<String>> {
        let text = match &self.config {
            Some(path) => {
                let read = host::read_config_file(path);
                read.map_err(|error| vec![format!("--config {}: {error}", path.display())])?
            }
            None => String::new(),
        };
        load_config(&complete(&text), &self.sets)
    }
}

/// Merges the text of a configuration file, the environment and the overrides.
///
/// # Errors
/// Returns one message per problem.
pub fn load_config(text: &str, sets: &[(String, String)]) -> Result<NodeConfig, Vec<String>> {
    NodeConfig::load(Some(text), sets, local_sources(&host::env_vars()))
        .map_err(|errors| errors.iter().map(ToString::to_string).collect())
}
