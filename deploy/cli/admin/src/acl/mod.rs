//! `millrace acl`: manages ACLs.
//!
//! From the top layer down: the subcommands; `authorizer_config` reads the brokers' other authorizer settings; `format`
//! renders ACLs; `args` parses ACLs from the command line; `pattern` parses their resources.

pub mod add;
pub mod args;
pub mod authorizer_config;
pub mod explain;
pub mod format;
mod list;
pub mod pattern;
pub mod remove;

use clap::Subcommand;
use cli_client::Cluster;
use cli_client::options::BootstrapArgs;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::{Style, eprint};

use explain::ExplainAclArgs;
use list::ListFilter;

const ADD_EXAMPLES: &str = "\
Examples:
  millrace acl create --allow User:alice --to read,write --topic orders
  millrace acl create --allow User:alice --producer --topic 'orders-*'
  millrace acl create --allow User:bob --consumer --topic orders --group billing --from 10.0.0.0/8
  millrace acl create --deny 'User:*' --to delete --topic '*'";

const REMOVE_EXAMPLES: &str = "\
Examples:
  millrace acl delete --allow User:alice --to write --topic orders
  millrace acl delete --all --allow User:alice --dry-run";

const EXPLAIN_EXAMPLES: &str = "\
The exit code is 0 if access is allowed, and 3 if it is denied.

Examples:
  millrace acl explain User:alice read --topic orders
  millrace acl explain User:alice create --cluster --from 10.1.2.3";

/// ACL subcommands.
#[derive(Debug, Subcommand)]
pub enum AclCommand {
    /// List all ACLs, or those of a principal or resource.
    List {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// Filters.
        #[command(flatten)]
        wanted: ListFilter,
    },
    /// Create ACLs that allow or deny operations.
    #[command(visible_alias = "create", after_help = ADD_EXAMPLES)]
    Add(add::AddArgs),
    /// Delete the ACLs that `acl create` makes from the same arguments, or with --all every matching ACL.
    #[command(visible_alias = "delete", after_help = REMOVE_EXAMPLES)]
    Remove(remove::RemoveArgs),
    /// Check whether a principal may perform an operation, and show the ACL that decides it or is missing.
    #[command(after_help = EXPLAIN_EXAMPLES)]
    Explain {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// The access to check.
        #[command(flatten)]
        question: ExplainAclArgs,
    },
}

/// Runs an `acl` subcommand.
///
/// # Errors
/// Fails if the cluster is unreachable or rejects the request. Returns [`CliError::Negative`] if `explain` finds that
/// access is denied.
pub fn run(command: &AclCommand, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(command, style))
}

async fn execute(command: &AclCommand, style: Style) -> Result<(), CliError> {
    match command {
        AclCommand::List {
            at,
            wanted: list_filter,
        } => {
            let mut cluster = Cluster::connect(&at.conn_config()?).await?;
            list::run(&mut cluster, list_filter, style).await
        }
        AclCommand::Add(args) => add::add(&args.at.conn_config()?, args, &mut eprint)
            .await?
            .print(style),
        AclCommand::Remove(args) => remove::remove(&args.at.conn_config()?, args).await?.print(style),
        AclCommand::Explain {
            at,
            question: explain_args,
        } => {
            let explain_args = explain_args.validate()?;
            let mut cluster = Cluster::connect(&at.conn_config()?).await?;
            explain::run(&mut cluster, &explain_args, style).await
        }
    }
}
