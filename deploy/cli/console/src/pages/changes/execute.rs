//! Runs the command of a change, or its dry run, with the user's credentials.

use cli_admin::acl::{self, AclCommand};
use cli_admin::config::ConfigCommand;
use cli_admin::config::dry_run::ConfigImpact;
use cli_admin::config::set::{self, ApplyMode};
use cli_admin::config::target::ConfigTarget;
use cli_admin::group::{self, GroupCommand, reset};
use cli_admin::topic::{TopicCommand, alter, create, delete, delete_records};
use cli_client::Cluster;
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_io::error::CliError;
use cli_records::produce::args::ProduceArgs;
use cli_records::produce::single;
use cli_records::replay::replay;

use super::{encoding, limits};
use crate::command_line::FormCommand;
use crate::sessions::Plan;
use crate::ui::href::Href;
use crate::ui::markup::{Link, Markup, Tone, prose, text};
use crate::ui::panels::{notice, paragraph};
use crate::ui::table::Table;

const WARNINGS_MAX: usize = 10;

/// What a command has reported.
#[derive(Debug)]
pub struct Outcome {
    pub blocks: Vec<Markup>,
    /// The page that shows what was changed.
    pub subject: Link,
    pub plan: Plan,
}

impl Outcome {
    fn new(result: Markup, subject: Link, plan: Plan) -> Self {
        Self {
            blocks: vec![result],
            subject,
            plan,
        }
    }
}

/// Runs a command that a form has built, within the plan of its dry run.
///
/// # Errors
/// The command's error.
pub async fn execute(
    conn_config: &ConnectionConfig,
    command: FormCommand,
    plan: Plan,
) -> Result<Outcome, CliError> {
    let mut warnings = Vec::new();
    let mut warn = |warning: &str| {
        if warnings.len() < WARNINGS_MAX {
            warnings.push(notice(Tone::Warning, warning));
        }
    };
    let mut outcome = match command {
        FormCommand::Topic(command) => change_topic(conn_config, command, plan, &mut warn).await?,
        FormCommand::Group(command) => change_group(conn_config, command, plan, &mut warn).await?,
        FormCommand::Acl(command) => change_acls(conn_config, command, &mut warn).await?,
        FormCommand::Config(command) => change_config(conn_config, command, &mut warn).await?,
        FormCommand::Produce(args) => produce(conn_config, &args, plan, &mut warn).await?,
        FormCommand::Replay(mut args) => {
            if let Plan::DeadLetters(ranges) = plan {
                args.planned = Some(ranges);
            }
            let replayed = replay(conn_config, &args, &mut warn).await?;
            let subject = Link::new("Open the groups", Href::new("/groups"));
            Outcome::new(
                paragraphs(replayed.lines()),
                subject,
                Plan::DeadLetters(replayed.selected),
            )
        }
    };
    outcome.blocks.splice(..0, warnings);
    Ok(outcome)
}

async fn produce(
    conn_config: &ConnectionConfig,
    args: &ProduceArgs,
    plan: Plan,
    warn: &mut dyn FnMut(&str),
) -> Result<Outcome, CliError> {
    let encoded = match plan {
        Plan::Record(encoded) => Some(encoded),
        _ => None,
    };
    let record = single::produce(conn_config, args, encoded, warn).await?;
    let at = |offset| Href::records_at(&record.topic, record.partition, offset).with("count", 1);
    let href = record.offset.map_or_else(|| Href::records(&record.topic), at);
    let mut blocks = vec![paragraphs([record.line()])];
    blocks.extend(record.encoded.iter().flat_map(encoding::describe));
    Ok(Outcome {
        blocks,
        subject: Link::new("Open the record", href),
        plan: record.encoded.map_or(Plan::Command, Plan::Record),
    })
}

async fn change_config(
    conn_config: &ConnectionConfig,
    command: ConfigCommand,
    warn: &mut dyn FnMut(&str),
) -> Result<Outcome, CliError> {
    let ConfigCommand::Set {
        target,
        change,
        dry_run,
        ..
    } = command
    else {
        unreachable!("no form builds another command");
    };
    let mode = if dry_run {
        ApplyMode::DryRun
    } else {
        ApplyMode::Apply
    };
    let altered = set::alter(
        &mut Cluster::connect(conn_config).await?,
        &target,
        &change,
        mode,
        warn,
    )
    .await?;
    let losses = altered
        .effect
        .as_ref()
        .map(ConfigImpact::losses)
        .unwrap_or_default();
    let subject = Link::new("Open the configuration", Href::config(&target));
    Ok(Outcome::new(
        paragraphs(altered.lines()),
        subject,
        Plan::Losses(losses),
    ))
}

