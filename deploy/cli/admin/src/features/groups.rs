//! What the features of the group types turn on, and the groups that block their downgrade. Groups are stored by the
//! brokers and are not part of the metadata, so the controller cannot make this check.

use cli_client::connection_config::ConnectionConfig;
use cli_client::coordinator::OFFSETS_TOPIC;
use cli_client::fan_out::BrokerFanOut;
use cli_client::groups::{self, CONSUMER, GroupListing, LIST_TIMEOUT, SHARE, STREAMS};
use cli_io::error::CliError;
use cli_io::terminal::list::join_first;
use cli_io::terminal::table::pluralize;
use metadata::feature::{GROUP_VERSION, SHARE_VERSION, STREAMS_VERSION};

/// A feature whose level 1 allows a type of group.
pub struct GroupFeature {
    pub name: &'static str,
    pub turns_on: &'static str,
    /// What blocks a downgrade to level 0 once it exists.
    pub allows: &'static str,
    group_type: &'static str,
    /// What to do about groups with members, and about empty ones.
    next_steps: [&'static str; 2],
}

const CONVERT_OR_DELETE: &str = "start a member with group.protocol=classic in each, which keeps its offsets, or delete them with \
                                 `millrace group delete`";

/// The features that allow a type of group.
pub const FEATURES: [GroupFeature; 3] = [
    GroupFeature {
        name: GROUP_VERSION,
        turns_on: "the consumer rebalance protocol (KIP-848), for clients with group.protocol=consumer",
        allows: "groups of type consumer",
        group_type: CONSUMER,
        next_steps: [
            "restart their members with group.protocol=classic",
            CONVERT_OR_DELETE,
        ],
    },
    GroupFeature {
        name: SHARE_VERSION,
        turns_on: "share groups (KIP-932), and at level 2 their dead-letter topics",
        allows: "groups of type share",
        group_type: SHARE,
        next_steps: [
            "stop their members, and delete the groups",
            "delete them with `millrace group delete`",
        ],
    },
    GroupFeature {
        name: STREAMS_VERSION,
        turns_on: "streams groups (KIP-1071), for Kafka Streams applications with group.protocol=streams",
        allows: "groups of type streams",
        group_type: STREAMS,
        next_steps: [
            "stop all instances of each application, and start them with group.protocol=classic",
            CONVERT_OR_DELETE,
        ],
    },
];

/// Returns the feature with this name, if it allows a type of group.
pub fn find_feature(name: &str) -> Option<&'static GroupFeature> {
    FEATURES.iter().find(|feature| feature.name == name)
}

/// The number of groups that a message names.
const NAMES_MAX: usize = 20;

/// One reason not to downgrade.
#[derive(Debug, PartialEq, Eq)]
pub struct DowngradeBlocker {
    pub problem: String,
    next_step: &'static str,
}

/// Asks all brokers for their groups. A group that cannot be seen may have the feature's type, so that blocks too.
pub async fn find_blockers(conn_config: &ConnectionConfig, feature: &GroupFeature) -> Vec<DowngradeBlocker> {
    match list_all(conn_config).await {
        Ok((groups, failures)) => blockers(feature, &groups, &failures),
        Err(error) => blockers(feature, &[], &[error.to_string()]),
    }
}

/// Returns the error for a safe downgrade that is blocked.
pub fn rejection(feature: &GroupFeature, blockers: &[DowngradeBlocker]) -> CliError {
    let mut lines = vec![format!(
        "{} cannot be downgraded safely; nothing was changed",
        feature.name
    )];
    for blocker in blockers {
        lines.extend([blocker.problem.clone(), format!("next: {}", blocker.next_step)]);
    }
    lines.push("to downgrade regardless, add --unsafe".to_owned());
    CliError::Failed(lines.join("\n"))
}

async fn list_all(conn_config: &ConnectionConfig) -> Result<(Vec<GroupListing>, Vec<String>), CliError> {
    let mut brokers = BrokerFanOut::connect(conn_config, LIST_TIMEOUT).await?;
    let (groups, mut failures) = groups::list(&mut brokers).await;
    // No broker lists the groups of a partition without a leader.
    let metadata = brokers.cluster.metadata(&[OFFSETS_TOPIC]).await?;
    let partitions = metadata.topics.iter().flat_map(|topic| &topic.partitions);
    let leaderless = partitions.filter(|partition| partition.leader_id < 0).count();
    if leaderless > 0 {
        failures.push(format!(
            "{OFFSETS_TOPIC} has {} without a leader",
            pluralize(leaderless, "partition")
        ));
    }
    Ok((groups, failures))
}

fn blockers(feature: &GroupFeature, groups: &[GroupListing], failures: &[String]) -> Vec<DowngradeBlocker> {
    let GroupFeature {
        group_type,
        next_steps,
        ..
    } = *feature;
    let (empty, active): (Vec<_>, Vec<_>) = groups
        .iter()
        .filter(|group| group.kind.as_deref() == Some(group_type))
        .partition(|group| group.state.as_deref() == Some("Empty"));
    let mut blockers = Vec::new();
    if !active.is_empty() {
        blockers.push(DowngradeBlocker {
            problem: format!(
                "{group_type} groups with members would stop working: {}",
                names(&active)
            ),
            next_step: next_steps[0],
        });
    }
    if !empty.is_empty() {
        blockers.push(DowngradeBlocker {
            problem: format!(
                "empty {group_type} groups have records that an older release does not know: {}",
                names(&empty)
            ),
            next_step: next_steps[1],
        });
    }
    if !failures.is_empty() {
        blockers.push(DowngradeBlocker {
            problem: format!("not all groups could be listed: {}", failures.join("; ")),
            next_step: "try again when `millrace status` shows that all brokers respond",
        });
    }
    blockers
}

fn names(groups: &[&GroupListing]) -> String {
    let mut names = join_first(groups.iter().map(|group| &group.group), NAMES_MAX);
    if groups.len() > NAMES_MAX {
        names += " (see `millrace group list`)";
    }
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group(name: &str, kind: &str, state: &str) -> GroupListing {
        GroupListing {
            group: name.to_owned(),
            state: Some(state.to_owned()),
            kind: Some(kind.to_owned()),
            protocol_type: "consumer".to_owned(),
            coordinator: 1,
        }
    }

    #[test]
    fn classic_groups_do_not_block() {
        assert_eq!(
            blockers(&FEATURES[0], &[group("a", "classic", "Stable")], &[]),
            []
        );
    }

    #[test]
    fn active_groups_empty_groups_and_missing_brokers_block_separately() {
        let groups = [
            group("a", "consumer", "Reconciling"),
            group("b", "consumer", "Empty"),
        ];
        let found = blockers(&FEATURES[0], &groups, &["broker 2: no response".to_owned()]);
        assert_eq!(
            found
                .iter()
                .map(|group| group.problem.as_str())
                .collect::<Vec<_>>(),
            [
                "consumer groups with members would stop working: a",
                "empty consumer groups have records that an older release does not know: b",
                "not all groups could be listed: broker 2: no response",
            ]
        );
    }
}
