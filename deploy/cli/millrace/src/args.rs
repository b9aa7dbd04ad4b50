//! The command line.

use std::ffi::OsString;
use std::sync::LazyLock;

use clap::error::ErrorKind;
use clap::{ArgMatches, CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use cli_admin::acl::AclCommand;
use cli_admin::audit::AuditArgs;
use cli_admin::clients::ClientsArgs;
use cli_admin::cluster::ClusterCommand;
use cli_admin::cluster_file::ApplyArgs;
use cli_admin::config::ConfigCommand;
use cli_admin::controller::ControllerCommand;
use cli_admin::explain::ExplainArgs;
use cli_admin::features::FeaturesCommand;
use cli_admin::group::GroupCommand;
use cli_admin::log_dump::LogCommand;
use cli_admin::loss::LossCommand;
use cli_admin::metadata::MetadataCommand;
use cli_admin::mirror::MirrorCommand;
use cli_admin::partition::PartitionCommand;
use cli_admin::profile::ProfileCommand;
use cli_admin::quota::QuotaCommand;
use cli_admin::schema::SchemaCommand;
use cli_admin::status::args::StatusArgs;
use cli_admin::store::StoreCommand;
use cli_admin::topic::TopicCommand;
use cli_admin::topic_policy::PolicyCommand;
use cli_admin::transaction::TransactionCommand;
use cli_admin::user::UserCommand;
use cli_bench::bench::args::BenchArgs;
use cli_bench::drill::args::DrillArgs;
use cli_client::advice;
use cli_client::options::{BootstrapArgs, with_lenient_options};
use cli_console::args::ConsoleArgs;
use cli_container::ContainerCommand;
use cli_io::address::Address;
use cli_io::terminal::{eprint_json, escape_control};
use cli_nodes::broker::BrokerCommand;
use cli_nodes::certificates::args::CertificatesCommand;
use cli_nodes::init::args::InitArgs;
use cli_nodes::kubernetes::KubernetesCommand;
use cli_nodes::roll::RollCommand;
use cli_nodes::up::args::UpArgs;
use cli_records::consume::args::ConsumeArgs;
use cli_records::produce::args::ProduceArgs;
use cli_records::replay::ReplayArgs;
use cli_records::search::args::SearchArgs;

use crate::connection_options::ConnectionOptions;
use crate::{habits, help, leading_options, profile_selection};

/// Manage Millrace, a Kafka-compatible event-streaming platform.
#[derive(Debug, Parser)]
#[command(name = "millrace", version, about, propagate_version = true)]
pub struct Cli {
    /// The command to run.
    #[command(subcommand)]
    pub command: Command,
    /// Print the output as JSON.
    #[arg(long, global = true)]
    pub json: bool,
}

impl Cli {
    /// Returns the parser of the command line.
    pub fn parser() -> clap::Command {
        let parser = with_lenient_options(profile_selection::with_profile_option(Self::command()));
        help::arrange(habits::with_aliases(parser))
    }

    /// Parses this process's arguments, and exits on a usage error.
    pub fn parse_from_env() -> Self {
        Self::try_parse_from_env().unwrap_or_else(|error| exit_with(&error))
    }

    fn try_parse_from_env() -> Result<Self, clap::Error> {
        let parser = Self::parser();
        let (words, matches) = match_line(&parser, &Vec::from_iter(std::env::args_os()))?;
        let selected = profile_selection::apply(parser, &matches).map_err(|error| {
            clap::Error::raw(
                ErrorKind::InvalidValue,
                escape_control(&error.to_string())
                    + "
",
            )
        })?;
        let (profile, parser) = selected.unzip();
        let options = ConnectionOptions::new(&matches, profile);
        // Few commands advise another, so the parser is built again only then.
        let advised = LazyLock::new(Self::parser);
        advice::set_options(Box::new(move |words| options.missing_from(&advised, words)));
        match parser {
            Some(parser) => Self::from_arg_matches(&parser.try_get_matches_from(&words)?),
            None => Self::from_arg_matches(&matches),
        }
    }
}

/// Parses a command line as it is, or else as another tool's. Returns the words that the parser has accepted.
pub fn match_line(
    parser: &clap::Command,
    line: &[OsString],
) -> Result<(Vec<OsString>, ArgMatches), clap::Error> {
    let words = leading_options::move_behind_subcommand(parser, line.iter().cloned());
    let error = match parser.clone().try_get_matches_from(&words) {
        Ok(matches) => return Ok((words, matches)),
        Err(error) if error.use_stderr() => error,
        Err(help) => return Err(help),
    };
    if let Some(rewritten) = habits::rewrite(parser, line) {
        return match_line(parser, &rewritten);
    }
    let Some(hint) = habits::hint(line, &error) else {
        return Err(error);
    };
    let text = error.to_string();
    let problem = text
        .lines()
        .next()
        .unwrap_or_default()
        .trim_start_matches("error: ");
    Err(clap::Error::raw(
        error.kind(),
        format!("{problem}\n\n  tip: use {hint}\n"),
    ))
}

/// Prints the help, or a usage error. With `--json`, the error is JSON like any other.
fn exit_with(error: &clap::Error) -> ! {
    let mut options = std::env::args_os().take_while(|argument| argument != "--");
    if error.use_stderr() && options.any(|argument| argument == "--json") {
        eprint_json(&serde_json::json!({ "error": error.to_string().trim_end() }));
        std::process::exit(error.exit_code());
    }
    error.exit()
}

/// The subcommands of `cluster`.
#[derive(Debug, Subcommand)]
pub enum ClusterCommands {
    /// Write the configuration and the certificates of each machine of a production cluster, and a profile for its operator.
    ///
    /// The cluster has three replicas, min.insync.replicas=2, TLS, the authorizer, metrics and hourly metadata backups. Run
    /// the command again to add or remove machines. It keeps your changes to the files.
    Init(InitArgs),
    /// Make the servers match a directory of `cluster init`, through ssh. The difference is shown first.
    ///
    /// It checks each file on its server, installs the package, copies what differs, starts what is down, and restarts what
    /// needs it in a roll. After any interruption, run it again.
    Apply(cli_nodes::apply::args::ApplyArgs),
    /// The subcommands for a cluster that exists.
    #[command(flatten)]
    Admin(ClusterCommand),
}

/// The top-level commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Start a local cluster and run it until Ctrl-C.
    Up(UpArgs),
    /// Run a node from the variables of a Kafka container image.
    #[command(subcommand)]
    Container(ContainerCommand),
    /// Serve a web console that shows the cluster live and explains its problems, until Ctrl-C.
    Console(ConsoleArgs),
    /// Store the addresses and credentials of clusters under names, and choose the current one.
    #[command(subcommand)]
    Profile(ProfileCommand),
    /// Create, list, alter and delete topics, and show their sizes, their clients and their hot keys.
    Topic {
        /// The subcommand to run.
        #[command(subcommand)]
        command: TopicCommand,
    },
    /// Produce each line of standard input as a record.
    Produce(ProduceArgs),
    /// Consume records to standard output, with or without a consumer group.
    Consume(ConsumeArgs),
    /// Find records by key, header, text or field. Exit with code 3 if none matches.
    Search(SearchArgs),
    /// Write the records of a dead-letter topic back to the topics that they came from.
    Replay(ReplayArgs),
    /// List, describe, check, register and delete the schemas of the schema registry.
    #[command(subcommand)]
    Schema(SchemaCommand),
    /// Show and change topic and broker configuration, and import and check the files of nodes.
    Config {
        /// The subcommand to run.
        #[command(subcommand)]
        command: ConfigCommand,
    },
    /// List, create and delete ACLs, and explain why access is allowed or denied.
    Acl {
        /// The subcommand to run.
        #[command(subcommand)]
        command: AclCommand,
    },
    /// Create, list and delete SCRAM users, and change their passwords.
    User {
        /// The subcommand to run.
        #[command(subcommand)]
        command: UserCommand,
    },
    /// Set, list and delete the quotas of users, client IDs and IP addresses.
    Quota {
        /// The subcommand to run.
        #[command(subcommand)]
        command: QuotaCommand,
    },
    /// Set, list and delete the policies that limit topics.
    Policy {
        /// The subcommand to run.
        #[command(subcommand)]
        command: PolicyCommand,
    },
    /// Search the audit log in its topic or in files. With --json, one event per line.
    Audit(AuditArgs),
    /// Make the policies, topics, subjects, users, ACLs and quotas match a YAML file. The difference is shown first.
    Apply(ApplyArgs),
    /// Print the policies, topics, subjects, users, ACLs and quotas as a file for `millrace apply`.
    Export(BootstrapArgs),
    /// Show the lag and the rebalances of consumer groups, reset their offsets, and delete them.
    Group {
        /// The subcommand to run.
        #[command(subcommand)]
        command: GroupCommand,
    },
    /// List the connected clients with their libraries, versions, principals and API versions.
    Clients(ClientsArgs),
    /// List, describe and abort transactions, and find hanging transactions.
    Transaction {
        /// The subcommand to run.
        #[command(subcommand)]
        command: TransactionCommand,
    },
    /// Copy topics from Apache Kafka or another Millrace cluster at the same offsets, and cut over to them.
    Mirror {
        /// The subcommand to run.
        #[command(subcommand)]
        command: MirrorCommand,
    },
    /// Create, show and renew keys and certificates for nodes and clients.
    Certificates {
        /// The subcommand to run.
        #[command(subcommand)]
        command: CertificatesCommand,
    },
    /// List the brokers, drain one so that it can be removed, or put one into maintenance mode.
    Broker {
        /// The subcommand to run.
        #[command(subcommand)]
        command: BrokerCommand,
    },
    /// Move and balance partitions, elect preferred leaders, and recover a partition that has no leader.
    Partition {
        /// The subcommand to run.
        #[command(subcommand)]
        command: PartitionCommand,
    },
    /// Add and remove controllers, and recover a quorum that has lost its majority.
    Controller {
        /// The subcommand to run.
        #[command(subcommand)]
        command: ControllerCommand,
    },
    /// Show, upgrade and downgrade feature levels, and preview the effects.
    Features {
        /// The subcommand to run.
        #[command(subcommand)]
        command: FeaturesCommand,
    },
    /// Show the current and past cluster metadata, what changed, and who changed it; back it up and restore it.
    Metadata {
        /// The subcommand to run.
        #[command(subcommand)]
        command: MetadataCommand,
    },
    /// Set up or change a cluster on servers, show what its next failure would cost, or restore it from its object store.
    #[command(subcommand)]
    Cluster(ClusterCommands),
    /// List and acknowledge the events that lost or may have lost records, and skip records that no replica has.
    #[command(subcommand)]
    Loss(LossCommand),
    /// Explain the state of a topic, partition, broker, controller, group or feature, and suggest the least costly next step.
    Explain(ExplainArgs),
    /// Commands that the Helm chart runs inside pods.
    #[command(hide = true)]
    Kubernetes {
        /// The subcommand to run.
        #[command(subcommand)]
        command: KubernetesCommand,
    },
    /// Check the object store for tiered and diskless topics, and rebuild lost objects.
    #[command(subcommand)]
    Store(StoreCommand),
    /// Inspect the files of a partition log, or have the brokers check their logs for damage.
    Log {
        /// The subcommand to run.
        #[command(subcommand)]
        command: LogCommand,
    },
    /// Show the controller quorum, the brokers, and partitions that have no leader or too few in-sync replicas.
    Status(StatusArgs),
    /// Check whether a node is ready, so that it is safe to restart the next one. If not, print the reason and exit
    /// with code 3.
    Ready {
        /// The address of the node's metrics.listener.
        #[arg(value_name = "HOST:PORT", default_value = "127.0.0.1:9404")]
        node: Address,
    },
    /// Measure throughput, latency and broker CPU use. `bench compare` runs the same benchmark against Apache Kafka.
    Bench(BenchArgs),
    /// Inject node failures under load, restore the nodes, and report the impact and whether any record was lost.
    Drill(DrillArgs),
    /// Restart all nodes without an outage, or show whether a node can be restarted.
    #[command(subcommand)]
    Roll(RollCommand),
    /// List every configuration key, and whether it is supported, rejected or ignored.
    Keys,
    /// Print a shell completion script.
    Completion {
        /// The shell to print the script for.
        shell: clap_complete::Shell,
    },
}

