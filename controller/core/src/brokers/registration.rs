//! Broker registration: decides which process may use a broker ID, and assigns its epoch (R1.1–R1.9).
//!
//! A new incarnation starts fenced. The old incarnation's partitions are updated in the same decision, before the
//! registration record. If the controller fails in between, the broker must retry, but it is never half registered.

use ids::{BrokerEpoch, DirectoryId};
use metadata::feature::METADATA_VERSION;
use metadata::image::{Broker, Image};
use metadata::min_isr;
use metadata::record::{BrokerRegistered, LevelRange, Record};

use crate::command::{RegisterBroker, Reply};
use crate::decision::{Decision, DecisionContext};
use crate::leaders::broker_changes::{self, ShutdownKind};
use crate::liveness::{BrokerLiveness, IdOwnership};
use crate::mutants::{self, Mutant};
use crate::refusal::Refusal;

/// Registers a broker process.
///
/// # Errors
/// The first row of R1.1 that applies.
pub fn register(
    context: &DecisionContext<'_>,
    liveness: &BrokerLiveness,
    command: &RegisterBroker,
) -> Result<Decision, Refusal> {
    let image = context.image;
    if let Some(given) = &command.cluster_id
        && *given != context.settings.cluster_id
    {
        return Err(Refusal::InconsistentClusterId {
            held: context.settings.cluster_id.clone(),
            given: given.clone(),
        });
    }
    let existing = image.brokers.get(&command.broker).map(AsRef::as_ref);
    check_id_available(context, liveness, command, existing)?;
    validate_directories(image, command)?;
    validate_features(image, command)?;
    Ok(match existing {
        Some(existing) if existing.incarnation == command.incarnation => {
            amend_registration(command, existing)
        }
        _ => register_new_incarnation(context, command, existing),
    })
}

/// Checks row 3 of R1.1, with the exceptions for fast restarts. A live session holds its ID, unless the holder said
/// goodbye, was fenced or was shutting down. The ID is also free if the holder's stream broke (or never reconnected
/// after a failover) and the new process has the same directories, which two live processes cannot share.
fn check_id_available(
    context: &DecisionContext<'_>,
    liveness: &BrokerLiveness,
    command: &RegisterBroker,
    existing: Option<&Broker>,
) -> Result<(), Refusal> {
    let Some(existing) = existing.filter(|existing| existing.incarnation != command.incarnation) else {
        return Ok(());
    };
    let ownership = liveness.id_ownership(command.broker, existing.epoch, context.now, context.settings);
    let is_free = match ownership {
        IdOwnership::Free => true,
        IdOwnership::StreamBroken => existing.in_controlled_shutdown || same_directories(command, existing),
        IdOwnership::Live => false,
    };
    if is_free {
        return Ok(());
    }
    Err(Refusal::DuplicateBrokerRegistration {
        broker: command.broker,
        held: existing.incarnation,
        epoch: existing.epoch,
    })
}

fn same_directories(command: &RegisterBroker, existing: &Broker) -> bool {
    let sorted = |ids: &[DirectoryId]| {
        let mut ids = ids.to_vec();
        ids.sort_unstable();
        ids
    };
    sorted(&command.directories) == sorted(&existing.directories)
}

/// Checks row 5 of R1.1.
fn validate_directories(image: &Image, command: &RegisterBroker) -> Result<(), Refusal> {
    let invalid = |reason: String| {
        Err(Refusal::InvalidRegistration {
            broker: command.broker,
            reason,
        })
    };
    if command.directories.is_empty() {
        return invalid("it has no log directory".to_owned());
    }
    for (at, directory) in command.directories.iter().enumerate() {
        if directory.is_reserved() {
            return invalid(format!("the directory id {directory} is reserved"));
        }
        if command.directories[..at].contains(directory) {
            return invalid(format!("the directory {directory} is listed twice"));
        }
        let owner = image
            .brokers
            .iter()
            .find(|(id, broker)| **id != command.broker && broker.directories.contains(directory));
        if let Some((owner, _)) = owner {
            return invalid(format!("the directory {directory} belongs to broker {owner}"));
        }
    }
    Ok(())
}

