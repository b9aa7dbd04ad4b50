//! `millrace store rebuild-manifest`: rebuilds the manifest of a partition from its segments.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use clap::Args;
use cli_client::metadata_history::{HistoryDepth, MetadataHistory};
use cli_client::options::{ControllerArgs, parse_partition};
use cli_client::quorum::Quorum;
use cli_client::{Cluster, describe, recovery, sizes};
use cli_io::error::CliError;
use cli_io::terminal::progress::WaitReporter;
use cli_io::terminal::table::{format_bytes, pluralize};
use cli_io::terminal::{self, Style, escape_control, print, print_json, print_lines};
use host::{Clock as _, Entropy as _, OsClock, OsEntropy};
use ids::{Offset, PartitionId, PartitionIndex};
use metadata::image::Image;
use object_store_client::{Store, StoreErrorKind};
use remote_log::keys::IDENTITY;
use remote_log::{RebuildClient, RebuildError, RebuildPlan, VerifiedSegments};
use serde_json::{Value, json};
use tokio::runtime::Handle;

use super::identity::read_identity;
use super::objects::{list_all, request_failed};
use super::open::StoreConfigArgs;

/// A leader that keeps committing its pointer makes the plan outdated. Each further plan reads only the new segments.
const PLANS_MAX: usize = 10;
/// The maximum number of gaps and of objects in the text output.
const LISTED_MAX: usize = 20;

/// Options of `rebuild-manifest`.
#[derive(Debug, Args)]
pub struct RebuildManifestArgs {
    /// The partition, such as orders-0.
    #[arg(value_name = "TOPIC-PARTITION", value_parser = parse_partition)]
    partition: (String, i32),
    #[command(flatten)]
    store: StoreConfigArgs,
    #[command(flatten)]
    at: ControllerArgs,
    /// Continue without the records that no intact segment has. Consumers then skip their offsets.
    #[arg(long)]
    accept_gaps: bool,
    /// Upload and commit the manifest; without this flag, only show the plan.
    #[arg(long)]
    execute: bool,
    /// Only show the plan. This is the default without --execute.
    #[arg(long, conflicts_with = "execute")]
    dry_run: bool,
}

/// Shows the plan, and executes it if requested.
///
/// # Errors
/// Fails if the store is not the cluster's, or there are gaps that were not accepted.
pub async fn run(args: &RebuildManifestArgs, style: Style) -> Result<(), CliError> {
    let store = Arc::new(args.store.open()?);
    let quorum = args.at.quorum().await?;
    let image = load_image(&quorum).await?;
    let partition = find_partition(args, &image)?;
    check_store(&store, &image).await?;
    let plan = current_plan(args, &store, &quorum, partition, image).await?;
    let name = format!("{}-{}", args.partition.0, args.partition.1);
    let is_allowed = args.accept_gaps || plan.gaps.is_empty();
    let executes = args.execute && is_allowed && !plan.is_intact;
    let summary = to_json(args, &plan, executes);
    if style == Style::Text {
        print_lines(plan_lines(&name, &plan));
        terminal::check_stdout()?;
    }
    let next_step = next_step(&name, &plan, executes);
    if executes {
        let write = move |client: &mut BlockingClient| {
            plan.write(client, OsEntropy.next_u64() as u32, OsClock::new().wall().0)
        };
        let log = BlockingClient::run(&store, write).await?;
        recovery::replace_remote_log(&quorum, partition, log).await?;
    }
    if style == Style::Json {
        print_json(&summary);
    }
    if args.execute && !is_allowed {
        return Err(CliError::Failed(format!("nothing was changed. {next_step}")));
    }
    if style == Style::Text {
        print(&next_step);
    }
    Ok(())
}

async fn load_image(quorum: &Quorum) -> Result<Image, CliError> {
    let history = MetadataHistory::open(quorum, HistoryDepth::Latest).await?;
    history.replay(|_| {}).await
}

