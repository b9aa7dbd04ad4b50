//! What takes nodes away and brings them back: signals to the processes of a `millrace up`, a hook, or Kubernetes.

mod hook;
mod pods;
mod processes;

use std::collections::BTreeMap;

use self::hook::Hook;
use self::pods::Pods;
use self::processes::Processes;
use super::args::DrillArgs;
use super::health::Healthy;
use super::plan::{Blow, Cast, Node};
use crate::cluster::access::Access;
use crate::outcome::Failure;

/// One of the three, and whom it has taken away.
pub struct Hands {
    way: Way,
    away: BTreeMap<Node, Blow>,
}

enum Way {
    Processes(Processes),
    Hook(Hook),
    Pods(Pods),
}

impl Hands {
    /// How the cluster is reached: as the options say, else as the directory of a `millrace up` does.
    pub fn access(args: &DrillArgs) -> Result<Access, Failure> {
        match args.hook.is_some() || args.pods {
            true => args.at.bootstrap.access(),
            false => processes::access(args.dir.as_deref(), &args.at.bootstrap),
        }
    }

    /// Those that the options name.
    pub fn of(args: &DrillArgs, cluster: &Healthy) -> Result<Self, Failure> {
        let way = match &args.hook {
            Some(program) => Way::Hook(Hook::at(program)?),
            None if args.pods => Way::Pods(Pods::of(hosts(cluster), args.limit)?),
            None => Way::Processes(Processes::of(
                args.dir.as_deref(),
                &cluster.cluster_id,
                hosts(cluster).into_keys(),
            )?),
        };
        Ok(Self {
            way,
            away: BTreeMap::new(),
        })
    }

    /// Who runs on which machine.
    pub async fn cast(&self, cluster: &Healthy) -> Result<Cast, Failure> {
        let mut machines = hosts(cluster);
        if let Way::Pods(pods) = &self.way {
            for (node, machine) in &mut machines {
                *machine = pods.machine(*node).await?;
            }
        }
        let on = |node: Node| (node.id, machines[&node].clone());
        Ok(Cast {
            controllers: cluster
                .controllers
                .keys()
                .map(|id| on(Node::controller(*id)))
                .collect(),
            brokers: cluster.brokers.keys().map(|id| on(Node::broker(*id))).collect(),
            active: cluster.active,
        })
    }

    /// Does what takes time before a blow, so that it falls when this comes back.
    pub async fn aim(&mut self, blow: Blow, nodes: &[Node]) -> Result<(), Failure> {
        let Way::Pods(pods) = &mut self.way else {
            return Ok(());
        };
        self.away.extend(nodes.iter().map(|node| (*node, blow)));
        pods.aim(blow, nodes).await
    }

    /// Hits all of these at once. Comes back when that has taken effect: who is stopped in order has ended.
    pub async fn strike(&mut self, blow: Blow, nodes: &[Node]) -> Result<(), Failure> {
        self.away.extend(nodes.iter().map(|node| (*node, blow)));
        match &mut self.way {
            Way::Processes(processes) => processes.strike(blow, nodes).await,
            Way::Hook(hook) => hook.strike(blow, nodes).await,
            Way::Pods(pods) => pods.strike(blow, nodes).await,
        }
    }

    /// Brings back those that are away and wanted, controllers first; also the others where one fails.
    pub async fn bring_back(&mut self, is_wanted: impl Fn(Node) -> bool) -> Result<(), Failure> {
        let mut outcome = Ok(());
        for (node, blow) in self.away.clone().into_iter().filter(|(node, _)| is_wanted(*node)) {
            let back = match &mut self.way {
                Way::Processes(processes) => processes.bring_back(blow, node).await,
                Way::Hook(hook) => hook.bring_back(blow, node).await,
                Way::Pods(pods) => pods.bring_back(node).await,
            };
            if back.is_ok() {
                self.away.remove(&node);
            }
            outcome = outcome.and(back);
        }
        outcome
    }

    /// A line for each that is still away.
    pub fn owed(&self) -> String {
        self.away
            .keys()
            .map(|node| format!("{node} may still be away: bring it back by hand\n"))
            .collect()
    }
}

fn hosts(cluster: &Healthy) -> BTreeMap<Node, String> {
    let controllers = cluster
        .controllers
        .iter()
        .map(|(id, host)| (Node::controller(*id), host.clone()));
    let brokers = cluster
        .brokers
        .iter()
        .map(|(id, address)| (Node::broker(*id), address.host.clone()));
    controllers.chain(brokers).collect()
}
