//! `millrace acl`: who may do what, in the rules that Kafka calls ACLs.
//!
//! Imports run down this list: the commands; `policy`, how brokers decide beside rules; `show`, rules as sentences and rows;
//! `words`, rules as they are said on a command line; `pattern`, the resources in them.

mod add;
mod args;
mod authorizer_config;
mod explain;
mod format;
mod list;
mod pattern;
mod remove;

use clap::Subcommand;

use crate::cluster::Cluster;
use crate::commands::options::BootstrapArgs;
use crate::error::CliError;
use crate::terminal::Style;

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

/// What to do with rules.
#[derive(Debug, Subcommand)]
pub enum AclCommand {
    /// List rules: all of them, or those about somebody or a resource.
    List {
        /// Where the cluster is.
        #[command(flatten)]
        at: BootstrapArgs,
        /// Which.
        #[command(flatten)]
        wanted: ListFilter,
    },
    /// Allow or deny somebody something.
    #[command(after_help = ADD_EXAMPLES)]
    Add {
        /// Where the cluster is.
        #[command(flatten)]
        at: BootstrapArgs,
        /// What.
        #[command(flatten)]
        rules: AclArgs,
    },
    /// Remove rules: exactly those that `acl add` adds with the same words, or with --all whatever fits.
    #[command(after_help = REMOVE_EXAMPLES)]
    Remove {
        /// Where the cluster is.
        #[command(flatten)]
        at: BootstrapArgs,
        /// What.
        #[command(flatten)]
        rules: AclArgs,
        /// Every rule that says this, whatever it says besides: of somebody, or on a resource.
        #[arg(long, conflicts_with = "if_exists")]
        all: bool,
        /// Succeed where there is no such rule.
        #[arg(long)]
        if_exists: bool,
        /// Only show what would be removed.
        #[arg(long)]
        validate_only: bool,
    },
    /// Say whether somebody may do something, and which rule decides it or is missing.
    #[command(after_help = EXPLAIN_EXAMPLES)]
    Explain {
        /// Where the cluster is.
        #[command(flatten)]
        at: BootstrapArgs,
        /// What is asked.
        #[command(flatten)]
        question: ExplainAclArgs,
    },
}

/// Carries out a command on rules.
///
/// # Errors
/// When the cluster refuses or cannot be asked; [`CliError::Negative`] where somebody may not do what was asked about.
pub async fn run(command: &AclCommand, style: Style) -> Result<(), CliError> {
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
            match validate_only {
                true => removal.dry_run(&mut cluster, style).await,
                false => removal.execute(&mut cluster, style).await,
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