#[cfg(test)]
mod tests {
    use super::*;
    use cli_admin::config::target::ConfigTarget;
    use cli_client::offsets::OffsetSpec;
    use std::path::PathBuf;

    #[test]
    fn the_command_line_is_well_formed() {
        Cli::parser().debug_assert();
    }

    #[test]
    fn up_defaults_to_three_controllers_and_three_brokers() {
        let Command::Up(args) = Cli::parse_from(["millrace", "up"]).command else {
            panic!("up is up")
        };
        assert_eq!((args.controllers, args.brokers, args.port), (3, 3, 9092));
        assert_eq!(args.dir, PathBuf::from("./millrace-data"));
    }

    #[test]
    fn set_is_repeatable_and_values_may_contain_equals_signs() {
        let line = ["millrace", "up", "--set", "a.b=c=d", "--set", "e="];
        let Command::Up(args) = Cli::parse_from(line).command else {
            panic!("up is up")
        };
        let text = |text: &str| text.to_owned();
        assert_eq!(args.sets, [(text("a.b"), text("c=d")), (text("e"), text(""))]);
    }

    #[test]
    fn bootstrap_takes_a_list_and_json_is_a_global_flag() {
        let line = [
            "millrace",
            "topic",
            "list",
            "--bootstrap",
            "a:1,[::1]:2",
            "--json",
        ];
        let cli = Cli::parse_from(line);
        let Command::Topic {
            command: TopicCommand::List { at, .. },
        } = cli.command
        else {
            panic!("list is list")
        };
        assert_eq!(
            cli_io::parse::flatten_lists(&at.bootstrap)
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>(),
            ["a:1", "[::1]:2"]
        );
        assert!(cli.json);
    }

