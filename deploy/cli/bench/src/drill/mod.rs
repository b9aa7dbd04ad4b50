//! `millrace drill`: injects node failures into a cluster under load and reports their impact.
//!
//! `plan` chooses the faults and targets, `health` checks that the cluster can tolerate them, and `node_control` applies
//! them. `load` writes records and logs them in `acks`, sharing state through `context`. `run_step` times one step,
//! `observers` watches the controllers, and `report` formats the results.
//!
//! However a drill ends, it first restores every faulted node.

mod acks;
pub mod args;
mod context;
mod health;
mod load;
mod observers;
mod plan;
mod repair;
mod report;
mod run_step;

use std::sync::Arc;
use std::time::Duration;

use cli_client::connection_config::ConnectionConfig;
use cli_client::diskless::diskless_topics;
use cli_client::restart_lease::{RestartLeases, tool_name};
use cli_client::{Cluster, producer_id, temp_topic};
use cli_io::command::CommandFuture;
use cli_io::error::CliError;
use cli_io::terminal::interrupt::Interrupt;
use cli_io::terminal::list::join_first;
use cli_io::terminal::{Style, eprint, print_dry_run};
use cli_nodes::node_control::{NodeControl, controller_node};
use futures::StreamExt as _;
use futures::future::join_all;
use futures::stream::FuturesUnordered;
use task::OwnedTask;
use tokio::time::sleep;

use self::acks::RecordAudit;
use self::args::DrillArgs;
use self::context::DrillContext;
use self::health::HealthyCluster;
use self::plan::{Drill, DrillKind};
use self::repair::RepairWatch;
use self::report::{Baseline, DrillParams, HtmlOutput, Report, StepResult};

const REPLICAS: i16 = 3;
/// Long enough for every controller to fetch once more, also on a busy machine.
const INITIAL_HEALTH_TIMEOUT: Duration = Duration::from_secs(10);
const LIMIT_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A drill that has passed its checks.
struct PreparedDrill<'a> {
    args: &'a DrillArgs,
    drill: Drill,
    conn_config: ConnectionConfig,
    /// The connection to the controllers, if they are reachable.
    leases: Option<RestartLeases>,
    injector: NodeControl,
    cluster: HealthyCluster,
}

/// Runs a drill and prints the report.
///
/// # Errors
/// Fails if the drill is rejected, exceeds its limit, finds records that differ from those acknowledged, or is slower
/// than its baseline.
pub fn run(args: &DrillArgs, style: Style) -> CommandFuture<'_> {
    Box::pin(execute(args, style))
}

async fn execute(args: &DrillArgs, style: Style) -> Result<(), CliError> {
    let drill = Drill {
        kind: args.kind,
        broker: args.broker,
        after_failover: args.after_failover,
        only: args.only,
    };
    let baseline = args
        .baseline
        .as_deref()
        .map(|path| Baseline::read(path, &drill.to_string()))
        .transpose()?;
    let page = args
        .html
        .as_deref()
        .map(|path| HtmlOutput::from_path(path, style))
        .transpose()?;
    if args.kind == DrillKind::BrokerLoss && args.nodes.pods {
        let reason = "broker-loss cannot use --pods, because Kubernetes restarts a killed container; use a --hook that keeps the pod down";
        return Err(CliError::usage(reason));
    }
    let prepared = PreparedDrill::check(args, drill).await?;
    if args.kind == DrillKind::BrokerLoss {
        repair_watch(args)
            .check(&prepared.conn_config, &prepared.cluster, args.broker)
            .await?;
    }
    if args.dry_run {
        temp_topic::validate(&prepared.conn_config, "drill", args.partitions.into(), REPLICAS).await?;
        print_dry_run(&format!("run the drill {drill}"), style);
        return Ok(());
    }
    let mut report = prepared.run().await?;
    if let Some(baseline) = baseline {
        report.compare(&baseline, args.tolerance);
    }
    report.print(style, page)
}

fn repair_watch(args: &DrillArgs) -> RepairWatch<'_> {
    RepairWatch {
        at: &args.at,
        timeout: args.repair_timeout,
    }
}

