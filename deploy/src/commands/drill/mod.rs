//! `millrace drill`: takes nodes away from a cluster under load, and reports what that cost.
//!
//! `plan` says what is done to whom and `hands` do it; `health` says whether it may be. On the `stage` the `load` is written into the
//! `ledger`; `play` times one step, with `onlookers` at the controllers; `report` tells it.
//!
//! However a drill ends, every node that it took away is brought back first.

pub mod args;
mod hands;
mod health;
mod ledger;
mod load;
mod onlookers;
mod plan;
mod play;
mod report;
mod stage;

use std::sync::Arc;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::sleep;

use self::args::DrillArgs;
use self::hands::Hands;
use self::health::Healthy;
use self::plan::Drill;
use self::report::{Baseline, Page, Played, Report, Setting};
use self::stage::Stage;
use crate::cluster::access::Access;
use crate::cluster::{Cluster, producer_id, scratch};
use crate::outcome::Failure;
use crate::terminal::interrupt::Interrupt;
use crate::terminal::{Style, tell};

const REPLICAS: i16 = 3;
/// Enough for the controllers to be heard once more.
const FIRST_LOOK: Duration = Duration::from_secs(3);
const LIMIT_LOOK_EVERY: Duration = Duration::from_millis(20);

/// A drill that may begin.
struct Ready<'a> {
    args: &'a DrillArgs,
    drill: Drill,
    access: Access,
    /// Where the controllers tell of themselves.
    controllers: Option<Access>,
    hands: Hands,
    cluster: Healthy,
}

/// Plays a drill and tells how it went.
///
/// # Errors
/// When it is refused, stopped at its limit, finds records that are not as acknowledged, or is slower than its baseline.
pub async fn run(args: &DrillArgs, style: Style) -> Result<(), Failure> {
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
        .map(|path| Page::at(path, style))
        .transpose()?;
    let mut report = Ready::check(args, drill).await?.play().await?;
    if let Some(baseline) = baseline {
        report.compare(&baseline, args.tolerance);
    }
    report.tell(style, page)
}

impl<'a> Ready<'a> {
    /// Changes nothing.
    async fn check(args: &'a DrillArgs, drill: Drill) -> Result<Self, Failure> {
        let refused = |why: String| Failure::Refused(format!("nothing was done: {why}"));
        let access = Hands::access(args)?;
        Cluster::connect(&access).await?;
        let cluster = health::within(&access, FIRST_LOOK).await;
        let cluster = cluster.map_err(|why| {
            refused(format!(
                "the cluster is not healthy: {why}; `millrace status` shows more"
            ))
        })?;
        if cluster.brokers.len() < REPLICAS as usize {
            return Err(refused(format!(
                "a drill needs {REPLICAS} brokers, and there are {}",
                cluster.brokers.len()
            )));
        }
        let hands = Hands::of(args, &cluster)?;
        let cast = hands.cast(&cluster).await?;
        if let Some(why) = drill.objection(&cast) {
            return Err(Failure::Usage(vec![why]));
        }
        // Which broker is next depends on elections.
        let may_hit = |id: &i32| {
            drill.steps(&cast, 0).iter().any(|it| it.broker.is_some())
                && drill.broker.is_none_or(|it| it == *id)
        };
        let hit: Vec<i32> = cluster.brokers.keys().copied().filter(may_hit).collect();
        if !args.allow_unavailable
            && let [first, more @ ..] = &cluster.needing(&access, &hit).await?[..]
        {
            let more = if more.is_empty() {
                String::new()
            } else {
                format!(" and {} more", more.len())
            };
            return Err(refused(format!(
                "{first}{more} cannot be written while a broker is away; give it more replicas than min.insync.replicas, \
                 or say --allow-unavailable"
            )));
        }
        let controllers = args
            .at
            .quorum_by(&access)
            .await
            .map(|quorum| access.to(quorum.members.into_iter().map(|(address, _)| address).collect()));
        let controllers = controllers.inspect_err(|_| {
            tell("warning: the controllers cannot be asked themselves, so only what brokers and producers see is timed");
        });
        Ok(Self {
            args,
            drill,
            access,
            controllers: controllers.ok(),
            hands,
            cluster,
        })
    }