    #[test]
    fn config_target_round_trips() {
        for text in ["topic:orders", "topic:a:b", "broker:3", "brokers"] {
            assert_eq!(text.parse::<ConfigTarget>().unwrap().to_string(), text);
        }
    }

    #[test]
    fn watch_interval_defaults_to_two_seconds() {
        let Command::Status(args) = Cli::parse_from(["millrace", "status", "--watch"]).command else {
            panic!("status is status")
        };
        assert_eq!(args.watch, Some(2));
    }

    #[test]
    fn negative_offset_is_not_parsed_as_an_option() {
        let line = ["millrace", "consume", "t", "--offset", "-5"];
        let Command::Consume(args) = Cli::parse_from(line).command else {
            panic!("consume is consume")
        };
        assert_eq!(args.start(), OffsetSpec::BeforeLatest(5));
    }

    #[test]
    fn transaction_abort_requires_exactly_one_complete_target() {
        let is_understood = |words: &str| {
            let line = format!("millrace transaction abort {words}");
            Cli::try_parse_from(line.split_whitespace()).is_ok()
        };
        assert!(is_understood("billing --execute"));
        assert!(is_understood("--topic t --partition 0 --start-offset 5"));
        assert!(is_understood("--topic t --partition 0 --producer-id 7"));
        for words in [
            "",
            "--topic t --partition 0",
            "--topic t --start-offset 5",
            "--partition 0 --start-offset 5",
            "--topic t --partition 0 --start-offset 5 --producer-id 7",
            "billing --topic t --partition 0 --start-offset 5",
            "billing --partition 0",
            "billing --producer-id 7",
            "billing --execute --dry-run",
        ] {
            assert!(!is_understood(words), "{words}");
        }
    }

