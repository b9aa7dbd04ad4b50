//! The arguments of `millrace mirror`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use cli_client::fan_out::BrokerFanOut;
use cli_client::options::{BootstrapArgs, parse_config_entry};
use cli_io::address::Address;
use cli_io::duration::parse_duration;
use cli_io::error::CliError;
use cli_io::parse::{CommaList, flatten_lists};
use cli_io::quantity::size_in;
use metadata::mirror::MirrorSettings;

/// A broker may wait for an unresponsive source several times before it responds.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// Mirror subcommands.
#[derive(Debug, Subcommand)]
pub enum MirrorCommand {
    /// Show how much a mirror would copy, and what the source uses that would not follow. Changes nothing.
    Plan {
        /// The mirror's settings.
        #[command(flatten)]
        settings: SettingsArgs,
        /// Connection options.
        #[command(flatten)]
        bootstrap: BootstrapArgs,
    },
    /// Start to copy topics and committed offsets from a source cluster. The topics reject writes until the promotion.
    Create {
        /// The mirror.
        #[command(flatten)]
        change: ChangeArgs,
        /// The mirror's settings.
        #[command(flatten)]
        settings: SettingsArgs,
    },
    /// Change the settings that are given, such as the throttle or the source's credentials.
    #[command(visible_alias = "alter")]
    Update(UpdateArgs),
    /// Show the lag, the progress and the problems of mirrors.
    #[command(visible_aliases = ["describe", "list"])]
    Status(StatusArgs),
    /// Stop copying until `resume`. The topics stay readable, and still reject writes.
    Pause(ChangeArgs),
    /// Continue a paused mirror.
    Resume(ChangeArgs),
    /// Read both clusters and compare the checksums of their records. Exits with 3 if they differ.
    Verify(VerifyArgs),
    /// Delete the records of some partitions here, and copy them again. The other partitions continue.
    Recopy(RecopyArgs),
    /// Wait for zero lag and a quiet source, copy the committed offsets, and make the topics writable. This is final.
    Promote(PromoteArgs),
    /// Go back after a promotion: write the records since then to the source, and set its groups to the same records.
    CopyBack(CopyBackArgs),
    /// Delete a mirror. The topics of a promoted mirror stay.
    Delete {
        /// The mirror.
        #[command(flatten)]
        change: ChangeArgs,
        /// Delete a mirror that is not promoted, together with its topics in this cluster.
        #[arg(long)]
        delete_topics: bool,
    },
}

/// A mirror in this cluster.
#[derive(Debug, Args)]
pub struct MirrorArgs {
    /// The name of the mirror.
    pub name: String,
    /// Connection options.
    #[command(flatten)]
    pub bootstrap: BootstrapArgs,
}

/// A mirror that a command changes.
#[derive(Debug, Args)]
pub struct ChangeArgs {
    /// The mirror.
    #[command(flatten)]
    pub mirror: MirrorArgs,
    /// Check the change without making it.
    #[arg(long)]
    pub dry_run: bool,
}

/// Connects to the brokers of this cluster.
pub(super) async fn connect(bootstrap: &BootstrapArgs) -> Result<BrokerFanOut, CliError> {
    BrokerFanOut::connect(&bootstrap.conn_config()?, REQUEST_TIMEOUT).await
}

/// The way to the source cluster.
#[derive(Debug, Args)]
pub struct SourceArgs {
    /// Brokers of the source cluster, as comma-separated HOST:PORT. Overrides bootstrap.servers in --source-config.
    #[arg(long, value_name = "HOST:PORT")]
    pub source: Vec<CommaList<Address>>,
    /// A client.properties file for the source: bootstrap.servers, security.protocol, ssl.*, sasl.*
    #[arg(long, value_name = "FILE")]
    pub source_config: Option<PathBuf>,
}

/// The settings of a mirror.
#[derive(Debug, Args)]
pub struct SettingsArgs {
    /// The source cluster.
    #[command(flatten)]
    pub source: SourceArgs,
    /// Topics to mirror, by name.
    #[arg(short, long, value_name = "NAME", alias = "topics")]
    pub topic: Vec<CommaList<String>>,
    /// Mirror every topic whose whole name matches, now or later; '.*' matches all.
    #[arg(long, value_name = "REGEX")]
    pub include: Option<String>,
    /// Topics that --include must not select.
    #[arg(long, value_name = "REGEX")]
    pub exclude: Option<String>,
    /// Copy the committed offsets of these groups only [default: all groups]
    #[arg(long, value_name = "REGEX")]
    pub groups: Option<String>,
    /// Also copy the ACLs of these topics, and those of all groups and transactional IDs.
    #[arg(long)]
    pub acls: bool,
    /// The bytes per second that each broker may fetch, such as 50MiB [default: no limit]
    #[arg(long, value_name = "SIZE", value_parser = size_in(1024_u64..=1 << 40))]
    pub throttle: Option<u64>,
    /// The replication factor of new topics [default: the source's, at least default.replication.factor]
    #[arg(short, long, value_name = "COUNT", value_parser = clap::value_parser!(i32).range(1..=32767))]
    pub replication_factor: Option<i32>,
    /// A topic config that takes the place of the source's, such as remote.storage.enable=true. May be repeated.
    #[arg(long, value_name = "KEY=VALUE", value_parser = parse_config_entry)]
    pub topic_config: Vec<(String, String)>,
}