fn find_partition(args: &RebuildManifestArgs, image: &Image) -> Result<PartitionId, CliError> {
    let (name, index) = &args.partition;
    let found = image.topic_by_name(name).map(|topic| PartitionId {
        topic: topic.id,
        index: PartitionIndex(*index),
    });
    let name = escape_control(name);
    match found.filter(|id| image.partition(*id).is_some()) {
        Some(id) if image.is_tiered(id.topic) => Ok(id),
        Some(_) => Err(CliError::Failed(format!(
            "{name} is neither tiered nor diskless, so it has no manifest"
        ))),
        None => Err(CliError::Failed(format!(
            "there is no partition {name}-{index}; `millrace topic list` shows the topics"
        ))),
    }
}

/// In another bucket, every segment would seem to be lost.
async fn check_store(store: &Store, image: &Image) -> Result<(), CliError> {
    let finding = match read_identity(store).await? {
        Ok(identity)
            if image
                .remote
                .store
                .is_some_and(|store| store.id == identity.store_id) =>
        {
            return Ok(());
        }
        Ok(_) => "names another store".to_owned(),
        Err(problem) => problem.to_string(),
    };
    Err(CliError::Failed(format!(
        "this may not be the cluster's object store, because its object `{IDENTITY}` {finding}; check --store-config"
    )))
}

/// Returns a plan for a pointer that was still current after its segments were read.
async fn current_plan(
    args: &RebuildManifestArgs,
    store: &Arc<Store>,
    quorum: &Quorum,
    partition: PartitionId,
    mut image: Image,
) -> Result<RebuildPlan, CliError> {
    let mut verified = VerifiedSegments::default();
    for _ in 0..PLANS_MAX {
        let version = image.remote.log(partition).version;
        let local_start = leader_local_start(args, &image, partition).await?;
        let scan = move |client: &mut BlockingClient| {
            let plan = RebuildPlan::new(client, &image, partition, local_start, &mut verified)?;
            Ok((plan, verified))
        };
        let (plan, now_verified) = BlockingClient::run(store, scan).await?;
        verified = now_verified;
        image = load_image(quorum).await?;
        if image.remote.log(partition).version == version {
            return Ok(plan);
        }
    }
    Err(CliError::Failed(
        "the remote log keeps changing; stop the partition's producers, and run this command again"
            .to_owned(),
    ))
}

/// Returns the offset that the remote log must reach. Only after a rollback can the pointer be short of it.
async fn leader_local_start(
    args: &RebuildManifestArgs,
    image: &Image,
    partition: PartitionId,
) -> Result<Offset, CliError> {
    let leader = image.partition(partition).and_then(|state| state.leader);
    if leader.is_none() || image.is_diskless(partition.topic) || !image.is_remote_log_stale(partition) {
        return Ok(Offset::ZERO);
    }
    let (name, index) = &args.partition;
    let query = async {
        let mut cluster = Cluster::connect(&args.at.bootstrap.conn_config()?).await?;
        cluster.metadata(&[]).await?;
        let topics = describe::describe_topics(cluster.any(), std::slice::from_ref(name)).await?;
        let topics: Vec<_> = topics.iter().collect();
        let sizes = sizes::query(&mut cluster, &topics, None, leader.map(|id| id.0)).await;
        let tiers = sizes.tiers.get(name).and_then(|partitions| partitions.get(index));
        let start = tiers.map(|tiers| Offset(tiers.local_start_offset));
        start.ok_or_else(|| CliError::Failed("the leader does not report its log".to_owned()))
    };
    query.await.map_err(|error: CliError| {
        CliError::Failed(format!(
            "{error}\nthe rebuild needs to know where the leader's local log starts; name a broker with --bootstrap"
        ))
    })
}

