//! Carries moves out, some at a time, and says how far it is. It looks at the cluster anew for each round: brokers and topics come
//! and go meanwhile.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::Args;
use host::{Clock as _, OsClock};
use ids::Moment;
use wire::ErrorCode;
use wire::messages::AlterPartitionReassignmentsRequest;
use wire::messages::alter_partition_reassignments::{ReassignablePartition, ReassignableTopic};

use super::picture::{Name, Picture, Placed};
use super::plan::Targets;
use super::throttles::Throttles;
use crate::cluster::access::Access;
use crate::cluster::again::Again;
use crate::cluster::ask::CHANGE_TIMEOUT_MS;
use crate::cluster::client::Client;
use crate::cluster::refusal::refuse_change;
use crate::outcome::Failure;
use crate::terminal::table::{counted, numbers, sized};
use crate::terminal::tell;

/// Between two rounds.
const PAUSE: Duration = Duration::from_millis(500);
/// So many rounds in a row may fail, once one has not: a broker that is restarted is back by then.
const FAILURES_MAX: usize = 120;
/// Between two lines of progress.
const TOLD_EVERY: Duration = Duration::from_secs(3);
/// Partitions in one request.
const REQUEST_MAX: usize = 1_000;
/// What leaves nothing to be done for a partition.
const OVERTAKEN: [ErrorCode; 2] = [
    ErrorCode::NO_REASSIGNMENT_IN_PROGRESS,
    ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
];

/// How fast replicas move.
#[derive(Clone, Copy, Debug, Args)]
pub struct Pace {
    /// Bytes a second that each broker sends and fetches for the moves; more than is written to the partitions that move.
    #[arg(long, value_name = "BYTES", default_value_t = 50_000_000, value_parser = clap::value_parser!(u64).range(1..1 << 62))]
    pub throttle: u64,
    /// How many partitions are copied at a time.
    #[arg(long, value_name = "N", default_value_t = 50, value_parser = clap::value_parser!(u16).range(1..=500))]
    pub at_once: u16,
}

/// Looks and acts until a round says that all is done.
///
/// # Errors
/// That of the first round, or of the last of many.
pub async fn in_rounds(
    access: &Access,
    mut round: impl AsyncFnMut(&mut Client, Picture) -> Result<bool, Failure>,
) -> Result<(), Failure> {
    let (mut access, mut again, mut failures_left) = (access.clone(), Again::every(PAUSE), 0);
    loop {
        let done = async {
            let mut client = Client::connect(&access).await?;
            let picture = Picture::take(&mut client).await?;
            // The broker that was named may be one that goes.
            for address in picture
                .brokers
                .values()
                .flat_map(|holder| &holder.access)
                .flat_map(|own| &own.brokers)
            {
                if !access.brokers.contains(address) {
                    access.brokers.push(address.clone());
                }
            }
            round(&mut client, picture).await
        };
        match done.await {
            Ok(true) => return Ok(()),
            Ok(false) => {
                failures_left = FAILURES_MAX;
                again.is_well();
            }
            Err(failure) if failures_left == 0 => return Err(failure),
            Err(failure) => {
                failures_left -= 1;
                again.still(&failure.to_string());
            }
        }
        again.pause().await;
    }
}

/// The moves of one command.
#[derive(Debug)]
pub struct Mover {
    pace: Pace,
    throttles: Throttles,
    /// What it has begun, or found in progress.
    pub moved: BTreeSet<Name>,
    clock: OsClock,
    told_at: Option<Moment>,
}

impl Mover {
    /// One that has moved nothing yet.
    pub fn at(pace: Pace) -> Mover {
        Mover {
            pace,
            throttles: Throttles::default(),
            moved: BTreeSet::new(),
            clock: OsClock::new(),
            told_at: None,
        }
    }

