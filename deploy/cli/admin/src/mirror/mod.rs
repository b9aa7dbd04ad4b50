//! `millrace mirror`: copies topics from another cluster at the same offsets, and makes them writable at the cutover.

mod args;
mod change;
mod copy_back;
mod creation;
mod differences;
mod dry_run;
mod effective_configs;
mod plan;
mod promote;
mod recopy;
mod schemas;
mod source;
mod status;
mod verify;

use metadata::mirror::{MirrorAction, MirrorState};

pub use self::args::MirrorCommand;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::Style;

/// Runs a subcommand.
///
/// # Errors
/// Fails if a cluster is unreachable or rejects the command.
pub fn run(command: &MirrorCommand, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(command, style))
}

async fn execute(command: &MirrorCommand, style: Style) -> Result<(), CliError> {
    match command {
        MirrorCommand::Plan { settings, bootstrap } => plan::run(settings, bootstrap, style).await,
        MirrorCommand::Create { change, settings } => change::create(change, settings, style).await,
        MirrorCommand::Update(args) => change::update(args, style).await,
        MirrorCommand::Status(args) => status::run(args, style).await,
        MirrorCommand::Pause(change) => {
            let action = MirrorAction::SetState(MirrorState::Paused);
            change::apply(change, action, "paused", style).await
        }
        MirrorCommand::Resume(change) => {
            let action = MirrorAction::SetState(MirrorState::Running);
            change::apply(change, action, "running", style).await
        }
        MirrorCommand::Verify(args) => verify::run(args, style).await,
        MirrorCommand::Recopy(args) => recopy::run(args, style).await,
        MirrorCommand::CopyBack(args) => copy_back::run(args, style).await,
        MirrorCommand::Promote(args) => promote::run(args, style).await,
        MirrorCommand::Delete {
            change,
            delete_topics,
        } => {
            let deletes_topics = *delete_topics;
            change::apply(change, MirrorAction::Delete { deletes_topics }, "deleted", style).await
        }
    }
}
