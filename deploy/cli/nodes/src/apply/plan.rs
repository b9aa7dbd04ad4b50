//! Decides what each node needs, and whether that is safe.
//!
//! This module must not touch a file or a machine.

use std::collections::BTreeSet;

use config::{Role, Scope, catalogue, contains_secret};
use serde::Serialize;

use super::stage::{NodeState, data_dirs};
use crate::init::node_file::{Keys, SUPER_USERS, super_users};
use crate::init::topology::Node;

/// What happens to a node's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    Keep,
    /// Only `super.users` has grown.
    Reload,
    Restart,
    Start,
}

/// The state of a node's data directories.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Data {
    Present,
    /// The node has never run.
    New,
    /// The node has run, and this directory is missing or empty.
    Lost(String),
}

/// What the cluster's directory says about all nodes.
pub struct Known<'a> {
    pub cluster_id: &'a str,
    /// The nodes that have had data.
    pub installed: BTreeSet<String>,
    /// The principals of the directory's certificates that are in use.
    pub principals: BTreeSet<String>,
}

/// The plan for one node.
#[derive(Debug, Serialize)]
pub struct NodePlan<'a> {
    #[serde(skip)]
    pub node: Node<'a>,
    pub name: String,
    pub action: Action,
    /// One line for each difference.
    pub changes: Vec<String>,
    #[serde(skip)]
    pub data: Data,
    #[serde(skip)]
    pub is_enabled: bool,
}

impl<'a> NodePlan<'a> {
    /// Compares a node with its wanted keys.
    ///
    /// # Errors
    /// The reason why the file must not reach the machine.
    pub fn new(node: Node<'a>, wanted: &Keys, state: &NodeState, known: &Known<'_>) -> Result<Self, String> {
        let cluster_id = known.cluster_id;
        let file = format!("hosts/{}/{}", node.host(), node.file_name());
        for (key, value) in [("node.id", &*node.id.to_string()), ("cluster.id", cluster_id)] {
            if wanted.get(key).map(String::as_str) != Some(value) {
                return Err(format!(
                    "{file} must have {key}={value}, as topology.properties says"
                ));
            }
        }
        let configured_id = state.config.as_ref().and_then(|keys| keys.get("cluster.id"));
        let mut ids = state.data.iter().chain(configured_id);
        if let Some(other) = ids.find(|id| !id.is_empty() && *id != cluster_id) {
            return Err(format!(
                "{} belongs to cluster {other}, but this directory is for cluster {cluster_id}; use that cluster's directory. If you \
                 do not need that cluster, stop its nodes there, and move /var/lib/millrace/* and /etc/millrace away",
                node.host()
            ));
        }
        // The package's own file has no cluster ID.
        let current = if configured_id.is_some() {
            state.config.as_ref()
        } else {
            None
        };
        let mut action = action(state, current, wanted);
        if let Some(errors) = &state.errors {
            let files = format!("{}s.properties or {file}", node.role.name());
            return Err(Vec::from_iter(errors.lines().map(|line| format!("{files}: {line}"))).join("\n"));
        }
        if let Some(principal) = current.and_then(|current| dropped_principal(current, wanted, known)) {
            return Err(format!(
                "{file}: {SUPER_USERS} would lose {principal}, which is still in use; add to that list instead of replacing it. To \
                 lock out the operator, connect as the new one with --command-config"
            ));
        }
        let mut changes = current.map_or(Vec::new(), |current| describe_changes(current, wanted));
        if state.runs_other_program {
            changes.push("it runs another build".to_owned());
        }
        // A node is enabled after its first start. A directory of release 0.3.0 has no list.
        let is_installed =
            known.installed.contains(&node.subject().to_string()) || (current.is_some() && state.is_enabled);
        let data = match &state.lost_dir {
            Some(dir) if is_installed || current.is_some() => Data::Lost(dir.clone()),
            _ if !state.data.is_empty() => Data::Present,
            _ if is_installed || action != Action::Start => {
                Data::Lost(data_dirs(node.role, wanted).join(", "))
            }
            _ => Data::New,
        };
        // Only a start brings a directory back.
        if data != Data::Present && action != Action::Start {
            action = Action::Restart;
        }
        Ok(Self {
            node,
            name: node.cluster_node().to_string(),
            action,
            changes,
            data,
            is_enabled: state.is_enabled,
        })
    }
}