/// Checks rows 6 to 8 of R1.1.
fn validate_features(image: &Image, command: &RegisterBroker) -> Result<(), Refusal> {
    let unsupported = |feature: &str, level: i16, offered: String| {
        Err(Refusal::UnsupportedVersion {
            broker: command.broker,
            feature: feature.to_owned(),
            level,
            offered,
        })
    };
    for (name, range) in &command.features {
        let level = image.feature_level(name);
        if !range.contains(level) {
            let LevelRange { min, max } = *range;
            return unsupported(name, level, format!("{min} to {max}"));
        }
    }
    let is_listed = |name: &str| command.features.iter().any(|(listed, _)| listed == name);
    if !is_listed(METADATA_VERSION) {
        return Err(Refusal::InvalidRegistration {
            broker: command.broker,
            reason: format!("it does not report a supported range for {METADATA_VERSION}"),
        });
    }
    for (name, level) in &image.features {
        if !is_listed(name) {
            return unsupported(name, *level, "no level of that feature".to_owned());
        }
    }
    Ok(())
}

/// Re-registers the same incarnation (R1.5). Its reported properties are replaced; its epoch and state are kept.
fn amend_registration(command: &RegisterBroker, existing: &Broker) -> Decision {
    let record = BrokerRegistered {
        registered_at: Some(existing.registered_at),
        fenced: existing.fenced,
        in_controlled_shutdown: existing.in_controlled_shutdown,
        ..registration_record(command, existing.epoch)
    };
    let reply = Reply::Registered {
        epoch: existing.epoch,
    };
    Decision::with_records(vec![Record::BrokerRegistered(record)], reply)
}

/// Registers a new incarnation (R1.3, R1.6). Its epoch is the metadata offset of the decision.
fn register_new_incarnation(
    context: &DecisionContext<'_>,
    command: &RegisterBroker,
    existing: Option<&Broker>,
) -> Decision {
    let epoch = BrokerEpoch(context.image.next_offset.0);
    let mut records = previous_incarnation_records(context, command, existing);
    if let (None, Some(joining)) = (existing, command.static_min_isr) {
        let controller = context.settings.node.min_isr();
        records.extend(min_isr::record_for_new_broker(context.image, controller, joining));
    }
    records.push(Record::BrokerRegistered(registration_record(command, epoch)));
    let reason = match existing {
        None => "started",
        Some(existing)
            if !existing
                .directories
                .iter()
                .all(|id| command.directories.contains(id)) =>
        {
            "restarted with a different disk"
        }
        Some(existing) if had_clean_shutdown(command, existing) => "restarted",
        Some(_) => "restarted after an unclean shutdown",
    };
    Decision::with_records(records, Reply::Registered { epoch })
        .splittable()
        .with_reason(reason)
}

fn previous_incarnation_records(
    context: &DecisionContext<'_>,
    command: &RegisterBroker,
    existing: Option<&Broker>,
) -> Vec<Record> {
    let image = context.image;
    let settings = context.settings;
    let is_trusted = existing.is_some_and(|existing| had_clean_shutdown(command, existing))
        || mutants::is_selected(Mutant::UncleanRestartKeepsItsPlace);
    let shutdown = if is_trusted {
        ShutdownKind::Clean
    } else {
        ShutdownKind::Unclean
    };
    broker_changes::handle_broker_restart(image, settings, command.broker, shutdown, &command.directories)
}

/// Returns true if the logs of the registered incarnation can be trusted (R1.6): it shut down cleanly, or exited before
/// it learned its epoch. The second case arises because a registration may be decided after its sender has exited.
fn had_clean_shutdown(command: &RegisterBroker, existing: &Broker) -> bool {
    command.previous_epoch == Some(existing.epoch)
        || command.unserved_incarnations.contains(&existing.incarnation)
}

fn registration_record(command: &RegisterBroker, epoch: BrokerEpoch) -> BrokerRegistered {
    let mut features = command.features.clone();
    features.sort_by(|one, other| one.0.cmp(&other.0));
    BrokerRegistered {
        broker: command.broker,
        epoch,
        registered_at: None,
        incarnation: command.incarnation,
        endpoints: command.endpoints.clone(),
        features,
        rack: command.rack.clone(),
        static_min_isr: command.static_min_isr,
        has_object_store: command.has_object_store,
        is_ephemeral: command.is_ephemeral,
        directories: command.directories.clone(),
        fenced: true,
        in_controlled_shutdown: false,
    }
}
