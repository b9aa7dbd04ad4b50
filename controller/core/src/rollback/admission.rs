//! Keeps brokers that followed a lost history out of the cluster. Such a broker would set aside the logs of every topic
//! that is unknown here, and its epochs mean something else here even where the numbers match.

use ids::{BrokerId, PartitionId};
use metadata::image::Image;
use metadata::rollback::BrokerLineage;

use crate::command::Command;
use crate::mutants::{self, Mutant};
use crate::refusal::Refusal;

/// Checks that the broker that sent a command may take part in this history.
///
/// # Errors
/// [`Refusal::RolledBack`] until an operator accepts the rollback, and then [`Refusal::RejoinRequired`] until the broker
/// has reported its logs.
pub fn check(image: &Image, lineage: Option<&BrokerLineage>, command: &Command) -> Result<(), Refusal> {
    let broker = match command {
        Command::RegisterBroker(command) => command.broker,
        Command::Heartbeat(command) => command.broker,
        Command::AlterPartition(command) => command.broker,
        Command::AssignDirectories(command) => command.broker,
        Command::AllocateProducerIds { broker, .. } | Command::CommitRemote { broker, .. } => *broker,
        _ => return Ok(()),
    };
    if let Some(lineage) = lineage.filter(|lineage| has_diverged(image, lineage)) {
        check_accepted(image, broker, lineage)?;
        return Err(Refusal::RejoinRequired(broker));
    }
    let is_replica = |id: PartitionId| {
        image
            .partition(id)
            .is_some_and(|partition| partition.replicas.contains(&broker))
    };
    let must_report = match command {
        // An earlier report is from another process, and the disk may have changed since.
        Command::RegisterBroker(_) => image.rollback.deferred.keys().copied().any(is_replica),
        Command::Heartbeat(heartbeat) if !heartbeat.want_fence && !heartbeat.want_shutdown => {
            image.rollback.unreported_by(broker).any(is_replica)
        }
        _ => false,
    };
    if must_report {
        return Err(Refusal::RejoinRequired(broker));
    }
    Ok(())
}

/// Returns true if the broker cannot simply continue with this image, which must contain every committed batch.
#[must_use]
pub fn has_diverged(image: &Image, broker: &BrokerLineage) -> bool {
    broker.is_from_other_quorum || followed_lost_history(image, broker)
}

/// Returns true if the broker has seen a batch that this image lacks.
#[must_use]
pub fn followed_lost_history(image: &Image, broker: &BrokerLineage) -> bool {
    if mutants::is_selected(Mutant::RollbackComparesOnlyOffsets) {
        return image.next_offset < broker.lineage.next_offset;
    }
    !image.lineage().contains(&broker.lineage)
}

/// Checks that an operator has accepted the loss of the history that a diverged broker followed.
///
/// # Errors
/// [`Refusal::RolledBack`].
pub fn check_accepted(image: &Image, broker: BrokerId, theirs: &BrokerLineage) -> Result<(), Refusal> {
    let fork = image.lineage().fork_offset(&theirs.lineage);
    let is_accepted = image
        .rollback
        .last
        .is_some_and(|last| last.is_accepted && fork <= last.offset);
    if is_accepted || theirs.is_discarded {
        Ok(())
    } else {
        Err(rolled_back(image, broker, theirs))
    }
}

/// Returns the error for a diverged broker.
#[must_use]
pub fn rolled_back(image: &Image, broker: BrokerId, theirs: &BrokerLineage) -> Refusal {
    let end = theirs.lineage.next_offset;
    let term = theirs.lineage.last_term;
    let evidence = if theirs.is_from_other_quorum {
        "this quorum was bootstrapped or restored after the broker last followed one".to_owned()
    } else {
        format!(
            "it followed the log up to offset {end} in term {term}, and the two histories differ from offset {} on",
            image.lineage().fork_offset(&theirs.lineage)
        )
    };
    Refusal::RolledBack { broker, evidence }
}
