//! Computes the partition changes for a broker that joins or leaves (R1.6, R1.32, R3.80).
//!
//! Only partition records are produced. The caller adds the registration record before or after them.

use std::collections::{BTreeMap, BTreeSet};

use ids::{BrokerEpoch, BrokerId, DirectoryId, PartitionId};
use metadata::image::{Image, LogReport, Partition};
use metadata::record::{BrokerRegistrationChanged, Record};

use super::election::{BrokerOverrides, PartitionChangeBuilder};
use crate::directories::DirectoryLoad;
use crate::election_config::ElectionConfigCache;
use crate::mutants::{self, Mutant};
use crate::settings::Settings;

/// Removes a broker from every ISR and moves its leaderships, for a controlled shutdown or fencing.
#[must_use]
pub fn remove_from_isrs(image: &Image, settings: &Settings, broker: BrokerId) -> Vec<Record> {
    let overrides = BrokerOverrides {
        leaving: Some(broker),
        ..BrokerOverrides::default()
    };
    partition_changes(image, settings, overrides, image.lookup().with_isr_member(broker))
}

/// The way a broker's previous process exited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ShutdownKind {
    /// Its logs are trusted.
    Clean,
    /// Its logs are not trusted.
    Unclean,
}

/// Handles a new incarnation of a broker: removes it from every ISR and, after an unclean shutdown, from every ELR
/// (R1.6).
///
/// A replica whose directory the new process does not have moves to the directory with the fewest replicas (R3.80).
/// Otherwise it would join the ISR but could never lead (R3.12). It starts empty there, so it leaves the ELR even after
/// a clean shutdown. The same applies to a replica that was placed while the broker had no directory. An `UNASSIGNED`
/// replica stays unassigned, because its directory is unknown.
#[must_use]
pub fn handle_broker_restart(
    image: &Image,
    settings: &Settings,
    broker: BrokerId,
    shutdown: ShutdownKind,
    directories: &[DirectoryId],
) -> Vec<Record> {
    let mut load = DirectoryLoad::new(image, broker, directories);
    let is_displaced = |partition: &Partition| {
        let directory = partition.directory_on(broker);
        directory.is_some_and(|directory| {
            directory != DirectoryId::UNASSIGNED && !directories.contains(&directory)
        })
    };
    let lookup = image.lookup();
    let mut partitions: BTreeSet<PartitionId> = lookup.with_isr_member(broker).collect();
    if shutdown == ShutdownKind::Unclean {
        partitions.extend(lookup.with_elr_member(broker));
    }
    let displaced = |id: &PartitionId| {
        image
            .partition(*id)
            .is_some_and(|partition| is_displaced(partition))
    };
    partitions.extend(lookup.assigned_to(broker).filter(displaced));
    let leaving = BrokerOverrides {
        leaving: Some(broker),
        ..BrokerOverrides::default()
    };
    let unclean = BrokerOverrides {
        unclean_shutdown: Some(broker),
        ..BrokerOverrides::default()
    };
    build_changes(image, settings, partitions.into_iter(), |change, partition| {
        if is_displaced(partition) {
            return change
                .with_overrides(unclean)
                .with_empty_directory(broker, load.assign_least_loaded());
        }
        change.with_overrides(match shutdown {
            ShutdownKind::Clean => leaving,
            ShutdownKind::Unclean => unclean,
        })
    })
}

/// Stops relying on a broker's logs that lack records, although it may have shut down cleanly.
///
/// They leave the ELR. A log with a gap leads only because no other could, and leaves the ISR once another has joined.
#[must_use]
pub fn distrust_incomplete_logs(
    image: &Image,
    settings: &Settings,
    broker: BrokerId,
    reports: &[(PartitionId, LogReport)],
) -> Vec<Record> {
    let is_relied_on = |(id, report): &&(PartitionId, LogReport)| {
        image.partition(*id).is_some_and(|state| {
            // Without the ELR, the last ISR member stays listed in its place (R3.17).
            let is_eligible =
                state.elr.contains(&broker) || (state.leader.is_none() && state.isr == [broker]);
            let is_replaceable = state.isr.contains(&broker) && state.isr.len() > 1;
            (report.lacks_records() && is_eligible) || (report.gap_end.is_some() && is_replaceable)
        })
    };
    let partitions: BTreeSet<PartitionId> = reports.iter().filter(is_relied_on).map(|(id, _)| *id).collect();
    build_changes(image, settings, partitions.into_iter(), |change, _| {
        change.with_incomplete_log(broker)
    })
}

/// Elects leaders for the leaderless partitions that a newly unfenced broker can lead.
#[must_use]
pub fn handle_broker_unfenced(image: &Image, settings: &Settings, broker: BrokerId) -> Vec<Record> {
    let overrides = BrokerOverrides {
        unfencing: Some(broker),
        ..BrokerOverrides::default()
    };
    partition_changes(image, settings, overrides, image.lookup().leaderless())
}

