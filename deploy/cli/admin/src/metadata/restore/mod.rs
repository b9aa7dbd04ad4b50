//! `millrace metadata restore`: continues a cluster from older metadata, which is either a backup or what the controllers
//! already have.
//!
//! `source` loads a backup, `targets` finds the controllers for it, and `seed` sends it to them. `losses` compares the
//! metadata with what the brokers have, and `brokers` lets them rejoin. `cluster` is `millrace cluster restore`, for which
//! `store_copy` downloads the backup.

mod brokers;
pub mod cluster;
mod losses;
mod older_metadata;
mod retention;
mod seed;
mod source;
mod store_copy;
mod targets;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use cli_client::errors::check_failures;
use cli_client::options::BootstrapArgs;
use cli_io::address::Address;
use cli_io::duration::parse_duration;
use cli_io::error::CliError;
use cli_io::parse::{CommaList, flatten_lists};
use cli_io::terminal::table::{format_ids, pluralize};
use cli_io::terminal::{Style, escape_control, print, print_json};
use controller_core::command::AdoptionPolicy;
use grpc::backup::Backup;
use grpc::v1::{AcceptRequest, Inventory};
use ids::BrokerId;
use metadata::image::Image;
use metadata::schema_registry::SCHEMAS_TOPIC;
use serde_json::json;

use losses::{Losses, UnknownTopic};
use older_metadata::OlderMetadata;

/// Running brokers report within this time.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);
/// The time to wait for elections if brokers are missing, some of which may then never take place.
const PARTIAL_REJOIN_TIMEOUT: Duration = Duration::from_secs(20);

/// Options of `restore`.
#[derive(Debug, Args)]
pub struct RestoreArgs {
    /// The backup, or - for standard input. Without it, the cluster continues from the metadata that the controllers have.
    #[arg(value_name = "FILE", requires = "controllers")]
    file: Option<PathBuf>,
    #[command(flatten)]
    options: RestoreOptions,
}

/// The options that `metadata restore` and `cluster restore` share.
#[derive(Debug, Args)]
struct RestoreOptions {
    /// The controllers: comma-separated HOST:PORT. The other voters are discovered.
    #[arg(long, value_name = "HOST:PORT", env = "MILLRACE_CONTROLLERS")]
    controllers: Vec<CommaList<Address>>,
    #[command(flatten)]
    bootstrap: BootstrapArgs,
    /// Set aside the topics that only the brokers know, and keep the older topic configurations and replica assignments.
    #[arg(long)]
    no_adopt: bool,
    /// Also adopt these topics from logs that the brokers have set aside: comma-separated names.
    #[arg(long, value_name = "TOPIC", value_delimiter = ',')]
    adopt_set_aside: Vec<String>,
    /// Also wait for these brokers: comma-separated IDs. Required if the metadata does not list the brokers that have data.
    #[arg(long, value_name = "ID")]
    expect_brokers: Vec<CommaList<i32>>,
    /// Continue without the brokers that do not report. Topics that only they have are set aside when they return.
    #[arg(long)]
    without_missing_brokers: bool,
    /// Perform the restore; without this flag, only show the plan.
    #[arg(long)]
    execute: bool,
    /// Only show the plan. This is the default without --execute.
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
    /// Maximum time to wait at each step: for the controllers, for the brokers' reports, and for the brokers to serve.
    #[arg(long, value_name = "SECONDS", default_value = "60", value_parser = parse_duration)]
    timeout: Duration,
}

impl RestoreOptions {
    fn adoption_policy(&self) -> AdoptionPolicy {
        AdoptionPolicy {
            adopts_served: !self.no_adopt,
            set_aside: self.adopt_set_aside.iter().cloned().collect(),
        }
    }

    fn named_brokers(&self) -> BTreeSet<BrokerId> {
        flatten_lists(&self.expect_brokers)
            .into_iter()
            .map(BrokerId)
            .collect()
    }

    /// Returns the command that continues a restore whose controllers have the metadata already.
    fn command_to_continue(&self) -> String {
        let mut command = "millrace metadata restore --execute".to_owned();
        if !self.expect_brokers.is_empty() {
            command.push_str(" --expect-brokers ");
            command.push_str(&format_ids(&flatten_lists(&self.expect_brokers)));
        }
        if self.no_adopt {
            command.push_str(" --no-adopt");
        }
        if !self.adopt_set_aside.is_empty() {
            command.push_str(" --adopt-set-aside ");
            command.push_str(&escape_control(&self.adopt_set_aside.join(",")));
        }
        if self.without_missing_brokers {
            command.push_str(" --without-missing-brokers");
        }
        command
    }

