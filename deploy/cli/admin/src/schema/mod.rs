//! `millrace schema`: the subjects of the schema registry.

pub mod change;
pub mod diff;
pub(crate) mod settings;
mod show;
pub(crate) mod skip_ids;
pub(crate) mod source;
mod transfer;

use clap::Subcommand;
use cli_client::options::BootstrapArgs;
use cli_io::command::CommandFuture;
use cli_io::terminal::Style;

/// The subcommands of `schema`.
#[derive(Debug, Subcommand)]
pub enum SchemaCommand {
    /// List the subjects with their latest versions.
    List(show::ListArgs),
    /// Print a version of a subject, or the schema with an ID.
    #[command(visible_alias = "show")]
    Describe(show::ShowArgs),
    /// Show the differences between two versions of a subject.
    Diff(diff::DiffArgs),
    /// Check whether a schema is compatible with a subject. Exits with 3 if it is not.
    Check(change::CheckArgs),
    /// Register a schema as the next version of a subject.
    #[command(visible_alias = "create")]
    Register(change::RegisterArgs),
    /// Delete a subject or one of its versions.
    Delete(change::DeleteArgs),
    /// Show or set the compatibility level of a subject, or the default one.
    Compatibility(settings::CompatibilityArgs),
    /// Show or set the mode of a subject, or the default one.
    Mode(settings::ModeArgs),
    /// Print all versions and settings with their IDs, for `millrace schema import`.
    Export(BootstrapArgs),
    /// Add the versions and settings of an export. Nothing is overwritten.
    Import(transfer::ImportArgs),
    /// Let new schemas skip the IDs that lost ones may have. After a loss of all schemas, this allows registrations again.
    SkipIds(skip_ids::SkipIdsArgs),
}

/// Runs a subcommand.
///
/// # Errors
/// Fails if the cluster has no schema registry, or that rejects the request.
pub fn run(command: &SchemaCommand, style: Style) -> CommandFuture<'_> {
    match command {
        SchemaCommand::List(args) => Box::pin(show::list(args, style)),
        SchemaCommand::Describe(args) => Box::pin(show::show(args, style)),
        SchemaCommand::Diff(args) => Box::pin(diff::run(args, style)),
        SchemaCommand::Check(args) => Box::pin(change::check(args, style)),
        SchemaCommand::Register(args) => Box::pin(change::print_registration(args, style)),
        SchemaCommand::Delete(args) => Box::pin(change::delete(args, style)),
        SchemaCommand::Compatibility(args) => Box::pin(settings::compatibility(args, style)),
        SchemaCommand::Mode(args) => Box::pin(settings::mode(args, style)),
        SchemaCommand::Export(at) => Box::pin(transfer::export(at)),
        SchemaCommand::Import(args) => Box::pin(transfer::import(args, style)),
        SchemaCommand::SkipIds(args) => Box::pin(skip_ids::run(args, style)),
    }
}