impl<'a> PreparedDrill<'a> {
    /// Checks the preconditions without changing anything.
    async fn check(args: &'a DrillArgs, drill: Drill) -> Result<Self, CliError> {
        let reject = |reason: String| CliError::Failed(format!("the drill was not started: {reason}"));
        let conn_config = args.nodes.conn_config(&args.at.bootstrap)?;
        Cluster::connect(&conn_config).await?;
        let cluster = health::wait_healthy(&conn_config, INITIAL_HEALTH_TIMEOUT).await;
        let cluster = cluster.map_err(|reason| {
            reject(format!(
                "the cluster is not healthy: {reason}; run `millrace status` for details"
            ))
        })?;
        if cluster.brokers.len() < REPLICAS as usize {
            return Err(reject(format!(
                "a drill needs {REPLICAS} brokers, but the cluster has {}",
                cluster.brokers.len()
            )));
        }
        let injector = NodeControl::new(&args.nodes, &cluster.cluster_id, cluster.hosts(), args.limit)?;
        let topology = cluster.topology(&injector).await?;
        if let Some(reason) = drill.validate(&topology) {
            return Err(CliError::usage(reason));
        }
        // Later targets depend on elections, so check every candidate.
        let is_target = |id: &i32| {
            drill.steps(&topology, 0).iter().any(|step| step.broker.is_some())
                && drill.broker.is_none_or(|chosen| chosen == *id)
        };
        let targets: Vec<i32> = cluster.brokers.keys().copied().filter(is_target).collect();
        if !args.allow_unavailable
            && let topics @ [_, ..] = &cluster.topics_requiring(&conn_config, &targets).await?[..]
        {
            let topics = join_first(topics, 1);
            return Err(reject(format!(
                "topic {topics} would reject writes while a broker is down; raise the replication \
                 factor above min.insync.replicas, or pass --allow-unavailable"
            )));
        }
        let controllers = args
            .at
            .quorum_with(&conn_config)
            .await
            .map(|quorum| RestartLeases {
                controllers: quorum.addresses(),
                tool: Some(tool_name("drill")),
                isr_margin: 0,
            });
        let controllers = controllers.inspect_err(|_| {
            eprint(
                "warning: cannot query the controllers directly, so only the phases visible to brokers and \
             producers are timed, and the drill takes no restart lease",
            );
        });
        Ok(Self {
            args,
            drill,
            conn_config,
            leases: controllers.ok(),
            injector,
            cluster,
        })
    }

    async fn run(mut self) -> Result<Report, CliError> {
        let mut interrupt = Interrupt::new()?;
        let partitions = usize::from(self.args.partitions);
        let batches = u32::from(self.args.partitions) * (1000 / load::BATCH_INTERVAL.subsec_millis());
        let batch_records = (self.args.throughput / batches).max(1);
        let name =
            temp_topic::create(&self.conn_config, "drill", self.args.partitions.into(), REPLICAS).await?;
        let mut cluster = Cluster::connect(&self.conn_config).await?;
        let topic = cluster.topic(&name).await?;
        let producer = producer_id::init(&mut cluster).await?;
        let goal_ms = self.goal_ms(&mut cluster, &name).await?;
        let ctx = Arc::new(DrillContext::new(
            &self.conn_config,
            self.cluster.brokers.clone(),
            topic,
            batch_records,
        ));
        // A panic must not end the command before it has restored the nodes.
        let _pollers: Vec<_> = ctx
            .brokers
            .keys()
            .map(|id| OwnedTask(task::spawn_isolated(Arc::clone(&ctx).poll_metadata(*id))))
            .collect();
        let write = |partition| load::write(Arc::clone(&ctx), partition, producer, batch_records);
        let mut writers: FuturesUnordered<_> = (0..partitions)
            .map(|partition| OwnedTask(task::spawn_isolated(write(partition))))
            .collect();
        let mut steps = Vec::new();
        let limit = self.args.limit;
        let mut stopped = tokio::select! {
            outcome = self.run_rounds(&ctx, &mut steps) => outcome.err().map(|reason| reason.to_string()),
            reason = wait_limit_exceeded(&ctx, limit) => Some(reason),
            Some(ended) = writers.next() => Some(ended.map_or_else(|| "a writer panicked".to_owned(), |Err(reason)| reason.to_string())),
            () = interrupt.recv() => Some("interrupted by a signal".to_owned()),
        };
        join_all(writers.into_iter().map(OwnedTask::stop)).await;
        let end = async {
            if let Some(reason) = &mut stopped {
                eprint(&format!("stopping: {reason}; restoring all nodes"));
                self.restore_cluster().await?;
            }
            load::read_back(&ctx).await
        };
        let records = tokio::select! {
            records = end => records,
            () = interrupt.recv() => Err(CliError::Failed("interrupted by a second signal".to_owned())),
        };
        let records = records.map_err(|reason| {
            CliError::Failed(format!(
                "{reason}\n{}topic {name} was not deleted",
                self.injector.unrestored_report()
            ))
        })?;
        self.delete_or_keep_topic(&name, &records).await;
        let setting = DrillParams {
            drill: self.drill.to_string(),
            cluster_id: self.cluster.cluster_id,
            controllers: self.cluster.controllers.len(),
            brokers: self.cluster.brokers.len(),
            partitions,
            records_per_second: batch_records * batches,
            goal_ms,
            limit_ms: report::millis(limit),
        };
        Ok(Report::new(setting, steps, records, stopped))
    }