/// Elects leaders for leaderless partitions after a configuration change.
#[must_use]
pub fn elect_leaderless(image: &Image, settings: &Settings) -> Vec<Record> {
    partition_changes(
        image,
        settings,
        BrokerOverrides::default(),
        image.lookup().leaderless(),
    )
}

/// Returns the records that fence a broker: partition changes first, the fence last. A long list is split into several
/// batches, and every prefix must be a valid cluster state (R1.32).
#[must_use]
pub fn handle_broker_fenced(
    image: &Image,
    settings: &Settings,
    broker: BrokerId,
    epoch: BrokerEpoch,
) -> Vec<Record> {
    let mut records = remove_from_isrs(image, settings, broker);
    let fence = registration_change(broker, epoch, |change| change.fenced = Some(true));
    if mutants::is_selected(Mutant::FenceBeforeMovingLeaders) {
        records.insert(0, fence)
    } else {
        records.push(fence)
    }
    records
}

/// Removes failed directories from the broker's registration, and removes the broker from the ISRs of the partitions in
/// them (R3.82).
#[must_use]
pub fn handle_directories_offline(
    image: &Image,
    settings: &Settings,
    broker: BrokerId,
    offline: &[DirectoryId],
) -> Vec<Record> {
    let Some(registration) = image.brokers.get(&broker) else {
        return Vec::new();
    };
    let is_lost = |directory: &DirectoryId| offline.contains(directory);
    if !registration.directories.iter().any(is_lost) {
        return Vec::new();
    }
    let online = registration
        .directories
        .iter()
        .copied()
        .filter(|directory| !is_lost(directory));
    let online: Vec<DirectoryId> = online.collect();
    let mut records = vec![registration_change(broker, registration.epoch, |change| {
        change.directories = Some(online);
    })];
    if mutants::is_selected(Mutant::LostDirectoryKeepsItsReplicas) {
        return records;
    }
    let overrides = BrokerOverrides {
        leaving: Some(broker),
        ..BrokerOverrides::default()
    };
    let is_in_directory = |id: &PartitionId| {
        image
            .partition(*id)
            .and_then(|partition| partition.directory_on(broker))
            .is_some_and(|directory| is_lost(&directory))
    };
    let partitions = image.lookup().assigned_to(broker).filter(is_in_directory);
    records.extend(partition_changes(image, settings, overrides, partitions));
    records
}

/// Moves replicas to the directories that the broker reports. A replica whose new directory has already failed goes
/// offline (R3.81).
#[must_use]
pub fn handle_directory_assignments(
    image: &Image,
    settings: &Settings,
    broker: BrokerId,
    replicas: &BTreeMap<PartitionId, DirectoryId>,
) -> Vec<Record> {
    let online = image
        .brokers
        .get(&broker)
        .map_or(&[][..], |registration| &registration.directories);
    let moved = replicas.iter().filter(|(id, directory)| {
        let known = image
            .partition(**id)
            .and_then(|partition| partition.directory_on(broker));
        known.is_some_and(|known| known != **directory)
    });
    let records = moved.flat_map(|(id, directory)| {
        let overrides = BrokerOverrides {
            leaving: (!online.contains(directory)).then_some(broker),
            ..BrokerOverrides::default()
        };
        build_changes(image, settings, [*id].into_iter(), |change, _| {
            change
                .with_overrides(overrides)
                .with_directory(broker, *directory)
        })
    });
    records.collect()
}

/// Returns a record that updates a registration in place.
#[must_use]
pub fn registration_change(
    broker: BrokerId,
    epoch: BrokerEpoch,
    set: impl FnOnce(&mut BrokerRegistrationChanged),
) -> Record {
    let mut change = BrokerRegistrationChanged {
        broker,
        epoch,
        fenced: None,
        in_controlled_shutdown: None,
        directories: None,
    };
    set(&mut change);
    Record::BrokerRegistrationChanged(change)
}

fn partition_changes(
    image: &Image,
    settings: &Settings,
    overrides: BrokerOverrides,
    partitions: impl Iterator<Item = PartitionId>,
) -> Vec<Record> {
    build_changes(image, settings, partitions, |change, _| {
        change.with_overrides(overrides)
    })
}

fn build_changes(
    image: &Image,
    settings: &Settings,
    partitions: impl Iterator<Item = PartitionId>,
    mut configure: impl for<'a> FnMut(PartitionChangeBuilder<'a>, &Partition) -> PartitionChangeBuilder<'a>,
) -> Vec<Record> {
    let mut config = ElectionConfigCache::new(image, settings);
    partitions
        .filter_map(|id| {
            let topic = image.topics.get(&id.topic)?;
            let partition = topic.partitions.get(&id.index)?;
            let change = PartitionChangeBuilder::new(id, partition, image, config.for_topic(topic));
            configure(change, partition).build()
        })
        .map(Record::PartitionChanged)
        .collect()
}
