//! `millrace quota`: manages client quotas.

use clap::{Args, Subcommand};
use cli_client::client::Client;
use cli_client::options::{BootstrapArgs, parse_key_value};
use cli_client::quotas::{self, Limits, components, entity_text};
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::quantity::{Unit, parse_integer, parse_number, parse_size};
use cli_io::terminal::list::join;
use cli_io::terminal::table::table;
use cli_io::terminal::{Style, print, print_json, print_lines};
use metadata::security::{EntityName, QuotaEntity, QuotaKey, Rate, canonical_ip};
use serde_json::{Map, Value, json};

const SET_EXAMPLES: &str = "\
Examples:
  millrace quota set --user alice producer_byte_rate=10MiB consumer_byte_rate=20MiB
  millrace quota set --default-user request_percentage=50
  millrace quota set --ip 10.1.2.3 connection_creation_rate=20";

/// Quota subcommands.
#[derive(Debug, Subcommand)]
pub enum QuotaCommand {
    /// Set quotas of a user, a client ID, both together, or an IP address.
    #[command(after_help = SET_EXAMPLES)]
    Set {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// The entity.
        #[command(flatten)]
        entity: EntityArgs,
        /// producer_byte_rate, consumer_byte_rate, request_percentage, controller_mutation_rate or
        /// connection_creation_rate, with its value.
        #[arg(value_name = "KEY=VALUE", required = true, value_parser = parse_limit)]
        limits: Vec<(QuotaKey, Rate)>,
        /// Check the change without making it.
        #[arg(long)]
        dry_run: bool,
    },
    /// List all quotas.
    List {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
    },
    /// Delete quotas of an entity.
    Delete {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// The entity.
        #[command(flatten)]
        entity: EntityArgs,
        /// The quotas to delete; by default, all.
        #[arg(value_parser = parse_key)]
        keys: Vec<QuotaKey>,
        /// Check the change without making it.
        #[arg(long)]
        dry_run: bool,
    },
}

/// The entity that a quota applies to.
#[derive(Debug, Args)]
pub struct EntityArgs {
    /// A user name.
    #[arg(long, value_name = "NAME", conflicts_with = "default_user")]
    pub user: Option<String>,
    /// Each user that has no quota of its own.
    #[arg(long)]
    pub default_user: bool,
    /// A client ID.
    #[arg(long, value_name = "ID", conflicts_with = "default_client_id")]
    pub client_id: Option<String>,
    /// Each client ID that has no quota of its own.
    #[arg(long)]
    pub default_client_id: bool,
    /// An IP address.
    #[arg(long, value_name = "ADDRESS", conflicts_with = "default_ip")]
    pub ip: Option<String>,
    /// Each IP address that has no quota of its own.
    #[arg(long)]
    pub default_ip: bool,
}

impl EntityArgs {
    /// Returns the entity.
    ///
    /// # Errors
    /// Returns a message if the parts do not form one.
    pub fn entity(&self) -> Result<QuotaEntity, String> {
        if let Some(name) = self.user.as_ref().and_then(|user| user.strip_prefix("User:")) {
            return Err(format!("the user of a quota has no prefix; write {name:?}"));
        }
        self.literal_entity()
    }

    /// Like [`Self::entity`], but accepts any user name.
    ///
    /// # Errors
    /// The parts do not form an entity.
    pub fn literal_entity(&self) -> Result<QuotaEntity, String> {
        let part = |name: Option<String>, is_default: bool| match (name, is_default) {
            (Some(_), true) => {
                Err("a quota applies either to a name or to the default, not to both".to_owned())
            }
            (name, _) => Ok(name
                .map(EntityName::Named)
                .or(is_default.then_some(EntityName::Default))),
        };
        let ip = self
            .ip
            .as_ref()
            .map(|ip| canonical_ip(ip).ok_or_else(|| format!("{ip:?} is not an IP address")));
        let entity = QuotaEntity::from_parts(
            part(self.user.clone(), self.default_user)?,
            part(self.client_id.clone(), self.default_client_id)?,
            part(ip.transpose()?, self.default_ip)?,
        );
        entity.ok_or_else(|| "a quota needs a user, a client-id or both, or else an ip".to_owned())
    }
}

/// Runs a `quota` subcommand.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request.
pub fn run(command: &QuotaCommand, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(command, style))
}

