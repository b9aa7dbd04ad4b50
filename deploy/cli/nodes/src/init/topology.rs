//! Which machines run which nodes. A node's ID is its position, so machines are only ever appended.
//!
//! This module must not touch a file.

use std::collections::{BTreeMap, BTreeSet};

use cli_io::parse::CommaList;
use cli_io::terminal::list::join;
use config::{NodeId, Role};
use ids::properties::{parse_properties, render_property};
use ids::{BrokerId, ControllerId};
use metadata::restart::ClusterNode;

use super::machine::Machine;
use crate::certificates::subject::Subject;

/// The replication factor of every topic, and the default number of controllers.
pub const REPLICAS: usize = 3;
const FIRST_BROKER_ID: i32 = 1;
const FIRST_CONTROLLER_ID: i32 = 101;
/// More would reach the IDs of the controllers.
const BROKERS_MAX: usize = 100;

/// The machines of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topology {
    pub cluster_id: String,
    /// Includes the removed ones, which keep their IDs.
    brokers: Vec<Machine>,
    pub controllers: Vec<Machine>,
    removed: BTreeSet<String>,
}

/// A broker or a controller.
#[derive(Debug, Clone, Copy)]
pub struct Node<'a> {
    pub role: Role,
    pub id: NodeId,
    pub machine: &'a Machine,
}

impl Node<'_> {
    /// Returns the subject of the node's certificate.
    pub fn subject(&self) -> Subject {
        Subject::node(self.role, self.id)
    }

    /// Returns the node as the cluster's metadata names it.
    pub const fn cluster_node(&self) -> ClusterNode {
        match self.role {
            Role::Broker => ClusterNode::Broker(BrokerId(self.id.0)),
            Role::Controller => ClusterNode::Controller(ControllerId(self.id.0)),
        }
    }

    /// Returns the name or address of the node's machine.
    pub fn host(&self) -> String {
        self.machine.host.to_string()
    }

    /// Returns the name of the node's configuration file.
    pub fn file_name(&self) -> String {
        format!("{}.properties", self.role.name())
    }
}

impl Topology {
    /// Creates the topology of a new cluster. Without `controllers`, they share machines with brokers.
    pub fn new(
        cluster_id: String,
        brokers: Vec<Machine>,
        mut controllers: Vec<Machine>,
    ) -> Result<Self, String> {
        if controllers.is_empty() {
            controllers = spread_over_racks(&brokers);
        }
        for controller in controllers.iter_mut().filter(|machine| machine.rack.is_none()) {
            if let Some(broker) = brokers.iter().find(|broker| broker.host == controller.host) {
                controller.clone_from(broker);
            }
        }
        let topology = Self {
            cluster_id,
            brokers,
            controllers,
            removed: BTreeSet::new(),
        };
        topology.validate()?;
        Ok(topology)
    }

    /// Adds the new machines of a later run. An empty list stands for the known machines.
    pub fn extend(mut self, brokers: &[Machine], controllers: &[Machine]) -> Result<Self, String> {
        if !controllers.is_empty() && hosts(controllers) != hosts(&self.controllers) {
            return Err(format!(
                "its controllers are on {}; change the voters of a running cluster with `millrace controller`",
                join(&self.controllers, " ")
            ));
        }
        if brokers.is_empty() {
            return Ok(self);
        }
        let has_other_rack = |known: &&Machine| {
            brokers
                .iter()
                .any(|given| given.host == known.host && given != *known)
        };
        if let Some(known) = self.brokers.iter().find(has_other_rack) {
            return Err(format!(
                "it was written for {known}, whose rack differs in the list; to change a rack, edit topology.properties and \
                 the machine's broker.properties"
            ));
        }
        let present = self.broker_machines();
        if let Some(missing) = present.iter().find(|known| !brokers.contains(known)) {
            return Err(format!(
                "it was written for {missing}, which is not in the list; to add machines, list them after {}. \
                 To remove that one, use `--remove {}` without a list",
                join(&present, " "),
                missing.host
            ));
        }
        self.removed = &self.removed - &hosts(brokers);
        let added: Vec<Machine> = brokers
            .iter()
            .filter(|machine| !self.brokers.contains(machine))
            .cloned()
            .collect();
        self.brokers.extend(added);
        self.validate()?;
        Ok(self)
    }

    /// Takes the brokers of these machines out of the cluster.
    pub fn remove(mut self, machines: &[Machine]) -> Result<Self, String> {
        for host in hosts(machines) {
            if hosts(&self.controllers).contains(&host) {
                return Err(format!(
                    "{host} has a controller, and the quorum needs it; replace the machine with one of the same name instead"
                ));
            }
            if !hosts(&self.brokers).contains(&host) {
                return Err(format!("it has no machine {host}"));
            }
            self.removed.insert(host);
        }
        if self.broker_machines().len() < REPLICAS {
            return Err(format!("at least {REPLICAS} brokers must remain"));
        }
        Ok(self)
    }

