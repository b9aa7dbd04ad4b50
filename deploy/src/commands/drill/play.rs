//! One step of a drill: all is well, the blow falls, the cluster gets over it, the nodes come back, all is well again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};
use wire::ErrorCode;
use wire::messages::create_partitions::CreatePartitionsTopic;
use wire::messages::elect_leaders::TopicPartitions;
use wire::messages::{CreatePartitionsRequest, ElectLeadersRequest};

use super::hands::Hands;
use super::health::{self, Healthy};
use super::onlookers::{Onlookers, Seen};
use super::plan::{Blow, Node, QUORUM_MIN, Step};
use super::report::{Event, Phase, Played, Point, millis};
use super::stage::{PATIENCE, Stage};
use crate::cluster::access::Access;
use crate::cluster::again::{Again, PAUSE};
use crate::cluster::client::Client;
use crate::cluster::quorum::Quorum;
use crate::cluster::refusal::refuse;
use crate::cluster::voters;
use crate::outcome::Failure;

/// How long all is left alone before a blow, and watched after the cluster has got over it.
const CALM: Duration = Duration::from_secs(1);
/// A plot has a point for each.
const POINT_EVERY: Duration = Duration::from_millis(100);
const LOOK_EVERY: Duration = Duration::from_millis(5);
/// How long a cluster may take to get over a blow, or to be whole again, while the load is written.
pub const RECOVERY_MAX: Duration = Duration::from_secs(600);

/// When the brokers knew of a blow, and what followed.
struct Outcome {
    /// A change that was asked for after it was answered.
    changed: Option<Duration>,
    known: Duration,
    written: Duration,
}

/// Plays a step on a cluster that is well, and leaves it so. `controllers` is where they tell of themselves, if they do.
///
/// # Errors
/// When a node cannot be hit or brought back, or the cluster does not recover.
pub async fn step(
    stage: &Arc<Stage>,
    hands: &mut Hands,
    controllers: Option<&Access>,
    (round, step): (u16, Step),
    cluster: &mut Healthy,
) -> Result<Played, Failure> {
    let onlookers = match controllers {
        Some(named) => Onlookers::at(Quorum::find(named, named.brokers.clone()).await?, stage, step),
        None => Onlookers::default(),
    };
    sleep(CALM).await;
    if let Some(active) = step.replaced {
        hands.strike(Blow::Kill, &[Node::controller(active)]).await?;
        replaced(stage, active).await?;
    }
    hands.aim(step.blow, &step.nodes()).await?;
    *onlookers.seen.lock() = Seen::default();
    let zero = stage.now();
    let is_needed = cluster.controllers.len() < QUORUM_MIN;
    let outcome = timeout(RECOVERY_MAX, strike(stage, hands, step, is_needed, &onlookers)).await;
    let outcome =
        outcome.map_err(|_| Failure::Refused(format!("the cluster does not get over it: {step}")))??;
    sleep(CALM).await;
    let (seen, end) = (onlookers.seen.lock().clone(), stage.now());
    drop(onlookers);
    hands.bring_back(|_| true).await?;
    *cluster = health::within(&stage.access_without(None), RECOVERY_MAX).await?;
    lead_as_preferred(stage).await?;
    let (mut phases_ms, events) = phases(&seen, &outcome, zero);
    let ledger = stage.ledger.lock();
    phases_ms.insert(Phase::Gap, millis(ledger.longest_gap(zero, end).0));
    phases_ms.insert(Phase::GapOnReturn, millis(ledger.longest_gap(end, stage.now()).0));
    let starts = (0..).map(|count| zero - CALM + POINT_EVERY * count);
    let point = |from: Duration| Point {
        at_ms: millis(from + CALM - zero).cast_signed() - millis(CALM).cast_signed(),
        records: ledger.records_between(from, from + POINT_EVERY),
    };
    let timeline = starts
        .take_while(|from| *from + POINT_EVERY <= end)
        .map(point)
        .collect();
    Ok(Played {
        round,
        what: step.to_string(),
        phases_ms,
        events,
        timeline,
    })
}

/// A controller that the quorum needs is started again at once: nothing can be decided before.
async fn strike(
    stage: &Stage,
    hands: &mut Hands,
    step: Step,
    is_needed: bool,
    onlookers: &Onlookers,
) -> Result<Outcome, Failure> {
    let zero = stage.now();
    let partitions = 1 + stage
        .views
        .lock()
        .values()
        .map(|view| view.partitions)
        .max()
        .unwrap_or(0);
    let struck = async {
        hands.strike(step.blow, &step.nodes()).await?;
        if is_needed {
            hands
                .bring_back(|node| step.controller.map(Node::controller) == Some(node))
                .await?;
        }
        match step.broker {
            Some(_) => Ok::<_, Failure>(None),
            None => grow(stage, partitions).await.map(|()| Some(stage.now())),
        }
    };
    let is_known = || match step.broker {
        Some(id) => stage.all_see(step.broker, |view| !view.relied_on.contains(&id)),
        None => stage.all_see(None, |view| partitions <= view.partitions),
    };
    let (changed, known) = tokio::try_join!(struck, async {
        Ok(until(|| is_known().then(|| stage.now())).await)
    })?;
    // Producers need no controller. With a broker, what they were answered before it was given up says nothing.
    let committed = onlookers.seen.lock().committed;
    let from = step
        .broker
        .map_or(zero, |_| committed.unwrap_or(known).min(known));
    let written = until(|| stage.ledger.lock().all_written_since(from)).await;
    Ok(Outcome {
        changed,
        known,
        written,
    })
}