async fn change_topic(
    conn_config: &ConnectionConfig,
    command: TopicCommand,
    plan: Plan,
    warn: &mut dyn FnMut(&str),
) -> Result<Outcome, CliError> {
    let open = |name: &str| Link::new("Open the topic", Href::topic(name));
    let (lines, subject, plan) = match command {
        TopicCommand::Create(args) => {
            let created = create::create(&mut Client::connect(conn_config).await?, &args, warn).await?;
            (
                vec![create::created_line(&created)],
                open(&args.name),
                Plan::Command,
            )
        }
        TopicCommand::Alter(args) => {
            let report = alter::alter(conn_config, &args, warn).await?;
            (report.lines(), open(&args.name), Plan::Command)
        }
        TopicCommand::DeleteRecords(mut args) => {
            if let Plan::LogStarts(starts) = plan {
                args.planned = Some(starts);
            }
            let report = delete_records::delete_records(conn_config, &args, warn).await?;
            (
                report.lines(),
                open(&args.name),
                Plan::LogStarts(limits::log_starts(&report)),
            )
        }
        TopicCommand::Delete(args) => {
            let report = delete::delete(conn_config, &args, warn).await?;
            let subject = Link::new("Open the topics", Href::new("/topics"));
            (
                report.lines(),
                subject,
                Plan::Losses(limits::topic_losses(&report)),
            )
        }
        _ => unreachable!("no form builds another command"),
    };
    Ok(Outcome::new(paragraphs(lines), subject, plan))
}

async fn change_group(
    conn_config: &ConnectionConfig,
    command: GroupCommand,
    plan: Plan,
    warn: &mut dyn FnMut(&str),
) -> Result<Outcome, CliError> {
    Ok(match command {
        GroupCommand::ResetOffsets(mut args) => {
            if let Plan::Resets(resets) = plan {
                args.planned = Some(resets);
            }
            let resets = reset::reset(&mut Cluster::connect(conn_config).await?, &args, warn).await?;
            let rows = resets
                .iter()
                .map(|offset_reset| reset::row(offset_reset).into_iter().map(text).collect());
            let table = Table::new(&reset::HEADING, Markup::default())
                .numeric(1..5)
                .rows(rows);
            Outcome::new(
                table,
                Link::new("Open the group", Href::group(&args.group)),
                Plan::Resets(resets),
            )
        }
        GroupCommand::Delete(args) => {
            let report = group::delete::delete(conn_config, &args, warn).await?;
            let subject = Link::new("Open the groups", Href::new("/groups"));
            Outcome::new(
                paragraphs(report.lines()),
                subject,
                Plan::Losses(limits::group_losses(&report)),
            )
        }
        _ => unreachable!("no form builds another command"),
    })
}

async fn change_acls(
    conn_config: &ConnectionConfig,
    command: AclCommand,
    warn: &mut dyn FnMut(&str),
) -> Result<Outcome, CliError> {
    let lines = match command {
        AclCommand::Add(args) => acl::add::add(conn_config, &args, warn).await?.lines(),
        AclCommand::Remove(args) => acl::remove::remove(conn_config, &args, warn).await?.lines(),
        _ => unreachable!("no form builds another command"),
    };
    let subject = Link::new("Open the ACLs", Href::new("/security"));
    Ok(Outcome::new(paragraphs(lines), subject, Plan::Command))
}

/// Returns true if the command deletes something. `plan` is that of its dry run.
pub fn is_deletion(command: &FormCommand, plan: &Plan) -> bool {
    match command {
        FormCommand::Topic(TopicCommand::Delete(_) | TopicCommand::DeleteRecords(_))
        | FormCommand::Group(GroupCommand::Delete(_))
        | FormCommand::Acl(AclCommand::Remove(_)) => true,
        FormCommand::Produce(args) => args.tombstone,
        FormCommand::Config(ConfigCommand::Set { change, .. }) => {
            change.may_delete_records() && matches!(plan, Plan::Losses(losses) if !losses.is_empty())
        }
        _ => false,
    }
}

fn paragraphs(lines: impl IntoIterator<Item = String>) -> Markup {
    lines.into_iter().map(|line| paragraph(prose(&line))).collect()
}

/// Returns the first key that the command would set to a secret. The page would show that value in the command.
pub fn secret_key(command: &FormCommand) -> Option<&str> {
    let FormCommand::Config(ConfigCommand::Set {
        target: target @ (ConfigTarget::Broker(_) | ConfigTarget::AllBrokers),
        change,
        ..
    }) = command
    else {
        return None;
    };
    change
        .set
        .iter()
        .map(|(key, _)| key.as_str())
        .find(|key| config::is_secret(&target.resource(), key))
}