    /// Reads what [`Self::render`] has written.
    pub fn parse(text: &str) -> Result<Self, String> {
        let keys = BTreeMap::from_iter(parse_properties(text).map_err(|error| error.to_string())?);
        let value = |key: &str| keys.get(key).ok_or_else(|| format!("{key} is missing"));
        let machines = |key: &str| value(key)?.parse::<CommaList<Machine>>().map(|list| list.0);
        let topology = Self::new(
            value("cluster.id")?.clone(),
            machines("brokers")?,
            machines("controllers")?,
        )?;
        if keys.contains_key("removed") {
            return topology.remove(&machines("removed")?);
        }
        Ok(topology)
    }

    /// Returns the topology as a properties file.
    pub fn render(&self) -> String {
        let list = |machines| join(machines, " ").replace(' ', ",");
        let mut lines = vec![
            "# The machines of this cluster, for `millrace cluster init`. Their order determines the node IDs.".to_owned(),
            render_property("cluster.id", &self.cluster_id),
            render_property("brokers", &list(&self.brokers)),
            render_property("controllers", &list(&self.controllers)),
        ];
        if !self.removed.is_empty() {
            lines.push(render_property("removed", &join(&self.removed, ",")));
        }
        lines.join("\n") + "\n"
    }

    /// Returns the brokers, and then the controllers.
    pub fn nodes(&self) -> Vec<Node<'_>> {
        let mut nodes = self.all_nodes();
        nodes.retain(|node| !self.removed.contains(&node.host()));
        nodes
    }

    /// Returns the brokers that were taken out.
    pub fn removed_nodes(&self) -> Vec<Node<'_>> {
        let mut nodes = self.all_nodes();
        nodes.retain(|node| self.removed.contains(&node.host()));
        nodes
    }

    /// Returns the machines that have a broker.
    pub fn broker_machines(&self) -> Vec<Machine> {
        let brokers = self.nodes().into_iter().filter(|node| node.role == Role::Broker);
        brokers.map(|node| node.machine.clone()).collect()
    }

    fn all_nodes(&self) -> Vec<Node<'_>> {
        let roles = [
            (Role::Broker, FIRST_BROKER_ID, &self.brokers),
            (Role::Controller, FIRST_CONTROLLER_ID, &self.controllers),
        ];
        let mut nodes = Vec::new();
        for (role, first_id, machines) in roles {
            let numbered = machines.iter().zip(first_id..);
            nodes.extend(numbered.map(|(machine, id)| Node {
                role,
                id: NodeId(id),
                machine,
            }));
        }
        nodes
    }

    /// Returns what the failure of one rack would stop.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        let brokers = self.broker_machines();
        let racks: BTreeSet<&String> = brokers.iter().flat_map(|machine| &machine.rack).collect();
        let mut spellings = BTreeMap::new();
        for rack in &racks {
            if let Some(other) = spellings.insert(rack.to_lowercase(), rack) {
                warnings.push(format!(
                    "{other} and {rack} count as two racks; if they are one, spell them alike"
                ));
            }
        }
        if (1..REPLICAS).contains(&racks.len()) {
            warnings.push(
                "the brokers are in fewer than three racks, so the failure of one rack can stop writes"
                    .to_owned(),
            );
        }
        let has_majority = |rack: &&String| {
            let in_rack = self
                .controllers
                .iter()
                .filter(|machine| machine.rack.as_ref() == Some(rack));
            2 * in_rack.count() > self.controllers.len()
        };
        if let Some(rack) = self
            .controllers
            .iter()
            .flat_map(|machine| &machine.rack)
            .find(has_majority)
        {
            warnings.push(format!(
                "most controllers are in rack {rack}, so its failure stops the quorum"
            ));
        }
        warnings
    }

    fn validate(&self) -> Result<(), String> {
        if !(REPLICAS..=BROKERS_MAX).contains(&self.brokers.len()) {
            return Err(format!(
                "list {REPLICAS} to {BROKERS_MAX} machines for brokers, not {}; for a cluster on one machine, run `millrace up`",
                self.brokers.len()
            ));
        }
        for machines in [&self.brokers, &self.controllers] {
            let mut seen = BTreeSet::new();
            if let Some(repeated) = machines.iter().find(|machine| !seen.insert(&machine.host)) {
                return Err(format!("{} is listed twice", repeated.host));
            }
        }
        if ![3, 5].contains(&self.controllers.len()) {
            return Err(format!(
                "list 3 or 5 machines for controllers, not {}",
                self.controllers.len()
            ));
        }
        let has_racks = self.brokers.iter().any(|machine| machine.rack.is_some());
        if let Some(without) = self
            .brokers
            .iter()
            .find(|machine| has_racks && machine.rack.is_none())
        {
            return Err(format!(
                "{without} has no rack; give every broker's machine a rack, or none"
            ));
        }
        for controller in &self.controllers {
            let is_in_other_rack = |broker: &&Machine| {
                broker.host == controller.host && controller.rack.is_some() && broker.rack != controller.rack
            };
            if let Some(broker) = self.brokers.iter().find(is_in_other_rack) {
                return Err(format!(
                    "{broker} and {controller} are one machine; give it one rack"
                ));
            }
        }
        Ok(())
    }
}

