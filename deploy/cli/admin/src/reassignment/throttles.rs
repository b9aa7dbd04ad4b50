//! Manages Kafka's replication throttles during reassignments: one cluster-wide rate, and per topic the replicas being
//! copied.
//!
//! This module must not remove what the operator or another tool has set. A rate is stored together with a [`Marker`]
//! that holds the previous value. Topics cannot have markers, so a list entry is recognized by a leading zero in its
//! broker ID (`3:04`), which brokers read as the same number.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::client::Client;
use cli_client::describe;
use cli_io::error::CliError;
use metadata::reassignment_keys::{ALL, FOLLOWER, LEADER};

use super::cluster_state::{ClusterState, PartitionKey};
use super::configs::{self, KeyChange, KeyChanges, Overrides};
use super::markers::{self, Marker};
use super::plan::TargetAssignments;

const RATE_KEYS: [&str; 2] = [LEADER.rate, FOLLOWER.rate];
const REPLICA_KEYS: [&str; 2] = [LEADER.replicas, FOLLOWER.replicas];

/// The throttled leader (source) and follower (destination) replicas, by topic.
type ThrottledReplicas = BTreeMap<String, [BTreeSet<String>; 2]>;

/// The throttles of one command.
#[derive(Debug, Default)]
pub struct Throttles {
    /// The rate that this command has set.
    own_rate: Option<u64>,
    /// The rate of another command that it replaced.
    replaced_rate: Option<u64>,
}

impl Throttles {
    /// Throttles the `active` reassignments, and removes the entries of the `finished` ones in the same topics. Also
    /// repairs the throttles if a concurrent command has cleared them.
    ///
    /// # Errors
    /// Fails if the broker does not respond or rejects the request.
    pub async fn set(
        &mut self,
        client: &mut Client,
        rate: u64,
        state: &ClusterState,
        active: &TargetAssignments,
        finished: impl Fn(&PartitionKey) -> bool,
    ) -> Result<(), CliError> {
        let requested = throttled_replicas(state, active);
        if requested.is_empty() {
            return Ok(());
        }
        if self.own_rate.is_none() || rate_markers(&state.overrides).next().is_none() {
            let overrides = configs::cluster_overrides(client).await?;
            markers::write(client, set_rates(&overrides, rate)).await?;
            self.own_rate = Some(rate);
            self.replaced_rate = marked_rate(&overrides, LEADER.rate).map(|(rate, _)| rate);
        }
        let current = fetch_lists(client, requested.keys().cloned().collect()).await?;
        remove_entries(client, &current, finished).await?;
        change_lists(client, &current, |topic, side, list| {
            let missing: Vec<&str> = requested.get(topic)?[side]
                .difference(list)
                .map(String::as_str)
                .collect();
            (!missing.is_empty() && !list.contains(ALL)).then(|| KeyChange::Append(missing.join(",")))
        })
        .await
    }

    /// Removes the throttles that commands, including interrupted ones, have set for partitions that are no longer
    /// moving. Restores the operator's rates unless a throttled reassignment is still in progress.
    ///
    /// # Errors
    /// Fails if the broker does not respond or rejects the request.
    pub async fn clear(&self, client: &mut Client, state: &ClusterState) -> Result<(), CliError> {
        let topics: BTreeSet<&String> = state.partitions.keys().map(|(topic, _)| topic).collect();
        let current = fetch_lists(client, topics.into_iter().cloned().collect()).await?;
        remove_entries(client, &current, |name| !state.is_reassigning(name)).await?;
        let is_rate_needed = state.reassigning().any(|((topic, index), _)| {
            let mut entries = current.get(topic).into_iter().flatten().flatten();
            entries.any(|entry| entry == ALL || marked_partition(entry) == Some(*index))
        });
        let overrides = configs::cluster_overrides(client).await?;
        let has_own_rate = marked_rate(&overrides, LEADER.rate).map(|(rate, _)| rate) == self.own_rate;
        match (is_rate_needed, self.replaced_rate) {
            (false, _) => markers::write(client, restore_rates(&overrides)).await,
            (true, Some(rate)) if has_own_rate => markers::write(client, set_rates(&overrides, rate)).await,
            (true, _) => Ok(()),
        }
    }
}

/// Checks that the caller may throttle these reassignments.
///
/// # Errors
/// Fails if the broker does not respond or a permission is missing.
pub async fn validate(
    client: &mut Client,
    state: &ClusterState,
    targets: &TargetAssignments,
) -> Result<(), CliError> {
    let deletion = |key: &str| KeyChanges::from([(key.to_owned(), KeyChange::Delete)]);
    let topics = throttled_replicas(state, targets).into_keys();
    let mut changes = vec![configs::for_cluster(deletion(LEADER.rate))];
    changes.extend(topics.map(|topic| configs::for_topic(&topic, deletion(LEADER.replicas))));
    configs::validate(client, changes).await
}

/// Returns a topic config as the operator has set it: without the entries that a command has added for its reassignments.
pub fn without_marked_entries(key: String, value: String) -> Option<(String, String)> {
    if !REPLICA_KEYS.contains(&key.as_str()) || value.is_empty() {
        return Some((key, value));
    }
    let own: Vec<&str> = value
        .split(',')
        .filter(|entry| marked_partition(entry).is_none())
        .collect();
    (!own.is_empty()).then(|| (key, own.join(",")))
}

fn rate_markers(overrides: &Overrides) -> impl Iterator<Item = Marker> {
    Marker::all(overrides).filter(|marker| matches!(marker, Marker::Rate { .. }))
}