impl SettingsArgs {
    /// Returns `base` with the settings that are given, other than those of the source.
    pub(super) fn applied_to(&self, mut base: MirrorSettings) -> MirrorSettings {
        if !self.topic.is_empty() {
            base.topics = flatten_lists(&self.topic).into_iter().collect();
        }
        for (given, pattern) in [
            (&self.include, &mut base.include),
            (&self.exclude, &mut base.exclude),
            (&self.groups, &mut base.groups),
        ] {
            *pattern = given.clone().or(pattern.take());
        }
        base.copies_acls |= self.acls;
        base.throttle = self.throttle.or(base.throttle);
        base.replication_factor = self.replication_factor.or(base.replication_factor);
        base.topic_configs.extend(self.topic_config.iter().cloned());
        base
    }
}

/// Options of `mirror update`.
#[derive(Debug, Args)]
pub struct UpdateArgs {
    /// The mirror.
    #[command(flatten)]
    pub change: ChangeArgs,
    /// The settings to change.
    #[command(flatten)]
    pub settings: SettingsArgs,
    /// Remove the throttle.
    #[arg(long, conflicts_with = "throttle")]
    pub no_throttle: bool,
    /// Stop copying ACLs. Those that were copied stay.
    #[arg(long, conflicts_with = "acls")]
    pub no_acls: bool,
    /// Remove a key that --topic-config has set, so that the source's value follows again. May be repeated.
    #[arg(long, value_name = "KEY")]
    pub no_topic_config: Vec<String>,
}

/// Options of `mirror status`.
#[derive(Debug, Args)]
pub struct StatusArgs {
    /// The name of a mirror [default: all mirrors]
    pub name: Option<String>,
    /// Connection options.
    #[command(flatten)]
    pub bootstrap: BootstrapArgs,
    /// List every partition.
    #[arg(long)]
    pub partitions: bool,
    /// Copy new topics, configs, ACLs and committed offsets first, which otherwise happens every 5 seconds.
    #[arg(long, requires = "name")]
    pub sync: bool,
}

/// Options of `mirror verify`.
#[derive(Debug, Args)]
pub struct VerifyArgs {
    /// The mirror.
    #[command(flatten)]
    pub mirror: MirrorArgs,
    /// The source cluster. Brokers never return its credentials.
    #[command(flatten)]
    pub source: SourceArgs,
    /// Compare these topics only.
    #[arg(short, long, value_name = "NAME", alias = "topics")]
    pub topic: Vec<CommaList<String>>,
}

/// Options of `mirror recopy`.
#[derive(Debug, Args)]
pub struct RecopyArgs {
    /// The mirror.
    #[command(flatten)]
    pub mirror: MirrorArgs,
    /// The partitions, such as orders-0 [default: those that are stopped or may have missed a tombstone]
    #[arg(value_name = "TOPIC-PARTITION")]
    pub partitions: Vec<CommaList<String>>,
    /// Delete the records. Without this, the command only shows how many there are.
    #[arg(long)]
    pub execute: bool,
    /// Only show the plan. This is the default without --execute.
    #[arg(long, conflicts_with = "execute")]
    pub dry_run: bool,
}

/// Options of `mirror copy-back`.
#[derive(Debug, Args)]
pub struct CopyBackArgs {
    /// The mirror.
    #[command(flatten)]
    pub mirror: MirrorArgs,
    /// The source cluster. Its principal needs Read and Write on the topics, and Read on the groups.
    #[command(flatten)]
    pub source: SourceArgs,
    /// Write to the source. Without this, the command only shows what it would write.
    #[arg(long)]
    pub execute: bool,
    /// Only show the plan. This is the default without --execute.
    #[arg(long, conflicts_with = "execute")]
    pub dry_run: bool,
    /// Write even if the source has got other records since the promotion. The copies follow them, and replace their keys.
    #[arg(long)]
    pub force: bool,
    /// Leave out _schemas, and copy records even if the source lacks their schemas or has others under their IDs.
    #[arg(long)]
    pub skip_schemas: bool,
}

/// Options of `mirror promote`.
#[derive(Debug, Args)]
pub struct PromoteArgs {
    /// The mirror.
    #[command(flatten)]
    pub mirror: MirrorArgs,
    /// The source cluster, for the list of differences. Brokers never return its credentials.
    #[command(flatten)]
    pub source: SourceArgs,
    /// Promote at once, as for a source that is lost, and list what may be missing.
    #[arg(long)]
    pub force: bool,
    /// Wait and report as usual, but do not promote.
    #[arg(long)]
    pub dry_run: bool,
    /// The time in which the source must get no record and no offset commit.
    #[arg(long, value_name = "DURATION", default_value = "2s", value_parser = parse_duration)]
    pub quiet_period: Duration,
    /// Fail, without any change, if the mirror is not ready within this time.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
    pub timeout: Duration,
}