/// Chooses the first machine of each rack, and then further ones.
fn spread_over_racks(machines: &[Machine]) -> Vec<Machine> {
    let mut racks = BTreeSet::new();
    let (first, further): (Vec<&Machine>, Vec<&Machine>) =
        machines.iter().partition(|machine| racks.insert(&machine.rack));
    first.into_iter().chain(further).take(REPLICAS).cloned().collect()
}

fn hosts(machines: &[Machine]) -> BTreeSet<String> {
    machines.iter().map(|machine| machine.host.to_string()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn machines(text: &str) -> Vec<Machine> {
        text.split_whitespace()
            .map(|word| word.parse().unwrap())
            .collect()
    }

    fn topology(brokers: &str, controllers: &str) -> Result<Topology, String> {
        Topology::new("id".to_owned(), machines(brokers), machines(controllers))
    }

    #[test]
    fn controllers_go_to_different_racks() {
        let topology = topology("a1=a a2=a b1=b b2=b c1=c c2=c", "").unwrap();

        assert_eq!(join(&topology.controllers, " "), "a1=a b1=b c1=c");
        assert!(topology.warnings().is_empty());
    }

    #[test]
    fn two_racks_get_warnings() {
        let warnings = topology("a1=a a2=a b1=b", "").unwrap().warnings();

        assert!(
            warnings[0].contains("fewer than three racks") && warnings[1].contains("rack a"),
            "{warnings:?}"
        );
    }

    #[test]
    fn racks_that_differ_only_in_case_get_a_warning() {
        let warnings = topology("a=Zone-A b=zone-a c=zone-c", "").unwrap().warnings();

        assert_eq!(
            warnings,
            ["Zone-A and zone-a count as two racks; if they are one, spell them alike"]
        );
    }

    #[test]
    fn a_removed_machine_keeps_its_id_until_it_is_listed_again() {
        let ids = |topology: &Topology| join(topology.nodes().iter().map(|node| node.id), " ");
        let without_d = topology("a b c d e", "").unwrap().remove(&machines("d")).unwrap();
        let stored = Topology::parse(&without_d.render()).unwrap();

        let with_f = stored.extend(&machines("a b c e f"), &[]).unwrap();
        assert_eq!(ids(&with_f), "1 2 3 5 6 101 102 103");

        let with_d = with_f.extend(&machines("a b c d e f"), &[]).unwrap();
        assert_eq!(ids(&with_d), "1 2 3 4 5 6 101 102 103");
    }

    #[test]
    fn known_machines_keep_their_ids_in_any_order() {
        let known = Topology::parse(&topology("a b 2001:db8::1", "").unwrap().render()).unwrap();

        let extended = known.extend(&machines("d 2001:db8::1 b a"), &[]).unwrap();

        assert_eq!(join(&extended.brokers, " "), "a b 2001:db8::1 d");
        assert_eq!(join(&extended.controllers, " "), "a b 2001:db8::1");
    }

    #[test]
    fn contradictory_lists_are_rejected_with_their_cause() {
        let known = || topology("a=x b=y c=z", "").unwrap();
        for (result, cause) in [
            (topology("a b", ""), "list 3 to 100 machines"),
            (topology("a b A.", ""), "a is listed twice"),
            (topology("a=x b c=z", ""), "b has no rack"),
            (topology("a b c", "d e"), "3 or 5 machines"),
            (topology("a=x b=y c=z", "a=y b c"), "give it one rack"),
            (known().extend(&machines("a=x b=y d=z"), &[]), "written for c=z"),
            (
                known().extend(&machines("a=x b=y c=x"), &[]),
                "c=z, whose rack differs",
            ),
            (known().remove(&machines("c")), "c has a controller"),
            (known().remove(&machines("d")), "no machine d"),
            (known().extend(&[], &machines("a b d")), "`millrace controller`"),
        ] {
            let error = result.unwrap_err();
            assert!(error.contains(cause), "{error}");
        }
    }
}