    fn adopts(&self, topic: &UnknownTopic) -> bool {
        if topic.is_set_aside {
            self.adopt_set_aside.contains(&topic.name)
        } else {
            !self.no_adopt
        }
    }
}

/// Shows the plan of a restore, and executes it if requested.
///
/// # Errors
/// Fails if the file is not a usable backup, a controller cannot take it, or the cluster does not serve afterwards.
pub async fn run(args: &RestoreArgs, style: Style) -> Result<(), CliError> {
    let backup = args.file.as_deref().map(source::load).transpose()?;
    restore(&args.options, backup, style).await
}

async fn restore(
    args: &RestoreOptions,
    backup: Option<(Backup, Image)>,
    style: Style,
) -> Result<(), CliError> {
    let say = |line: &str| {
        if style == Style::Text {
            print(line);
        }
    };
    let config = args.bootstrap.conn_config()?;
    let addresses = flatten_lists(&args.controllers);
    let mut older = match backup {
        Some(backup) => {
            OlderMetadata::from_backup(backup, config.with_brokers(addresses), args.timeout, &say).await?
        }
        None => OlderMetadata::from_quorum(&config, addresses).await?,
    };
    let policy = args.adoption_policy();
    let named = args.named_brokers();
    let (mut inventories, mut losses) = older.compare(&policy, &named, REPORT_TIMEOUT).await?;
    losses
        .lines(|topic| args.adopts(topic))
        .iter()
        .for_each(|line| say(line));
    check_selection(args, &losses)?;
    let at_stake = older.records_at_stake(&inventories, &policy);
    at_stake.iter().for_each(|records| say(&records.line()));
    let mut outcome = Ok(());
    if args.execute {
        check_brokers_known(args, &losses)?;
        check_anything_to_restore(args, &older, &losses)?;
        older.seed(args.timeout, &say).await?;
        if !losses.missing.is_empty() && !args.without_missing_brokers {
            say(&format!(
                "Waiting for the brokers ({}); start them now.",
                format_ids(&losses.missing)
            ));
            // A broker that was started against the empty controllers has exited, and may be back by now.
            let (new_inventories, new_losses) = older.compare(&policy, &named, args.timeout).await?;
            inventories = new_inventories;
            losses = new_losses;
            check_none_missing(args, &losses)?;
            losses
                .lines(|topic| args.adopts(topic))
                .iter()
                .for_each(|line| say(line));
        }
        if !args.without_missing_brokers {
            check_none_unreadable(args, &losses)?;
        }
        let image = accept(args, &older, inventories, &losses).await?;
        outcome = report(args, &image, &losses, &say);
    } else {
        plan_lines(args, &older, &losses)
            .iter()
            .for_each(|line| say(line));
    }
    if style == Style::Json {
        let mut value = older.to_json();
        value["brokers"] = json!(losses);
        value["executed"] = json!(args.execute);
        value["paused_retention"] = json!(at_stake);
        print_json(&value);
    }
    outcome
}

fn check_selection(args: &RestoreOptions, losses: &Losses) -> Result<(), CliError> {
    let is_found = |name: &&String| losses.topics.iter().any(|topic| topic.name == **name);
    match args.adopt_set_aside.iter().find(|name| !is_found(name)) {
        Some(name) if losses.missing.is_empty() => Err(CliError::Failed(format!(
            "no broker has set aside a partition of {} that the metadata lacks; nothing was changed",
            escape_control(name)
        ))),
        _ => Ok(()),
    }
}

/// A broker that is down or slow would go unnoticed, and its logs would be set aside.
fn check_brokers_known(args: &RestoreOptions, losses: &Losses) -> Result<(), CliError> {
    if losses.are_brokers_unknown && !losses.diverged.is_empty() && !args.without_missing_brokers {
        return Err(CliError::Failed(
            "nothing was changed, because the metadata does not list the brokers to wait for. Name every broker that has its \
             data with --expect-brokers"
                .to_owned(),
        ));
    }
    Ok(())
}

