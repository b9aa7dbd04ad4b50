//! Runs the command of a change, or its dry run, with the user's credentials.

use cli_admin::config::ConfigCommand;
use cli_admin::config::set::{self, ApplyMode};
use cli_admin::config::target::ConfigTarget;
use cli_admin::group::{GroupCommand, reset};
use cli_admin::topic::{TopicCommand, create};
use cli_client::Cluster;
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_io::error::CliError;
use cli_records::produce::single;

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
}

/// Runs a command that a form has built.
///
/// # Errors
/// The command's error.
pub async fn execute(conn_config: &ConnectionConfig, command: FormCommand) -> Result<Outcome, CliError> {
    let mut blocks = Vec::new();
    let mut warn =
        |warning: &str| blocks.extend((blocks.len() < WARNINGS_MAX).then(|| notice(Tone::Warning, warning)));
    let (result, subject) = match command {
        FormCommand::Topic(TopicCommand::Create(args)) => {
            let created = create::create(&mut Client::connect(conn_config).await?, &args, &mut warn).await?;
            (
                paragraphs([create::created_line(&created)]),
                Link::new("Open the topic", Href::topic(&args.name)),
            )
        }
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
            let record = single::produce(conn_config, &args).await?;
            let at = |offset| Href::records_at(&record.topic, record.partition, offset).with("count", 1);
            (
                paragraphs([record.line()]),
                Link::new(
                    "Open the record",
                    record.offset.map_or_else(|| Href::records(&record.topic), at),
                ),
            )
        }
        FormCommand::Group(GroupCommand::ResetOffsets(args)) => {
            let resets = reset::reset(&mut Cluster::connect(conn_config).await?, &args, &mut warn).await?;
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
        _ => unreachable!("no form builds another command"),
    };
    blocks.push(result);
    Ok(Outcome { blocks, subject })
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
        .find(|key| metadata::config::is_secret(&target.resource(), key))
}
