//! Runs the command of a change, or its dry run, with the user's credentials.

use cli_admin::acl::{self, AclCommand};
use cli_admin::config::ConfigCommand;
use cli_admin::config::set::{self, ApplyMode};
use cli_admin::config::target::ConfigTarget;
use cli_admin::group::{self, GroupCommand, reset};
use cli_admin::topic::{TopicCommand, alter, create, delete, delete_records};
use cli_client::Cluster;
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_io::error::CliError;
use cli_records::produce::single::{self, EncodedRecord};
use cli_records::replay::replay;

use super::encoding;
use crate::command_line::FormCommand;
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
    /// The record, if a schema has encoded it.
    pub encoded: Option<EncodedRecord>,
}

/// Runs a command that a form has built. `encoded` is from the outcome of its dry run.
///
/// # Errors
/// The command's error.
pub async fn execute(
    conn_config: &ConnectionConfig,
    command: FormCommand,
    mut encoded: Option<EncodedRecord>,
) -> Result<Outcome, CliError> {
    let mut blocks = Vec::new();
    let mut warn =
        |warning: &str| blocks.extend((blocks.len() < WARNINGS_MAX).then(|| notice(Tone::Warning, warning)));
    let (result, subject) = match command {
        FormCommand::Topic(command) => change_topic(conn_config, command, &mut warn).await?,
        FormCommand::Group(command) => change_group(conn_config, command, &mut warn).await?,
        FormCommand::Acl(command) => change_acls(conn_config, command, &mut warn).await?,
        FormCommand::Replay(args) => (
            paragraphs(replay(conn_config, &args, &mut warn).await?.lines()),
            Link::new("Open the groups", Href::new("/groups")),
        ),
        FormCommand::Config(ConfigCommand::Set {
            target,
            change,
            dry_run,
            ..
        }) => {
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
                &mut warn,
            )
            .await?;
            (
                paragraphs(altered.lines()),
                Link::new("Open the configuration", Href::config(&target)),
            )
        }
        FormCommand::Produce(args) => {
            let record = single::produce(conn_config, &args, encoded, &mut warn).await?;
            encoded = record.encoded.clone();
            let at = |offset| Href::records_at(&record.topic, record.partition, offset).with("count", 1);
            (
                paragraphs([record.line()]),
                Link::new(
                    "Open the record",
                    record.offset.map_or_else(|| Href::records(&record.topic), at),
                ),
            )
        }

        _ => unreachable!("no form builds another command"),
    };
    blocks.push(result);
    blocks.extend(encoded.iter().flat_map(encoding::describe));
    Ok(Outcome {
        blocks,
        subject,
        encoded,
    })
}

async fn change_topic(
    conn_config: &ConnectionConfig,
    command: TopicCommand,
    warn: &mut dyn FnMut(&str),
) -> Result<(Markup, Link), CliError> {
    let open = |name| Link::new("Open the topic", Href::topic(name));
    let (lines, subject) = match &command {
        TopicCommand::Create(args) => {
            let created = create::create(&mut Client::connect(conn_config).await?, args, warn).await?;
            (vec![create::created_line(&created)], open(&args.name))
        }
        TopicCommand::Alter(args) => (
            alter::alter(conn_config, args, warn).await?.lines(),
            open(&args.name),
        ),
        TopicCommand::DeleteRecords(args) => (
            delete_records::delete_records(conn_config, args, warn)
                .await?
                .lines(),
            open(&args.name),
        ),
        TopicCommand::Delete(args) => (
            delete::delete(conn_config, args, warn).await?.lines(),
            Link::new("Open the topics", Href::new("/topics")),
        ),
        _ => unreachable!("no form builds another command"),
    };
    Ok((paragraphs(lines), subject))
}

async fn change_group(
    conn_config: &ConnectionConfig,
    command: GroupCommand,
    warn: &mut dyn FnMut(&str),
) -> Result<(Markup, Link), CliError> {
    Ok(match command {
        GroupCommand::ResetOffsets(args) => {
            let resets = reset::reset(&mut Cluster::connect(conn_config).await?, &args, warn).await?;
            let rows = resets
                .iter()
                .map(|offset_reset| reset::row(offset_reset).into_iter().map(text).collect());
            (
                Table::new(&reset::HEADING, Markup::default())
                    .numeric(1..5)
                    .rows(rows),
                Link::new("Open the group", Href::group(&args.group)),
            )
        }
        GroupCommand::Delete(args) => (
            paragraphs(group::delete::delete(conn_config, &args, warn).await?.lines()),
            Link::new("Open the groups", Href::new("/groups")),
        ),
        _ => unreachable!("no form builds another command"),
    })
}

async fn change_acls(
    conn_config: &ConnectionConfig,
    command: AclCommand,
    warn: &mut dyn FnMut(&str),
) -> Result<(Markup, Link), CliError> {
    let lines = match command {
        AclCommand::Add(args) => acl::add::add(conn_config, &args, warn).await?.lines(),
        AclCommand::Remove(args) => acl::remove::remove(conn_config, &args, warn).await?.lines(),
        _ => unreachable!("no form builds another command"),
    };
    Ok((
        paragraphs(lines),
        Link::new("Open the ACLs", Href::new("/security")),
    ))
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
