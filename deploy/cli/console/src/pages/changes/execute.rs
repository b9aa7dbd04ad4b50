//! Runs the command of a change, or its dry run, with the user's credentials.

use cli_admin::acl::{self, AclCommand};
use cli_admin::config::ConfigCommand;
use cli_admin::config::dry_run::ConfigImpact;
use cli_admin::config::set::{self, ApplyMode};
use cli_admin::config::target::ConfigTarget;
use cli_admin::group::{self, GroupCommand, reset};
use cli_admin::report::{ChangeReport, Losses};
use cli_admin::schema::{self, SchemaCommand};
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
    /// `None` for a command that destroys nothing, or whose plan already limits that.
    pub losses: Option<Losses>,
    /// The topics that the command has found by itself.
    pub topics: Vec<String>,
}

impl Outcome {
    fn new(result: Markup, subject: Link) -> Self {
        Self {
            blocks: vec![result],
            subject,
            plan: Plan::Command,
            losses: None,
            topics: Vec::new(),
        }
    }

    fn of_deletion(report: ChangeReport, subject: Link) -> Self {
        let outcome = Self::new(paragraphs(report.lines()), subject);
        Self {
            losses: Some(report.losses),
            ..outcome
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
        FormCommand::Schema(command) => register_schema(conn_config, command).await?,
        FormCommand::Produce(args) => produce(conn_config, &args, plan, &mut warn).await?,
        FormCommand::Replay(mut args) => {
            if let Plan::DeadLetters(ranges) = plan {
                args.planned = Some(ranges);
            }
            let replayed = replay(conn_config, &args, &mut warn).await?;
            let subject = Link::new("Open the groups", Href::new("/groups"));
            let mut outcome = Outcome::new(paragraphs(replayed.lines()), subject);
            outcome.plan = Plan::DeadLetters(replayed.selected);
            outcome.topics = replayed.destinations.into_keys().collect();
            outcome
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
    let mut outcome = Outcome::new(paragraphs([record.line()]), Link::new("Open the record", href));
    if let Some(encoded) = record.encoded {
        outcome.blocks.extend(encoding::describe(&encoded));
        outcome.plan = Plan::Record(encoded);
    }
    Ok(outcome)
}

async fn register_schema(
    conn_config: &ConnectionConfig,
    command: SchemaCommand,
) -> Result<Outcome, CliError> {
    let SchemaCommand::Register(args) = command else {
        unreachable!("no form builds another command");
    };
    let error = match schema::change::register(conn_config, &args).await {
        Ok(registration) => {
            let subject = Link::new(
                "Open the subject",
                Href::new("/subject").with("name", &registration.subject),
            );
            return Ok(Outcome::new(paragraphs([registration.line()]), subject));
        }
        Err(error) => error,
    };
    // The check has each reason on its own, and needs no permission to write.
    match args.incompatibilities(conn_config).await {
        Ok(reasons) if !reasons.is_empty() => Err(CliError::Failed(format!(
            "The schema is not compatible with the subject.\n{}",
            reasons.join("\n")
        ))),
        _ => Err(error),
    }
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
    let subject = Link::new("Open the configuration", Href::config(&target));
    Ok(Outcome {
        losses: altered.effect.as_ref().map(ConfigImpact::losses),
        ..Outcome::new(paragraphs(altered.lines()), subject)
    })
}

async fn change_topic(
    conn_config: &ConnectionConfig,
    command: TopicCommand,
    plan: Plan,
    warn: &mut dyn FnMut(&str),
) -> Result<Outcome, CliError> {
    let open = |name: &str| Link::new("Open the topic", Href::topic(name));
    Ok(match command {
        TopicCommand::Create(args) => {
            let created = create::create(&mut Client::connect(conn_config).await?, &args, warn).await?;
            Outcome::new(paragraphs([create::created_line(&created)]), open(&args.name))
        }
        TopicCommand::Alter(args) => {
            let report = alter::alter(conn_config, &args, warn).await?;
            Outcome::new(paragraphs(report.lines()), open(&args.name))
        }
        TopicCommand::DeleteRecords(mut args) => {
            if let Plan::LogStarts(starts) = plan {
                args.planned = Some(starts);
            }
            let report = delete_records::delete_records(conn_config, &args, warn).await?;
            let report = report.into_result()?;
            Outcome {
                plan: Plan::LogStarts(limits::log_starts(&report)),
                ..Outcome::of_deletion(report, open(&args.name))
            }
        }
        TopicCommand::Delete(args) => {
            let report = delete::delete(conn_config, &args, warn).await?.into_result()?;
            Outcome::of_deletion(report, Link::new("Open the topics", Href::new("/topics")))
        }
        _ => unreachable!("no form builds another command"),
    })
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
            Outcome {
                topics: resets
                    .iter()
                    .map(|offset_reset| offset_reset.topic.clone())
                    .collect(),
                plan: Plan::Resets(resets),
                ..Outcome::new(table, Link::new("Open the group", Href::group(&args.group)))
            }
        }
        GroupCommand::Delete(args) => {
            let report = group::delete::delete(conn_config, &args).await?.into_result()?;
            Outcome::of_deletion(report, Link::new("Open the groups", Href::new("/groups")))
        }
        _ => unreachable!("no form builds another command"),
    })
}

async fn change_acls(
    conn_config: &ConnectionConfig,
    command: AclCommand,
    warn: &mut dyn FnMut(&str),
) -> Result<Outcome, CliError> {
    let report = match command {
        AclCommand::Add(args) => acl::add::add(conn_config, &args, warn).await?,
        AclCommand::Remove(args) => acl::remove::remove(conn_config, &args).await?,
        _ => unreachable!("no form builds another command"),
    };
    let subject = Link::new("Open the ACLs", Href::new("/security"));
    Ok(Outcome::new(paragraphs(report.into_result()?.lines()), subject))
}

/// Returns true if the command deletes something. `losses` are those of its dry run.
pub fn is_deletion(command: &FormCommand, losses: Option<&Losses>) -> bool {
    match command {
        FormCommand::Topic(TopicCommand::Delete(_) | TopicCommand::DeleteRecords(_))
        | FormCommand::Group(GroupCommand::Delete(_))
        | FormCommand::Acl(AclCommand::Remove(_)) => true,
        FormCommand::Produce(args) => args.tombstone,
        FormCommand::Config(ConfigCommand::Set { change, .. }) => {
            change.may_delete_records() && losses.is_some_and(|losses| !losses.is_empty())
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