/// Returns the current rate and the operator's previous one, if a command has set the current rate.
fn marked_rate(overrides: &Overrides, name: &str) -> Option<(u64, Option<String>)> {
    let current: u64 = overrides.get(name)?.parse().ok()?;
    Marker::all(overrides).find_map(|marker| match marker {
        Marker::Rate { key, rate, previous } if key == name && rate == current => Some((rate, previous)),
        _ => None,
    })
}

fn set_rates(overrides: &Overrides, rate: u64) -> KeyChanges {
    let mut changes: KeyChanges = rate_markers(overrides).map(|marker| marker.delete()).collect();
    for key in RATE_KEYS.map(str::to_owned) {
        let previous =
            marked_rate(overrides, &key).map_or(overrides.get(&key).cloned(), |(_, previous)| previous);
        changes.insert(key.clone(), KeyChange::Set(rate.to_string()));
        changes.extend([Marker::Rate { key, rate, previous }.set()]);
    }
    changes
}

fn restore_rates(overrides: &Overrides) -> KeyChanges {
    let restored = RATE_KEYS.into_iter().filter_map(|key| {
        let (_, previous) = marked_rate(overrides, key)?;
        Some((key.to_owned(), previous.map_or(KeyChange::Delete, KeyChange::Set)))
    });
    restored
        .chain(rate_markers(overrides).map(|marker| marker.delete()))
        .collect()
}

/// Returns the partition of a list entry that a command has added.
fn marked_partition(entry: &str) -> Option<i32> {
    let (partition, broker) = entry.split_once(":0")?;
    if broker.is_empty() {
        None
    } else {
        partition.parse().ok()
    }
}

fn throttled_replicas(state: &ClusterState, targets: &TargetAssignments) -> ThrottledReplicas {
    let mut lists = ThrottledReplicas::new();
    for (name @ (topic, index), target) in targets {
        let existing = state.partitions[name].original_replicas();
        let entry = |id: &i32| format!("{index}:0{id}");
        let new: Vec<String> = target
            .iter()
            .filter(|id| !existing.contains(id))
            .map(entry)
            .collect();
        if !new.is_empty() {
            let [leaders, followers] = lists.entry(topic.clone()).or_default();
            leaders.extend(existing.iter().chain(target).map(entry));
            followers.extend(new);
        }
    }
    lists
}

async fn fetch_lists(client: &mut Client, topics: Vec<String>) -> Result<ThrottledReplicas, CliError> {
    let described = describe::topic_configs(client, &topics, Some(&REPLICA_KEYS)).await?;
    let lists = described.into_iter().map(|(topic, values)| {
        let list = |key| {
            let text = values.get(key).and_then(|config| config.value.as_deref());
            text.unwrap_or_default()
                .split_terminator(',')
                .map(str::to_owned)
                .collect()
        };
        (topic, REPLICA_KEYS.map(list))
    });
    Ok(lists.collect())
}

async fn remove_entries(
    client: &mut Client,
    current: &ThrottledReplicas,
    is_selected: impl Fn(&PartitionKey) -> bool,
) -> Result<(), CliError> {
    change_lists(client, current, |topic, _, list| {
        let is_obsolete = |entry: &&str| {
            marked_partition(entry).is_some_and(|index| is_selected(&(topic.to_owned(), index)))
        };
        let obsolete: Vec<&str> = list.iter().map(String::as_str).filter(is_obsolete).collect();
        match obsolete.len() {
            0 => None,
            count if count == list.len() => Some(KeyChange::Delete),
            _ => Some(KeyChange::Subtract(obsolete.join(","))),
        }
    })
    .await
}

/// Applies `change` to every list. It receives the topic, the index into [`REPLICA_KEYS`], and the current entries.
async fn change_lists(
    client: &mut Client,
    current: &ThrottledReplicas,
    change: impl Fn(&str, usize, &BTreeSet<String>) -> Option<KeyChange>,
) -> Result<(), CliError> {
    let resources = current.iter().map(|(topic, lists)| {
        let sides = lists.iter().enumerate();
        let changes = sides
            .filter_map(|(side, list)| Some((REPLICA_KEYS[side].to_owned(), change(topic, side, list)?)));
        configs::for_topic(topic, changes.collect())
    });
    configs::alter(client, resources.collect()).await
}

#[cfg(test)]
mod tests {
    use super::*;

    fn apply(mut overrides: Overrides, changes: KeyChanges) -> Overrides {
        for (key, change) in changes {
            match change {
                KeyChange::Set(value) => overrides.insert(key, value),
                _ => overrides.remove(&key),
            };
        }
        overrides
    }

    #[test]
    fn the_operators_rate_is_restored_after_overlapping_commands() {
        let original = Overrides::from([(LEADER.rate.to_owned(), "300".to_owned())]);
        let first = apply(original.clone(), set_rates(&original, 10));
        // The second command may have read the configuration before or after the first one changed it.
        for (seen, rate) in [(&original, 20), (&first, 20), (&first, 10), (&first, 300)] {
            let second = apply(first.clone(), set_rates(seen, rate));
            assert_eq!(apply(second.clone(), restore_rates(&second)), original);
        }
    }

    #[test]
    fn a_rate_that_the_operator_sets_during_a_command_stays() {
        let changed = Overrides::from([(FOLLOWER.rate.to_owned(), "99".to_owned())]);
        let mut during = apply(Overrides::new(), set_rates(&Overrides::new(), 10));
        during.extend(changed.clone());
        assert_eq!(apply(during.clone(), restore_rates(&during)), changed);
    }

    #[test]
    fn an_operators_entry_for_broker_zero_is_not_marked() {
        assert_eq!(
            ["7:0", "7:10", "7:00", "7:010"].map(marked_partition),
            [None, None, Some(7), Some(7)]
        );
    }
}