    async fn play(mut self) -> Result<Report, Failure> {
        let mut interrupt = Interrupt::new()?;
        let partitions = usize::from(self.args.partitions);
        let batches = u32::from(self.args.partitions) * (1000 / load::BATCH_EVERY.subsec_millis());
        let batch_records = (self.args.throughput / batches).max(1);
        let name = scratch::create(&self.access, "drill", self.args.partitions.into(), REPLICAS).await?;
        let mut cluster = Cluster::connect(&self.access).await?;
        let (topic, producer) = (cluster.topic(&name).await?, producer_id::new(&mut cluster).await?);
        let stage = Arc::new(Stage::new(
            &self.access,
            self.cluster.brokers.clone(),
            topic,
            batch_records,
        ));
        let _asking: JoinSet<()> = stage
            .brokers
            .keys()
            .map(|id| Arc::clone(&stage).keep_asking(*id))
            .collect();
        let write = |partition| load::write(Arc::clone(&stage), partition, producer, batch_records);
        let mut writers: JoinSet<_> = (0..partitions).map(write).collect();
        let (mut steps, limit) = (Vec::new(), self.args.limit);
        let mut stopped = tokio::select! {
            played = self.rounds(&stage, &mut steps) => played.err().map(|why| why.to_string()),
            why = limit_broken(&stage, limit) => Some(why),
            Some(ended) = writers.join_next() => Some(ended.map_or_else(|why| why.to_string(), |Err(why)| why.to_string())),
            () = interrupt.next() => Some("it was told to stop".to_owned()),
        };
        writers.shutdown().await;
        let end = async {
            if let Some(why) = &mut stopped {
                tell(&format!("stopping: {why}; every node is brought back"));
                self.hands.bring_back(|_| true).await?;
                health::within(&self.access, play::RECOVERY_MAX).await?;
            }
            load::read_back(&stage).await
        };
        let records = tokio::select! {
            records = end => records,
            () = interrupt.next() => Err(Failure::Refused("it was told to stop again".to_owned())),
        };
        let records =
            records.map_err(|why| Failure::Refused(format!("{why}\n{}{name} is left", self.hands.owed())))?;
        match records.is_whole() {
            true => scratch::delete(&self.access, &name)
                .await
                .unwrap_or_else(|why| tell(&format!("warning: {name} is left: {why}"))),
            false => tell(&format!("{name} is kept, to be looked into")),
        }
        let setting = Setting {
            drill: self.drill.to_string(),
            cluster_id: self.cluster.cluster_id,
            controllers: self.cluster.controllers.len(),
            brokers: self.cluster.brokers.len(),
            partitions,
            records_per_second: batch_records * batches,
            goal_ms: self.drill.goal_ms(),
            limit_ms: report::millis(limit),
        };
        Ok(Report::of(setting, steps, records, stopped))
    }

    async fn rounds(&mut self, stage: &Arc<Stage>, played: &mut Vec<Played>) -> Result<(), Failure> {
        play::warm_up(stage).await;
        for round in 1..=self.args.rounds {
            for step in self
                .drill
                .steps(&self.hands.cast(&self.cluster).await?, usize::from(round - 1))
            {
                tell(&format!("round {round} of {}: {step}", self.args.rounds));
                let controllers = self.controllers.as_ref();
                played.push(
                    play::step(
                        stage,
                        &mut self.hands,
                        controllers,
                        (round, step),
                        &mut self.cluster,
                    )
                    .await?,
                );
            }
        }
        Ok(())
    }
}

/// Comes back when a partition has had no acknowledgement for too long.
async fn limit_broken(stage: &Stage, limit: Duration) -> String {
    let mut looked = Duration::ZERO;
    loop {
        sleep(LIMIT_LOOK_EVERY).await;
        let now = stage.now();
        let (gap, partition) = stage
            .ledger
            .lock()
            .longest_gap(std::mem::replace(&mut looked, now), now);
        if limit < gap {
            return format!(
                "{}-{partition} had no acknowledgement for the --limit of {} s",
                stage.topic,
                limit.as_secs_f64()
            );
        }
    }
}