/// Empty controllers without a backup have only what the brokers report, and a broker that is down reports nothing.
fn check_anything_to_restore(
    args: &RestoreOptions,
    older: &OlderMetadata,
    losses: &Losses,
) -> Result<(), CliError> {
    let has_brokers =
        !losses.diverged.is_empty() || !losses.topics.is_empty() || !args.expect_brokers.is_empty();
    if older.is_empty() && !has_brokers && !args.without_missing_brokers {
        return Err(CliError::Failed(
            "nothing was restored, because the controllers have no topics and no broker with data has reported. Start every \
             broker that has its data, and name them all with --expect-brokers"
                .to_owned(),
        ));
    }
    Ok(())
}

fn check_none_missing(args: &RestoreOptions, losses: &Losses) -> Result<(), CliError> {
    if losses.missing.is_empty() {
        Ok(())
    } else {
        Err(CliError::Failed(format!(
            "the brokers are still rejected, because these have not reported: {}. Start them, and run \
             `{}` without a file, with the same connection options. If they are lost, add --without-missing-brokers",
            format_ids(&losses.missing),
            args.command_to_continue()
        )))
    }
}

fn check_none_unreadable(args: &RestoreOptions, losses: &Losses) -> Result<(), CliError> {
    if losses.unreadable.is_empty() {
        Ok(())
    } else {
        Err(CliError::Failed(format!(
            "the brokers are still rejected, because these cannot read all of their logs: {}. Repair their disks, restart them, \
             and run `{}` without a file, with the same connection options. If the disks are lost, add \
             --without-missing-brokers",
            format_ids(&losses.unreadable),
            args.command_to_continue()
        )))
    }
}

fn plan_lines(args: &RestoreOptions, older: &OlderMetadata, losses: &Losses) -> Vec<String> {
    let mut lines: Vec<String> = older.seed_plan().into_iter().collect();
    if !losses.diverged.is_empty() {
        lines.push(format!(
            "With --execute, the brokers ({}) restart and rejoin, and each partition continues from its best log.",
            format_ids(&losses.diverged)
        ));
    } else if losses.topics.iter().any(|topic| args.adopts(topic)) {
        lines.push("With --execute, the topics are adopted.".to_owned());
    }
    lines
}

async fn accept(
    args: &RestoreOptions,
    older: &OlderMetadata,
    inventories: Vec<Inventory>,
    losses: &Losses,
) -> Result<Image, CliError> {
    let request = AcceptRequest {
        inventories,
        adopt_served: !args.no_adopt,
        adopt_set_aside: args.adopt_set_aside.clone(),
    };
    let next_command = args.command_to_continue();
    brokers::accept(&older.controllers, &request, args.timeout, &next_command).await?;
    let timeout = match (losses.missing.is_empty(), losses.reported.is_empty()) {
        (true, _) => args.timeout,
        (false, false) => args.timeout.min(PARTIAL_REJOIN_TIMEOUT),
        (false, true) => Duration::ZERO,
    };
    brokers::wait_until_serving(&older.controllers, &reporters(losses), timeout).await
}

fn reporters(losses: &Losses) -> BTreeSet<BrokerId> {
    losses.reported.iter().copied().map(BrokerId).collect()
}

fn report(
    args: &RestoreOptions,
    image: &Image,
    losses: &Losses,
    say: &impl Fn(&str),
) -> Result<(), CliError> {
    let mut problems = Vec::new();
    for topic in losses.topics.iter().filter(|topic| args.adopts(topic)) {
        let name = escape_control(&topic.name);
        if image.topics.contains_key(&topic.id) {
            say(&format!("Adopted {name}."))
        } else {
            problems.push(format!(
                "{name} ({}) stays set aside, because another topic has its name; delete that topic, and run this command \
                 with --adopt-set-aside {name}",
                topic.id
            ))
        }
    }
    if !brokers::is_serving(image, &reporters(losses)) {
        let waiting = format!(
            "The rollback is accepted, and the election still waits for brokers in {}; `millrace explain` names the next step.",
            pluralize(image.rollback.deferred.len(), "partition")
        );
        if losses.missing.is_empty() {
            problems.push(waiting)
        } else {
            say(&waiting)
        }
    } else if !losses.reported.is_empty() {
        say(&format!(
            "The brokers ({}) are serving.",
            format_ids(&losses.reported)
        ));
    }
    if image.rollback.is_retention_paused() {
        say("Retention is paused; `millrace metadata resume-retention` shows what it would delete.");
    }
    if image.topic_by_name(SCHEMAS_TOPIC).is_some() {
        say(
            "New schema IDs skip a range. If _schemas has lost all records, the registry waits for `millrace schema import` \
             or `millrace schema skip-ids`.",
        );
    }
    check_failures(&problems)
}