async fn until<T>(found: impl Fn() -> Option<T>) -> T {
    loop {
        if let Some(found) = found() {
            return found;
        }
        sleep(LOOK_EVERY).await;
    }
}

/// Where two nodes are hit, a phase is over when it is for both. What must have come first is not put later for the way it took
/// to be seen.
fn phases(seen: &Seen, outcome: &Outcome, zero: Duration) -> (BTreeMap<Phase, u64>, Vec<Event>) {
    let since = |at: Duration| millis(at.saturating_sub(zero));
    let committed = seen.committed.or(outcome.changed).map(|at| at.min(outcome.known));
    let decided = seen.decided.as_ref().map(|(at, _)| *at).or(seen.committed);
    let elected = decided.max(seen.successor.map(|(at, _)| at)).min(committed);
    let noticed = seen.leader_missed.max(seen.doubted.or(decided)).min(elected);
    let all = [
        (Phase::Noticed, noticed),
        (Phase::Elected, elected),
        (Phase::Committed, committed),
        (Phase::Known, Some(outcome.known)),
        (Phase::Written, Some(outcome.written)),
    ];
    let events = [
        seen.leader_missed
            .map(|at| (at, "the active controller is missed".to_owned())),
        seen.successor
            .map(|(at, id)| (at, format!("controller {id} is active"))),
        seen.doubted.map(|at| (at, "the broker is missed".to_owned())),
        seen.decided
            .as_ref()
            .map(|(at, why)| (*at, format!("its partitions go on without it: {why}"))),
    ];
    let mut events: Vec<Event> = events
        .into_iter()
        .flatten()
        .map(|(at, what)| Event {
            at_ms: since(at),
            what,
        })
        .collect();
    events.sort_by_key(|event| event.at_ms);
    (
        all.into_iter()
            .filter_map(|(phase, at)| Some((phase, since(at?))))
            .collect(),
        events,
    )
}

async fn connect(stage: &Stage) -> Result<Client, Failure> {
    let mut client = Client::connect(&stage.access_without(None)).await?;
    client.wait_at_most(PATIENCE);
    Ok(client)
}

/// Gives the topic one more partition: something that only an active controller can do, and that every broker shows.
async fn grow(stage: &Stage, partitions: usize) -> Result<(), Failure> {
    let count = i32::try_from(partitions).expect("partitions are few");
    let topics = vec![CreatePartitionsTopic {
        name: stage.topic.clone(),
        count,
        assignments: None,
    }];
    let question = CreatePartitionsRequest {
        topics,
        timeout_ms: 2_500,
        validate_only: false,
    };
    loop {
        let answer = async { Ok::<_, Failure>(connect(stage).await?.ask(3, &question).await?.1) }.await;
        match answer.as_ref().map(|answer| answer.results.first()) {
            // An attempt before has made it.
            Ok(Some(it)) if it.error_code == ErrorCode::INVALID_PARTITIONS => return Ok(()),
            Ok(Some(it)) if !it.error_code.is_retriable() => {
                return refuse(it.error_code, it.error_message.as_deref(), &stage.topic);
            }
            _ => sleep(LOOK_EVERY).await,
        }
    }
}

/// Comes back as soon as a broker knows of an active controller other than this one.
async fn replaced(stage: &Stage, old: i32) -> Result<(), Failure> {
    let look = async || {
        voters::describe(&mut connect(stage).await?)
            .await
            .map(|(log, _)| log.leader_id)
    };
    let is_open = |active: &Result<i32, Failure>| !active.as_ref().is_ok_and(|id| ![old, -1].contains(id));
    let active = Again::every(LOOK_EVERY)
        .within(RECOVERY_MAX)
        .settled(look, is_open)
        .await;
    match is_open(&active) {
        true => Err(Failure::Refused(format!("no controller takes over from {old}"))),
        false => Ok(()),
    }
}

/// A broker that is back leads nothing, and the next blow would cost nothing. Other topics are left to the cluster.
async fn lead_as_preferred(stage: &Stage) -> Result<(), Failure> {
    let partitions = stage.leaders.borrow().keys().copied().collect();
    let question = ElectLeadersRequest {
        topic_partitions: Some(vec![TopicPartitions {
            topic: stage.topic.clone(),
            partitions,
        }]),
        timeout_ms: 2_500,
        ..Default::default()
    };
    let mut again = Again::every(PAUSE).within(RECOVERY_MAX);
    while !stage.all_see(None, |view| view.is_as_preferred) {
        let why = format!("{} is not led by its preferred replicas", stage.topic);
        if again.is_over() {
            return Err(Failure::Refused(why));
        }
        if let Ok((_, answer)) = connect(stage).await?.ask(2, &question).await
            && !answer.error_code.is_retriable()
        {
            refuse(answer.error_code, None, &why)?;
        }
        again.after(async || why).await;
    }
    warm_up(stage).await;
    Ok(())
}

/// Comes back when every partition has been written once more.
pub async fn warm_up(stage: &Stage) {
    let from = stage.now();
    until(|| stage.ledger.lock().all_written_since(from)).await;
}