/// Returns the reasons why nodes that have lost their data must not start. `replaced` has the hosts for which the operator accepts that.
pub fn objections(plans: &[&NodePlan<'_>], replaced: &[String], voters: usize) -> Vec<String> {
    let is_lost_voter =
        |plan: &&&NodePlan<'_>| plan.node.role == Role::Controller && matches!(plan.data, Data::Lost(_));
    let mut objections = Vec::new();
    for plan in plans {
        let host = plan.node.host();
        if let Data::Lost(dir) = &plan.data
            && !replaced.contains(&host)
        {
            objections.push(format!(
                "{} has run before, but {dir} is missing or empty on {host}; mount its disk, or correct log.dirs. If the disk or the \
                 machine was replaced, add --replace {host}",
                plan.name
            ));
        }
    }
    if 2 * plans.iter().filter(is_lost_voter).count() > voters {
        objections.push(
            "most controllers have no data, and cannot copy it from the others; if their disks are lost, follow operate/recovery.md in \
             the manual instead"
                .to_owned(),
        );
    }
    objections
}

/// With another CA's key store, the principals are the operator's own choice.
fn dropped_principal(current: &Keys, wanted: &Keys, known: &Known<'_>) -> Option<String> {
    let keystore = wanted.get("ssl.keystore.location")?;
    if !keystore.starts_with("/etc/millrace/tls/") {
        return None;
    }
    let dropped = &super_users(current) - &super_users(wanted);
    dropped
        .into_iter()
        .find(|principal| known.principals.contains(principal))
}

fn action(state: &NodeState, current: Option<&Keys>, wanted: &Keys) -> Action {
    if !state.is_running {
        return Action::Start;
    }
    let Some(current) = current else {
        // A running node with this cluster's data may be serving, whatever has happened to its file.
        return if state.data.is_empty() {
            Action::Start
        } else {
            Action::Restart
        };
    };
    let other_keys =
        |keys: &Keys| Keys::from_iter(keys.clone().into_iter().filter(|(key, _)| key != SUPER_USERS));
    let has = super_users(current);
    let needs = super_users(wanted);
    if state.runs_other_program || other_keys(current) != other_keys(wanted) {
        Action::Restart
    } else if has == needs {
        Action::Keep
    } else if has.is_subset(&needs) && state.can_reload {
        Action::Reload
    } else {
        Action::Restart
    }
}

fn describe_changes(current: &Keys, wanted: &Keys) -> Vec<String> {
    let has = super_users(current);
    let needs = super_users(wanted);
    let added = needs
        .difference(&has)
        .map(|principal| format!("{SUPER_USERS}: + {principal}"));
    let removed = has
        .difference(&needs)
        .map(|principal| format!("{SUPER_USERS}: - {principal}"));
    let mut lines = Vec::from_iter(added.chain(removed));
    for key in BTreeSet::from_iter(current.keys().chain(wanted.keys())) {
        let is_public = catalogue()
            .find(Scope::Node, key)
            .is_some_and(|key| !key.sensitive);
        let show = |keys: &Keys| match keys.get(key) {
            None => "(not set)".to_owned(),
            Some(value) if is_public && !contains_secret(value) => value.clone(),
            Some(_) => "(hidden)".to_owned(),
        };
        if key != SUPER_USERS && current.get(key) != wanted.get(key) {
            lines.push(format!("{key}: {} -> {}", show(current), show(wanted)));
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::init::node_file::keys;
    use crate::init::topology::Topology;

    const FILE: &str = "node.id=1\ncluster.id=ours\nlog.dirs=/data\nsuper.users=User:a;User:b\n";

    fn topology() -> Topology {
        Topology::parse("cluster.id=ours\nbrokers=a,b,c\ncontrollers=a,b,c").unwrap()
    }

    fn known(installed: &[&str]) -> Known<'static> {
        Known {
            cluster_id: "ours",
            installed: installed.iter().map(ToString::to_string).collect(),
            principals: ["User:a".to_owned()].into(),
        }
    }

    fn running() -> NodeState {
        NodeState {
            is_running: true,
            can_reload: true,
            config: Some(keys(FILE)),
            data: vec!["ours".to_owned()],
            ..NodeState::default()
        }
    }

    /// Plans for broker 1, whose file gets these further lines.
    fn plan<'a>(topology: &'a Topology, state: &NodeState, lines: &str) -> Result<NodePlan<'a>, String> {
        NodePlan::new(
            topology.nodes()[0],
            &keys(&format!("{FILE}{lines}")),
            state,
            &known(&["broker-1"]),
        )
    }

    #[test]
    fn only_added_super_users_need_no_restart() {
        let action = |state, lines| plan(&topology(), &state, lines).unwrap().action;
        let added = "super.users=User:a;User:b;User:c";
        let of_earlier_release = NodeState {
            can_reload: false,
            ..running()
        };

        assert_eq!(
            action(running(), "# A comment.\nsuper.users=User:b; User:a"),
            Action::Keep
        );
        assert_eq!(action(running(), added), Action::Reload);
        assert_eq!(action(of_earlier_release, added), Action::Restart);
        assert_eq!(action(running(), "super.users=User:a"), Action::Restart);
        assert_eq!(action(running(), "num.partitions=3"), Action::Restart);
        assert_eq!(
            action(
                NodeState {
                    runs_other_program: true,
                    ..running()
                },
                ""
            ),
            Action::Restart
        );
    }

    #[test]
    fn the_difference_shows_no_secret() {
        let topology = topology();

        let plan = plan(
            &topology,
            &running(),
            "num.partitions=3\nssl.key.password=hunter2",
        )
        .unwrap();

        assert_eq!(
            plan.changes,
            [
                "num.partitions: (not set) -> 3",
                "ssl.key.password: (not set) -> (hidden)"
            ]
        );
    }

    #[test]
    fn a_machine_of_another_cluster_is_left_alone() {
        let state = NodeState {
            data: vec!["theirs".to_owned()],
            ..running()
        };

        let error = plan(&topology(), &state, "").unwrap_err();

        assert!(error.starts_with("a belongs to cluster theirs"), "{error}");
    }

    #[test]
    fn a_blank_machine_that_has_had_data_needs_the_explicit_step() {
        let topology = topology();
        let blank = plan(&topology, &NodeState::default(), "").unwrap();

        assert!(objections(&[&blank], &[], 3)[0].ends_with("add --replace a"));
        assert!(objections(&[&blank], &["a".to_owned()], 3).is_empty());
    }

    #[test]
    fn a_machine_that_has_only_run_the_packages_own_cluster_is_new() {
        let topology = topology();
        let emptied = NodeState {
            config: Some(keys("node.id=1")),
            lost_dir: Some("/data".to_owned()),
            ..NodeState::default()
        };

        let plan = NodePlan::new(topology.nodes()[0], &keys(FILE), &emptied, &known(&[])).unwrap();

        assert_eq!((plan.action, plan.data), (Action::Start, Data::New));
    }

    #[test]
    fn an_enabled_node_without_data_has_lost_it_even_if_the_directory_has_no_list() {
        let topology = topology();
        let unmounted = NodeState {
            is_running: false,
            is_enabled: true,
            data: Vec::new(),
            ..running()
        };

        let plan = NodePlan::new(topology.nodes()[0], &keys(FILE), &unmounted, &known(&[])).unwrap();

        assert_eq!(plan.data, Data::Lost("/data".to_owned()));
    }

    #[test]
    fn a_list_of_super_users_must_keep_the_nodes() {
        let lines = "ssl.keystore.location=/etc/millrace/tls/broker/keystore.pem\nsuper.users=User:alice";

        let error = plan(&topology(), &running(), lines).unwrap_err();

        assert!(error.contains("would lose User:a,"), "{error}");
    }

    #[test]
    fn a_running_broker_with_a_replaced_disk_is_restarted() {
        let state = NodeState {
            lost_dir: Some("/data".to_owned()),
            ..running()
        };

        assert_eq!(plan(&topology(), &state, "").unwrap().action, Action::Restart);
    }

    #[test]
    fn no_option_lets_most_controllers_start_empty() {
        let topology = topology();
        let blank = |index: usize| NodePlan {
            node: topology.nodes()[index],
            ..plan(&topology, &NodeState::default(), "").unwrap()
        };

        let found = objections(&[&blank(3), &blank(4)], &["a".to_owned(), "b".to_owned()], 3);

        assert!(found[0].starts_with("most controllers have no data"), "{found:?}");
    }
}