    #[test]
    fn usage_errors_exit_with_code_two() {
        for line in [
            &["millrace"][..],
            &["millrace", "down"],
            &["millrace", "up", "--set", "novalue"],
            &["millrace", "up", "--brokers", "0"],
            &["millrace", "topic", "delete"],
            &["millrace", "topic", "create", "t", "--partitions", "0"],
            &["millrace", "status", "--bootstrap", "nowhere"],
            &["millrace", "status", "--watch", "--check"],
            &["millrace", "produce"],
            &["millrace", "produce", "t", "--acks", "2"],
            &["millrace", "produce", "t", "--compression", "zip"],
            &["millrace", "consume", "t", "--offset", "middle"],
            &["millrace", "consume", "t", "--group", "g", "--partition", "1"],
            &["millrace", "consume", "t", "--format", "%x"],
            &["millrace", "config", "get", "orders"],
            &["millrace", "config", "set", "broker:x", "a=b"],
            &["millrace", "log", "dump"],
            &["millrace", "completion", "abacus"],
            &[
                "millrace", "acl", "add", "--allow", "alice", "--to", "read", "--topic", "t",
            ],
            &[
                "millrace", "acl", "add", "--allow", "User:a", "--to", "fly", "--topic", "t",
            ],
            &[
                "millrace",
                "acl",
                "add",
                "--deny",
                "User:a",
                "--producer",
                "--topic",
                "t",
            ],
        ] {
            assert_eq!(Cli::try_parse_from(line).unwrap_err().exit_code(), 2, "{line:?}");
        }
    }
}
