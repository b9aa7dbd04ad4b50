//! The state of the cluster that a rolling restart acts on, as the active controller has it.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::connection_config::ConnectionConfig;
use cli_client::metadata_history::{HistoryDepth, MetadataHistory};
use cli_client::quorum::Quorum;
use cli_io::address::Address;
use cli_io::error::CliError;
use controller_core::restart::safety::{lagging_partitions, list_partitions};
use ids::BrokerId;
use metadata::config::split_host_port;
use metadata::image::Image;
use metadata::restart::ClusterNode;
use millrace_proto::v1::VoterStatus;

use crate::node_control::{broker_node, controller_node};

/// A voter that has not been caught up for this long is behind.
const CAUGHT_UP_MS_MAX: i64 = 3_000;

/// The metadata and the health of the nodes.
#[derive(Debug)]
pub struct ClusterView {
    pub cluster_id: String,
    pub image: Image,
    pub active: i32,
    /// The controllers that responded, and every address that was tried.
    pub controller_addresses: Vec<Address>,
    /// The host name of every voter and broker.
    pub hosts: BTreeMap<ClusterNode, String>,
    /// The nodes that are fenced, stopping, unresponsive or behind the quorum.
    pub down: BTreeSet<ClusterNode>,
    /// The active controller's `restart.lease.isr.margin`.
    pub isr_margin: u32,
}

/// A reason to wait before the next restart.
#[derive(Debug)]
pub struct Obstacle {
    /// The node that it concerns.
    pub node: Option<ClusterNode>,
    /// True if no restart explains it, so it will probably not pass by itself.
    pub is_failure: bool,
    pub text: String,
}

impl ClusterView {
    /// Queries the controllers.
    ///
    /// # Errors
    /// No controller is active.
    pub async fn fetch(controllers: &ConnectionConfig) -> Result<ClusterView, CliError> {
        let quorum = Quorum::discover(controllers, controllers.brokers.clone()).await?;
        let (_, active) = quorum
            .members
            .iter()
            .find(|(_, status)| status.active)
            .ok_or_else(|| {
                CliError::Failed("no controller is active; run `millrace status` for the cause".to_owned())
            })?;
        let image = MetadataHistory::open(&quorum, HistoryDepth::Latest)
            .await?
            .replay(|_| {})
            .await?;
        let is_following = |voter: &VoterStatus| {
            voter.last_caught_up_ms.is_some_and(|ago| ago < CAUGHT_UP_MS_MAX)
                && quorum
                    .members
                    .iter()
                    .any(|(_, own)| own.id == voter.id && own.term == active.term && own.leader.is_some())
        };
        let voters = active.voters.iter().map(|voter| {
            (
                controller_node(voter.id),
                split_host_port(&voter.address).map(|(host, _)| host),
                is_following(voter),
            )
        });
        let brokers = image.brokers.iter().map(|(id, broker)| {
            (
                broker_node(id.0),
                broker.endpoints.first().map(|endpoint| endpoint.host.as_str()),
                broker.is_active() && !active.doubted.contains(&id.0),
            )
        });
        let mut hosts = BTreeMap::new();
        let mut down = BTreeSet::new();
        for (node, host, is_up) in voters.chain(brokers) {
            hosts.insert(node, host.unwrap_or_default().to_owned());
            down.extend((!is_up).then_some(node));
        }
        let mut controller_addresses = quorum.addresses().brokers;
        controller_addresses.retain(|address| !controllers.brokers.contains(address));
        controller_addresses.extend_from_slice(&controllers.brokers);
        Ok(ClusterView {
            controller_addresses,
            cluster_id: active.cluster_id.clone(),
            active: active.id,
            isr_margin: active.restart_isr_margin,
            image,
            hosts,
            down,
        })
    }

    /// Returns the brokers that are up and hold no lease.
    pub fn staying_brokers(&self) -> BTreeSet<BrokerId> {
        let staying = self
            .hosts
            .keys()
            .filter(|node| !self.down.contains(node) && !self.image.restarts.leases.contains_key(node));
        staying.filter_map(|node| node.broker()).collect()
    }

    /// Returns everything that keeps the cluster from being whole.
    pub fn obstacles(&self) -> Vec<Obstacle> {
        let mut found: Vec<Obstacle> = self
            .hosts
            .keys()
            .filter_map(|node| self.obstacle_of(*node))
            .collect();
        let leaderless: BTreeSet<_> = self.image.lookup().leaderless().collect();
        if !leaderless.is_empty() {
            found.push(Obstacle {
                node: None,
                is_failure: found.is_empty(),
                text: format!("no leader for {}", list_partitions(&self.image, &leaderless)),
            });
        }
        found
    }

    fn obstacle_of(&self, node: ClusterNode) -> Option<Obstacle> {
        let lease = self.image.restarts.leases.get(&node);
        let lagging: BTreeSet<_> = node
            .broker()
            .into_iter()
            .flat_map(|id| lagging_partitions(&self.image, id))
            .collect();
        let is_down = self.down.contains(&node);
        let states = [
            is_down.then(|| "is down".to_owned()),
            (!is_down && !lagging.is_empty())
                .then(|| format!("is not in the ISR of {}", list_partitions(&self.image, &lagging))),
            lease.map(|lease| format!("holds a restart lease for {}", lease.purpose())),
        ];
        let states: Vec<String> = states.into_iter().flatten().collect();
        (!states.is_empty()).then(|| Obstacle {
            node: Some(node),
            is_failure: is_down && lease.is_none(),
            text: format!("{node} {}", states.join(" and ")),
        })
    }
}
