//! What the console knows about the cluster. The monitor's tasks write it, and the pages only read it.

use findings::Snapshot;
use findings::snapshot::{Metadata, Reports};
use host::{Clock as _, OsClock};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cli_admin::status::from_image::topic_view;
use cli_admin::status::transactions::BlockingTransaction;
use cli_admin::status::view::StatusView;
use cli_client::connection_config::ConnectionConfig;
use cli_client::describe::TopicView;
use cli_client::group_activity::GroupActivity;
use cli_client::mirrors::MirrorView;
use cli_client::policies::PolicyView;
use cli_client::quotas::Limits;
use cli_client::reassignments::Reassignments;
use cli_client::sizes::TopicSizes;
use cli_client::users::Credentials;
use cli_io::address::Address;
use metadata::image::Image;
use metadata::record::ConfigResource;
use metadata::security::{Acls, Authorizer, QuotaEntity};
use metadata_history::events::EventIndex;
use metadata_history::history::Step;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::failovers::Failovers;
use super::groups::GroupHistory;
use super::offsets::OffsetHistory;
use super::timeline::Timeline;
use super::traffic::TrafficHistory;

/// The latest successful result of a repeated query, and the error if the query has failed since.
#[derive(Debug)]
pub struct Sampled<T> {
    pub value: Option<T>,
    pub error: Option<String>,
}

impl<T> Default for Sampled<T> {
    fn default() -> Self {
        Self {
            value: None,
            error: None,
        }
    }
}

impl<T> Sampled<T> {
    /// Records the result of the query.
    pub fn update(&mut self, result: Result<T, impl ToString>) {
        match result {
            Ok(value) => {
                self.value = Some(value);
                self.error = None;
            }
            Err(error) => self.error = Some(error.to_string()),
        }
    }

    /// Returns the value, unless it is out of date.
    pub fn current(&self) -> Option<&T> {
        if self.error.is_none() {
            self.value.as_ref()
        } else {
            None
        }
    }
}

/// The metadata and its history.
#[derive(Debug, Default)]
pub struct MetadataState {
    pub image: Image,
    pub events: EventIndex,
    pub timeline: Timeline,
}

impl MetadataState {
    /// Applies the next step of the history.
    pub fn apply(&mut self, step: Step) {
        self.image = step.after.clone();
        self.events.record_step(&step);
        self.events.forget_deleted_topics(&step);
        self.timeline.record(step);
    }
}

/// The settings that decide what a user may do.
#[derive(Debug)]
pub struct Authorization {
    pub authorizer: Authorizer,
    pub acls: Acls,
}

/// The ACLs, users, quotas and policies, as the brokers report them.
#[derive(Debug, Default)]
pub struct SecurityState {
    /// The value is `None` if the cluster has no authorizer.
    pub authorization: Sampled<Option<Authorization>>,
    pub users: Sampled<BTreeMap<String, Credentials>>,
    pub quotas: Sampled<BTreeMap<QuotaEntity, Limits>>,
    pub policies: Sampled<BTreeMap<String, PolicyView>>,
    /// Counts the changes that the metadata has shown.
    pub version: u64,
}

/// The state of the cluster.
#[derive(Debug, Default)]
pub struct ClusterState {
    pub metadata: Sampled<MetadataState>,
    pub failovers: Failovers,
    /// From the metadata while a controller serves it, and otherwise from the brokers.
    pub topics: Sampled<BTreeMap<String, Arc<TopicView>>>,
    /// The reassignments in progress in `topics`.
    pub reassignments: Reassignments,
    pub status: Sampled<StatusView>,
    pub security: SecurityState,
    pub mirrors: Sampled<Vec<MirrorView>>,
    pub sizes: TopicSizes,
    /// A broker's `log.cleanup.policy`, which the metadata lacks if it is static.
    pub default_cleanup_policy: Option<String>,
    pub traffic: TrafficHistory,
    pub offsets: OffsetHistory,
    /// The value is `None` before the first sample.
    pub groups: Option<GroupHistory>,
    /// The trends of the groups, from their coordinators.
    pub activities: BTreeMap<String, GroupActivity>,
    /// The brokers and controllers that were discovered, so that the console outlives the nodes that it was given.
    pub broker_addresses: Vec<Address>,
    pub controller_addresses: Vec<Address>,
}