    async fn delete_or_keep_topic(&self, name: &str, records: &RecordAudit) {
        if !records.is_intact() {
            eprint(&format!("topic {name} is kept for investigation"));
        } else if let Err(reason) = temp_topic::delete(&self.conn_config, name).await {
            eprint(&format!("warning: cannot delete topic {name}: {reason}"));
        }
    }

    async fn goal_ms(&self, cluster: &mut Cluster, topic: &str) -> Result<Option<u64>, CliError> {
        let diskless = diskless_topics(cluster.any(), vec![topic.to_owned()]).await?;
        Ok(if diskless.contains(topic) {
            self.drill.diskless_goal_ms()
        } else {
            self.drill.goal_ms()
        })
    }

    async fn run_rounds(
        &mut self,
        ctx: &Arc<DrillContext>,
        results: &mut Vec<StepResult>,
    ) -> Result<(), CliError> {
        run_step::warm_up(ctx).await;
        for round in 1..=self.args.rounds {
            for step in self.drill.steps(
                &self.cluster.topology(&self.injector).await?,
                usize::from(round - 1),
            ) {
                eprint(&format!("round {round} of {}: {step}", self.args.rounds));
                if let Some(leases) = &self.leases {
                    for node in step.nodes().into_iter().chain(step.replaced.map(controller_node)) {
                        leases.acquire(node, run_step::RECOVERY_TIMEOUT).await?;
                    }
                }
                if step.awaits_repair {
                    // The balancer does not replace a broker that holds a lease.
                    self.release_leases().await?;
                }
                let controllers = self.leases.as_ref().map(|leases| &leases.controllers);
                results.push(
                    run_step::run(
                        ctx,
                        &mut self.injector,
                        controllers,
                        (round, step),
                        &mut self.cluster,
                        &repair_watch(self.args),
                    )
                    .await?,
                );
                self.release_leases().await?;
            }
        }
        Ok(())
    }

    /// Releases this drill's leases. A node that was only paused would otherwise keep its lease until it expires.
    async fn release_leases(&self) -> Result<(), CliError> {
        match &self.leases {
            Some(leases) => leases.release(self.cluster.hosts().into_keys()).await,
            None => Ok(()),
        }
    }

    async fn restore_cluster(&mut self) -> Result<(), CliError> {
        self.injector.restore(|_| true).await?;
        health::wait_healthy(&self.conn_config, run_step::RECOVERY_TIMEOUT).await?;
        self.release_leases().await
    }
}

/// Returns when a partition has had no acknowledgement for longer than `limit`.
async fn wait_limit_exceeded(ctx: &DrillContext, limit: Duration) -> String {
    let mut checked_at = Duration::ZERO;
    loop {
        sleep(LIMIT_POLL_INTERVAL).await;
        let now = ctx.now();
        let (gap, partition) = ctx
            .acks
            .lock()
            .longest_gap(std::mem::replace(&mut checked_at, now), now);
        if gap > limit {
            return format!(
                "{}-{partition} had no acknowledgement within the --limit of {} s",
                ctx.topic,
                limit.as_secs_f64()
            );
        }
    }
}
