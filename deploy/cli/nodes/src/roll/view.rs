//! The state of the cluster that a rolling restart acts on, as the active controller has it.

use std::collections::{BTreeMap, BTreeSet};

use cli_client::connection_config::ConnectionConfig;
use cli_client::metadata_history::{HistoryDepth, MetadataHistory};
use cli_client::quorum::Quorum;
use cli_client::{following, takeover};
use cli_io::address::Address;
use cli_io::error::CliError;
use config::split_host_port;
use controller_core::command::VoterHealth;
use controller_core::restart::safety::{BrokerRestart, quorum_objection};
use findings::snapshot::BrokerView;
use grpc::v1::VoterStatus;
use ids::BrokerId;
use metadata::image::Image;
use metadata::readiness::list_partitions;
use metadata::restart::ClusterNode;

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
    /// The process of every broker, and of every voter that responds. It is empty if a controller's release reports none.
    pub incarnations: BTreeMap<ClusterNode, String>,
    /// The releases that the nodes report.
    pub releases: BTreeMap<ClusterNode, String>,
    /// Empty until [`Self::add_broker_reports`].
    pub reports: BTreeMap<BrokerId, BrokerView>,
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
        let (incarnations, releases) = processes(&quorum, &image);
        Ok(ClusterView {
            incarnations,
            releases,
            reports: BTreeMap::new(),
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
    fn staying_brokers(&self) -> BTreeSet<BrokerId> {
        let staying = self
            .hosts
            .keys()
            .filter(|node| !self.down.contains(node) && !self.image.restarts.leases.contains_key(node));
        staying.filter_map(|node| node.broker()).collect()
    }

    /// Returns the stop of a broker, with the facts that the active controller would have.
    pub fn broker_restart(&self, broker: BrokerId, margin: u32) -> BrokerRestart {
        let report = self.reports.get(&broker);
        BrokerRestart {
            broker,
            staying: self.staying_brokers(),
            unusable: report
                .map(|report| report.unusable_replicas.clone())
                .unwrap_or_default(),
            margin: margin.max(self.isr_margin) as usize,
        }
    }

    /// Returns the reason why a node would not get its restart lease now.
    pub fn objection(&self, node: ClusterNode, margin: u32) -> Option<String> {
        let id = match node {
            ClusterNode::Broker(id) => {
                // The brokers' reports also have the cause for which the store fails.
                let objection = self.store_objection(id);
                return objection.or_else(|| self.broker_restart(id, margin).objection(&self.image));
            }
            ClusterNode::Controller(id) => id,
        };
        let mut quorum = VoterHealth::default();
        for voter in self.hosts.keys() {
            if let ClusterNode::Controller(voter_id) = *voter {
                quorum.voters.insert(voter_id);
                if !self.down.contains(voter) {
                    quorum.available.insert(voter_id);
                }
            }
        }
        let leases = &self.image.restarts.leases;
        quorum_objection(&quorum, id, |other| {
            leases.contains_key(&ClusterNode::Controller(other))
        })
    }

    /// Returns an objection if the broker leads diskless partitions, and all others report a problem with the object store.
    pub fn store_objection(&self, broker: BrokerId) -> Option<String> {
        let restart = self.broker_restart(broker, 0);
        let mut led: BTreeSet<_> = self.image.lookup().led_by(broker).collect();
        led.retain(|id| self.image.is_diskless(id.topic) && !restart.unusable.contains(id));
        if led.is_empty() {
            return None;
        }
        let others = restart.staying.iter().filter(|id| **id != broker);
        let problems = others.map(|id| self.reports.get(id).and_then(takeover::store_problem));
        takeover::objection(&list_partitions(&self.image, &led), problems)
    }

    /// Returns the voter or broker with this ID.
    ///
    /// # Errors
    /// There is none.
    pub fn node(&self, id: i32) -> Result<ClusterNode, CliError> {
        let found = self.hosts.keys().find(|node| node.role_and_id().1 == id);
        found.copied().ok_or_else(|| {
            CliError::usage(format!(
                "the cluster has no node {id}; `millrace status` lists the nodes"
            ))
        })
    }

    /// Adds what the brokers report about themselves, as far as they respond.
    pub async fn add_broker_reports(&mut self, brokers: Option<&ConnectionConfig>) {
        let Some(brokers) = brokers else {
            return;
        };
        let probed = following::list_and_probe(brokers, &self.cluster_id, None).await;
        for report in probed.into_iter().flatten() {
            let release = report.release.clone().filter(|release| !release.is_empty());
            self.releases
                .extend(release.map(|release| (broker_node(report.id), release)));
            self.reports.insert(BrokerId(report.id), report);
        }
    }
}

type ByNode = BTreeMap<ClusterNode, String>;

/// Returns the incarnations of all nodes, and the releases of the controllers.
fn processes(quorum: &Quorum, image: &Image) -> (ByNode, ByNode) {
    let mut incarnations = ByNode::new();
    let mut releases = ByNode::new();
    for (id, broker) in &image.brokers {
        incarnations.insert(broker_node(id.0), broker.incarnation.to_string());
    }
    for (_, status) in &quorum.members {
        incarnations.insert(controller_node(status.id), status.incarnation.clone());
        if !status.release.is_empty() {
            releases.insert(controller_node(status.id), status.release.clone());
        }
    }
    (incarnations, releases)
}