impl ClusterState {
    /// Passes the current state to the rules of `findings`. What is out of date is left out.
    pub fn with_snapshot<T>(&self, apply: impl FnOnce(&Snapshot<'_>) -> T) -> T {
        let unreachable = Reports {
            broker_error: self.status.error.clone(),
            ..Reports::default()
        };
        let metadata = self.metadata.current().map(|metadata| Metadata {
            image: &metadata.image,
            events: &metadata.events,
        });
        apply(&Snapshot {
            reports: self
                .status
                .current()
                .map_or(&unreachable, |status| &status.reports),
            metadata,
            now_ms: OsClock::new().wall().0,
        })
    }

    /// Returns the latest metadata, even if no controller serves it now.
    pub fn image(&self) -> Option<&Image> {
        self.metadata.value.as_ref().map(|metadata| &metadata.image)
    }

    /// Returns the topics, sorted by name.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<TopicView>> {
        self.topics.value.iter().flat_map(BTreeMap::values)
    }

    /// Returns a topic.
    pub fn topic(&self, name: &str) -> Option<&Arc<TopicView>> {
        self.topics.value.as_ref()?.get(name)
    }

    /// Returns a value that is set on a topic.
    pub fn topic_override(&self, topic: &str, key: &str) -> Option<&str> {
        self.image()?
            .config(&ConfigResource::Topic(topic.to_owned()), key)
    }

    /// Returns the transactions that are hanging or have been open for some seconds.
    pub fn open_transactions(&self) -> &[BlockingTransaction] {
        let transactions = self
            .status
            .current()
            .and_then(|status| status.transactions.as_ref());
        transactions.map_or(&[], |transactions| &transactions.open)
    }

    /// Replaces all topics.
    pub fn set_topics(&mut self, topics: impl Iterator<Item = TopicView>) {
        let by_name = topics.map(|topic| (topic.name.clone(), Arc::new(topic)));
        self.topics.update(Ok::<_, String>(by_name.collect()));
    }

    /// Replaces all topics with those of an image.
    pub fn set_topics_from(&mut self, image: &Image) {
        self.set_topics(image.topics.values().map(|topic| topic_view(image, topic)));
        self.reassignments = Reassignments::from_image(image);
    }
}

/// The state, and what the monitor's tasks need to keep it current.
#[derive(Debug)]
pub struct Monitor {
    pub state: Mutex<ClusterState>,
    /// The console's own connection settings.
    pub conn_config: ConnectionConfig,
    /// The controllers that the operator has named. May be empty.
    pub controllers: Vec<Address>,
    pub interval: Duration,
    /// Wakes the task that collects the status before its interval has passed.
    pub status_changed: Notify,
    /// Wakes the task that reads the ACLs, users and quotas.
    pub security_changed: Notify,
}

impl Monitor {
    /// Creates a monitor that knows nothing yet.
    pub fn new(conn_config: ConnectionConfig, controllers: Vec<Address>, interval: Duration) -> Self {
        Self {
            state: Mutex::default(),
            conn_config,
            controllers,
            interval,
            status_changed: Notify::new(),
            security_changed: Notify::new(),
        }
    }

    /// Returns the connection settings with the given and the discovered brokers.
    pub fn brokers(&self) -> ConnectionConfig {
        let all = merge_addresses(&self.conn_config.brokers, &self.state.lock().broker_addresses);
        self.conn_config.with_brokers(all)
    }

    /// Returns the given addresses, and those of the same listener on the other brokers.
    pub fn listener_addresses(&self, given: &[Address]) -> Vec<Address> {
        if given == self.conn_config.brokers {
            return self.brokers().brokers;
        }
        let state = self.state.lock();
        let brokers = state.image().into_iter().flat_map(|image| image.brokers.values());
        let endpoints: Vec<_> = brokers.flat_map(|broker| &broker.endpoints).collect();
        // The given host may be another name of a broker, so the port identifies the listener.
        let at_port = endpoints
            .iter()
            .filter(|endpoint| given.iter().any(|address| address.port == endpoint.port));
        let listeners: BTreeSet<_> = at_port.map(|endpoint| &endpoint.listener).collect();
        if listeners.len() != 1 {
            return given.to_vec();
        }
        let others = endpoints
            .iter()
            .filter(|endpoint| listeners.contains(&endpoint.listener))
            .map(|endpoint| Address {
                host: endpoint.host.clone(),
                port: endpoint.port,
            });
        merge_addresses(given, &Vec::from_iter(others))
    }

    /// Returns the given and the discovered controllers.
    pub fn all_controllers(&self) -> Vec<Address> {
        merge_addresses(&self.controllers, &self.state.lock().controller_addresses)
    }
}

/// Returns the given addresses, followed by the discovered ones that are new.
pub fn merge_addresses(given: &[Address], discovered: &[Address]) -> Vec<Address> {
    given
        .iter()
        .chain(discovered.iter().filter(|address| !given.contains(address)))
        .cloned()
        .collect()
}