fn plan_lines(name: &str, plan: &RebuildPlan) -> Vec<String> {
    let mut lines = Vec::new();
    for object in plan.unreadable().iter().take(LISTED_MAX) {
        lines.push(format!("{object}."));
    }
    let mut found = format!("{name} has {}", pluralize(plan.segments(), "intact segment"));
    if plan.segments() > 0 {
        found += &format!(
            " with {}, for offsets {}",
            format_bytes(plan.size_bytes()),
            format_range(&plan.offsets)
        );
    }
    lines.push(found + ".");
    for gap in plan.gaps.iter().take(LISTED_MAX) {
        lines.push(format!(
            "Gap: no intact segment has offsets {}.",
            format_range(gap)
        ));
    }
    if plan.gaps.len().max(plan.unreadable().len()) > LISTED_MAX {
        lines.push("There are more; --json lists all.".to_owned());
    }
    if !plan.is_intact && plan.forgets_producers() {
        lines.push(
            "The last producer snapshot is lost, so a producer's retry may be written twice.".to_owned(),
        );
    }
    lines
}

fn next_step(name: &str, plan: &RebuildPlan, executes: bool) -> String {
    if plan.is_intact {
        "The manifest is intact, so there is nothing to rebuild.".to_owned()
    } else if executes {
        format!("Rebuilt the manifest of {name}. The leader deletes the objects that it does not list.")
    } else if plan.gaps.is_empty() {
        "With --execute, these segments become the remote log.".to_owned()
    } else {
        let offsets: i64 = plan.gaps.iter().map(|gap| gap.end.0 - gap.start.0).sum();
        format!(
            "Restore the objects if you can. With --execute --accept-gaps, the partition continues without {}, whose \
             records are lost unless retention or compaction had removed them.",
            pluralize(offsets, "offset")
        )
    }
}

fn format_range(offsets: &Range<Offset>) -> String {
    format!("{} to {}", offsets.start, offsets.end.0 - 1)
}

fn to_json(args: &RebuildManifestArgs, plan: &RebuildPlan, executed: bool) -> Value {
    let range = |offsets: &Range<Offset>| json!({ "start": offsets.start.0, "end": offsets.end.0 });
    let unreadable = plan.unreadable().iter().map(|object| object.key.as_str());
    json!({
        "topic": args.partition.0,
        "partition": args.partition.1,
        "offsets": range(&plan.offsets),
        "segments": plan.segments(),
        "bytes": plan.size_bytes(),
        "gaps": plan.gaps.iter().map(range).collect::<Vec<_>>(),
        "unreadable": unreadable.collect::<Vec<_>>(),
        "was_intact": plan.is_intact,
        "executed": executed,
    })
}

/// Sends the requests of a rebuild from a thread that may block.
struct BlockingClient {
    store: Arc<Store>,
    runtime: Handle,
    progress: WaitReporter,
}

impl BlockingClient {
    async fn run<T: Send + 'static>(
        store: &Arc<Store>,
        work: impl FnOnce(&mut Self) -> Result<T, RebuildError> + Send + 'static,
    ) -> Result<T, CliError> {
        let mut client = Self {
            store: Arc::clone(store),
            runtime: Handle::current(),
            progress: WaitReporter::start(),
        };
        let result = task::run_blocking(move || work(&mut client)).await;
        result.map_err(|error| CliError::Failed(error.0))
    }
}

impl RebuildClient for BlockingClient {
    fn list(&mut self, prefix: &str) -> Result<Vec<(String, u64)>, RebuildError> {
        let listed = self.runtime.block_on(list_all(&self.store, prefix));
        listed.map_err(|error| RebuildError(error.to_string()))
    }

    fn get(&mut self, key: &str, range: Range<u64>) -> Result<Option<Bytes>, RebuildError> {
        match self.runtime.block_on(self.store.get(key, range)) {
            Ok(bytes) => Ok(Some(bytes)),
            Err(error) if error.kind == StoreErrorKind::NotFound => Ok(None),
            Err(error) => Err(RebuildError(request_failed(key, &error).to_string())),
        }
    }

    fn put(&mut self, key: &str, parts: Vec<Bytes>) -> Result<(), RebuildError> {
        let written = self.runtime.block_on(self.store.put(key, parts));
        written.map_err(|error| RebuildError(request_failed(key, &error).to_string()))
    }

    fn report_progress(&mut self, verified: usize, segments: usize) {
        self.progress
            .maybe_report(&format!("verified {verified} of {segments} segments"));
    }
}
