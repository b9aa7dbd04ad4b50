//! `millrace acl`: manages ACLs.
//!
//! From the top layer down: the subcommands; `authorizer_config` reads the brokers' other authorizer settings; `format`
//! renders ACLs; `args` parses ACLs from the command line; `pattern` parses their resources.

mod add;
pub mod args;
pub mod authorizer_config;
pub mod explain;
pub mod format;
mod list;
pub mod pattern;
mod remove;

use clap::Subcommand;
use cli_client::Cluster;
use cli_client::options::BootstrapArgs;
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::Style;

use args::AclArgs;
use explain::ExplainAclArgs;
use list::ListFilter;

const ADD_EXAMPLES: &str = "\
Examples:
  millrace acl add --allow User:alice --to read,write --topic orders
  millrace acl add --allow User:alice --producer --topic 'orders-*'
  millrace acl add --allow User:bob --consumer --topic orders --group billing --from 10.0.0.0/8
  millrace acl add --deny 'User:*' --to delete --topic '*'";

const REMOVE_EXAMPLES: &str = "\
Examples:
  millrace acl remove --allow User:alice --to write --topic orders
  millrace acl remove --all --allow User:alice --validate-only";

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
    /// Add ACLs that allow or deny operations.
    #[command(after_help = ADD_EXAMPLES)]
    Add {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// The ACLs to add.
        #[command(flatten)]
        rules: AclArgs,
    },
    /// Remove the ACLs that `acl add` creates with the same arguments, or with --all every matching ACL.
    #[command(after_help = REMOVE_EXAMPLES)]
    Remove {
        /// Connection options.
        #[command(flatten)]
        at: BootstrapArgs,
        /// The ACLs to remove.
        #[command(flatten)]
        rules: AclArgs,
        /// Remove every ACL that matches the given principal or resource, regardless of fields that are not specified.
        #[arg(long, conflicts_with = "if_exists")]
        all: bool,
        /// Succeed even if the ACL does not exist.
        #[arg(long)]
        if_exists: bool,
        /// Show what would be removed, without removing it.
        #[arg(long)]
        validate_only: bool,
    },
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
        AclCommand::Add { at, rules: acl_args } => {
            let acls = add::validated_acls(acl_args)?;
            let mut cluster = Cluster::connect(&at.conn_config()?).await?;
            add::run(&mut cluster, acls, style).await
        }
        AclCommand::Remove {
            at,
            rules: acl_args,
            all,
            if_exists,
            validate_only,
        } => {
            let removal = remove::AclRemoval::from_args(acl_args, *all, *if_exists)?;
            let mut cluster = Cluster::connect(&at.conn_config()?).await?;
            if *validate_only {
                removal.dry_run(&mut cluster, style).await
            } else {
                removal.execute(&mut cluster, style).await
            }
        }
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