    /// Begins as many of the open moves as may run beside those in progress that are `awaited`. True when nothing is left of
    /// either, and the throttles are lifted.
    ///
    /// # Errors
    /// When the broker does not answer or refuses.
    pub async fn go_on(
        &mut self,
        client: &mut Client,
        picture: &Picture,
        open: Targets,
        awaited: impl Fn(&Placed) -> bool,
    ) -> Result<bool, Failure> {
        let running = picture
            .partitions
            .iter()
            .filter(|(_, placed)| placed.is_moving() && awaited(placed));
        let running: Targets = running
            .map(|(name, placed)| (name.clone(), placed.target.clone()))
            .collect();
        if open.is_empty() && running.is_empty() {
            self.throttles.lift(client, picture).await?;
            return Ok(true);
        }
        self.tell(picture, &running, &open);
        let copies = |(name, target): &(Name, Vec<i32>)| {
            target
                .iter()
                .any(|id| !picture.partitions[name].target.contains(id))
        };
        let (copied, reordered): (Targets, Targets) = open.into_iter().partition(copies);
        let free = usize::from(self.pace.at_once).saturating_sub(running.len());
        let wave: Targets = copied.into_iter().take(free).chain(reordered).collect();
        self.throttles
            .set(client, self.pace.throttle, picture, &wave)
            .await?;
        self.moved.extend(running.into_keys().chain(wave.keys().cloned()));
        reassign(
            client,
            wave.into_iter().map(|(name, target)| (name, Some(target))),
        )
        .await?;
        Ok(false)
    }

    fn tell(&mut self, picture: &Picture, running: &Targets, open: &Targets) {
        let now = self.clock.now();
        if self.told_at.is_some_and(|at| now.since(at) < TOLD_EVERY) {
            return;
        }
        self.told_at = Some(now);
        let left = counted(running.len() + open.len(), "partition");
        let bytes = sized(to_copy(picture, running) + to_copy(picture, open));
        let is_away = |id: &i32| {
            picture
                .brokers
                .get(id)
                .is_none_or(|holder| holder.access.is_none())
        };
        let away: BTreeSet<i32> = running.values().flatten().copied().filter(is_away).collect();
        let away = match away.is_empty() {
            true => String::new(),
            false => format!(
                "; these brokers of theirs do not answer: {}",
                numbers(&Vec::from_iter(away))
            ),
        };
        tell(&format!(
            "{left} and {bytes} left to move, {} in progress{away}",
            running.len()
        ));
    }
}

/// The bytes that are still to be copied for these targets.
pub fn to_copy(picture: &Picture, targets: &Targets) -> u64 {
    let lacking = targets.iter().flat_map(|(name, target)| {
        let placed = &picture.partitions[name];
        let new = target
            .iter()
            .filter(|id| placed.adding.contains(id) || !placed.target.contains(id));
        new.map(|id| placed.lacking(*id))
    });
    lacking.sum()
}

/// Cancels the moves in progress that are meant; false if there are none.
///
/// # Errors
/// When the broker does not answer or refuses.
pub async fn cancel(
    client: &mut Client,
    picture: &Picture,
    is_meant: impl Fn(&Placed) -> bool,
) -> Result<bool, Failure> {
    let meant = || {
        picture
            .partitions
            .iter()
            .filter(|(_, placed)| placed.is_moving() && is_meant(placed))
    };
    reassign(client, meant().map(|(name, _)| (name.clone(), None))).await?;
    Ok(meant().next().is_some())
}

async fn reassign(
    client: &mut Client,
    targets: impl Iterator<Item = (Name, Option<Vec<i32>>)>,
) -> Result<(), Failure> {
    let topics = targets.map(|((name, partition_index), replicas)| ReassignableTopic {
        name,
        partitions: vec![ReassignablePartition {
            partition_index,
            replicas,
        }],
    });
    for some in topics.collect::<Vec<_>>().chunks(REQUEST_MAX) {
        let question = AlterPartitionReassignmentsRequest {
            timeout_ms: CHANGE_TIMEOUT_MS,
            // Somebody else may have begun a move since the picture was taken.
            allow_replication_factor_change: false,
            topics: some.to_vec(),
        };
        let (_, answer) = client.ask(1, &question).await?;
        refuse_change(
            answer.error_code,
            answer.error_message.as_deref(),
            "replicas cannot be moved",
        )?;
        for topic in &answer.responses {
            for one in topic
                .partitions
                .iter()
                .filter(|one| !OVERTAKEN.contains(&one.error_code))
            {
                let what = format!("{}-{}", topic.name, one.partition_index);
                refuse_change(one.error_code, one.error_message.as_deref(), &what)?;
            }
        }
    }
    Ok(())
}