async fn execute(command: &QuotaCommand, style: Style) -> Result<(), CliError> {
    let parse = |entity: &EntityArgs| entity.entity().map_err(CliError::usage);
    let (QuotaCommand::Set { at, .. } | QuotaCommand::List { at } | QuotaCommand::Delete { at, .. }) =
        command;
    let connect = async || Ok::<_, CliError>(Client::connect(&at.conn_config()?).await?);
    match command {
        QuotaCommand::List { .. } => print_all(quotas::describe(&mut connect().await?).await?.iter(), style),
        QuotaCommand::Set {
            entity,
            limits,
            dry_run,
            ..
        } => {
            let entity = parse(entity)?;
            let limits: Limits = limits.iter().copied().collect();
            let changes: Vec<_> = limits.iter().map(|(key, rate)| (*key, Some(*rate))).collect();
            quotas::alter(&mut connect().await?, &entity, &changes, *dry_run).await?;
            print_change(
                if *dry_run { "would set" } else { "set" },
                &entity,
                &limits,
                style,
            );
        }
        QuotaCommand::Delete {
            entity,
            keys,
            dry_run,
            ..
        } => {
            let entity = parse(entity)?;
            let mut client = connect().await?;
            let mut limits = quotas::describe(&mut client)
                .await?
                .remove(&entity)
                .unwrap_or_default();
            limits.retain(|key, _| keys.is_empty() || keys.contains(key));
            if limits.is_empty() {
                let entity = entity_text(&entity);
                return Err(CliError::Failed(format!(
                    "{entity} has no such quota; `millrace quota list` lists them"
                )));
            }
            let changes: Vec<_> = limits.keys().map(|key| (*key, None)).collect();
            quotas::alter(&mut client, &entity, &changes, *dry_run).await?;
            print_change(
                if *dry_run { "would delete" } else { "deleted" },
                &entity,
                &limits,
                style,
            );
        }
    }
    Ok(())
}

fn print_all<'a>(all: impl Iterator<Item = (&'a QuotaEntity, &'a Limits)>, style: Style) {
    match style {
        Style::Json => print_json(
            &all.map(|(entity, limits)| to_json(entity, limits))
                .collect::<Vec<_>>(),
        ),
        Style::Text => {
            let rows: Vec<_> = all
                .map(|(entity, limits)| vec![entity_text(entity), limits_text(limits)])
                .collect();
            print_lines(table(&["entity", "quotas"], &rows));
        }
    }
}

fn print_change(verb: &str, entity: &QuotaEntity, limits: &Limits, style: Style) {
    match style {
        Style::Json => print_json(&to_json(entity, limits)),
        Style::Text => print(&format!(
            "{verb} for {}: {}",
            entity_text(entity),
            limits_text(limits)
        )),
    }
}

fn to_json(entity: &QuotaEntity, limits: &Limits) -> Value {
    let parts: Map<_, _> = components(entity)
        .map(|(kind, name)| (kind.name().to_owned(), json!(name)))
        .collect();
    let limits: Map<_, _> = limits
        .iter()
        .map(|(key, rate)| (key.name().to_owned(), json!(rate.get())))
        .collect();
    json!({ "entity": parts, "quotas": limits })
}

/// Formats quotas as `KEY=VALUE` pairs.
pub fn limits_text(limits: &Limits) -> String {
    let pairs = limits
        .iter()
        .map(|(key, rate)| format!("{}={}", key.name(), rate.get()));
    join(pairs, " ")
}

fn parse_limit(text: &str) -> Result<(QuotaKey, Rate), String> {
    let (key, value) = parse_key_value(text)?;
    let key = parse_key(&key)?;
    Ok((key, parse_rate(key, &value)?))
}

/// Parses the name of a quota.
///
/// # Errors
/// Returns a message with the valid names.
pub fn parse_key(text: &str) -> Result<QuotaKey, String> {
    QuotaKey::from_name(&text.replace('-', "_")).ok_or_else(|| {
        format!(
            "unknown quota {text:?}; expected one of {}",
            QuotaKey::ALL.map(QuotaKey::name).join(", ")
        )
    })
}

/// Parses the value of a quota. A byte rate may have a unit.
///
/// # Errors
/// Returns a message with the accepted forms.
pub fn parse_rate(key: QuotaKey, text: &str) -> Result<Rate, String> {
    let number = match key {
        QuotaKey::ProducerByteRate | QuotaKey::ConsumerByteRate => parse_size(text)? as f64,
        QuotaKey::ConnectionCreationRate => parse_integer(text, Unit::None)? as f64,
        QuotaKey::RequestPercentage => parse_number(text.trim().trim_end_matches('%'), Unit::None)?,
        QuotaKey::ControllerMutationRate => parse_number(text, Unit::None)?,
    };
    Rate::new(number).ok_or_else(|| format!("{} must be greater than 0", key.name()))
}
