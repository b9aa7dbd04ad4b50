//! State shared by all parts of a drill: the topic, the clock and each broker's view of the topic.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cli_client::TopicLeaders;
use cli_client::client::Client;
use cli_client::connection_config::ConnectionConfig;
use cli_client::describe::metadata_request;
use cli_io::address::Address;
use cli_io::error::CliError;
use host::{Clock as _, OsClock};
use ids::{Moment, Uuid};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::sleep;
use wire::messages::metadata::MetadataResponseTopic;

use super::acks::AckLog;

/// The metadata poll interval, which limits the precision of the later phases.
const POLL_INTERVAL: Duration = Duration::from_millis(25);
/// A request that takes longer is retried.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// State shared by all tasks of a drill.
pub struct DrillContext {
    conn_config: ConnectionConfig,
    pub brokers: BTreeMap<i32, Address>,
    pub topic: String,
    pub topic_id: Uuid,
    /// The number of partitions that receive writes. The drill adds more to give the controllers changes to commit.
    pub partitions: usize,
    pub acks: Mutex<AckLog>,
    /// Each broker's latest view of the topic.
    pub views: Mutex<BTreeMap<i32, BrokerTopicView>>,
    /// The highest leader epoch that any broker reports, and its leader, by partition.
    pub leaders: watch::Sender<BTreeMap<i32, (i32, i32)>>,
    clock: OsClock,
    started: Moment,
}

/// One broker's view of the topic.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BrokerTopicView {
    pub partitions: usize,
    /// The brokers that lead a partition or are in its ISR.
    pub leaders_and_isr: BTreeSet<i32>,
    /// True if every partition is led by its first replica.
    pub has_preferred_leaders: bool,
}

impl DrillContext {
    /// Creates the context and starts the drill's clock.
    pub fn new(
        conn_config: &ConnectionConfig,
        brokers: BTreeMap<i32, Address>,
        topic: TopicLeaders,
        batch_records: u32,
    ) -> Self {
        let clock = OsClock::new();
        Self {
            conn_config: conn_config.with_brokers(brokers.values().cloned().collect()),
            brokers,
            partitions: topic.leaders.len(),
            acks: Mutex::new(AckLog::new(topic.leaders.len(), batch_records)),
            topic: topic.name,
            topic_id: topic.id,
            views: Mutex::default(),
            leaders: watch::Sender::default(),
            started: clock.now(),
            clock,
        }
    }

    /// Returns the time since the load started.
    pub fn now(&self) -> Duration {
        self.clock.now().since(self.started)
    }

    /// Returns the milliseconds since 1970.
    pub fn wall_ms(&self) -> i64 {
        self.clock.wall().0
    }

    /// Returns a connection configuration for all brokers except `excluded`.
    pub fn conn_config_without(&self, excluded: Option<i32>) -> ConnectionConfig {
        let others = self.brokers.iter().filter(|(id, _)| Some(**id) != excluded);
        self.conn_config
            .with_brokers(others.map(|(_, address)| address.clone()).collect())
    }

    /// Opens a new connection to a broker.
    pub async fn connect(&self, broker: i32) -> Result<Client, CliError> {
        let address = self.brokers.get(&broker);
        let address = address.ok_or_else(|| {
            CliError::Failed(format!(
                "broker {broker} was not in the cluster when the drill started"
            ))
        })?;
        let mut client = Client::connect(&self.conn_config.with_brokers(vec![address.clone()])).await?;
        client.set_request_timeout(REQUEST_TIMEOUT);
        Ok(client)
    }

    /// Returns the leader of a partition, according to the latest metadata.
    pub fn leader(&self, partition: i32) -> Option<i32> {
        let (_, leader) = *self.leaders.borrow().get(&partition)?;
        (leader >= 0).then_some(leader)
    }

    /// Returns true if `predicate` holds in the view of every broker except `excluded`.
    pub fn all_views_match(
        &self,
        excluded: Option<i32>,
        predicate: impl Fn(&BrokerTopicView) -> bool,
    ) -> bool {
        let views = self.views.lock();
        let mut others = self.brokers.keys().filter(|id| Some(**id) != excluded);
        others.all(|id| views.get(id).is_some_and(&predicate))
    }

    /// Polls one broker for the topic's metadata forever, even while the broker is down.
    pub async fn poll_metadata(self: Arc<Self>, broker: i32) {
        let request = metadata_request(&[&self.topic]);
        loop {
            if let Ok(mut client) = self.connect(broker).await {
                while let Ok((_, response)) = client.call(12, &request).await {
                    let known = response
                        .topics
                        .iter()
                        .filter(|topic| !topic.partitions.is_empty());
                    known.for_each(|topic| self.on_metadata(broker, topic));
                    sleep(POLL_INTERVAL).await;
                }
            }
            sleep(4 * POLL_INTERVAL).await;
        }
    }

    fn on_metadata(&self, broker: i32, topic: &MetadataResponseTopic) {
        let all = || topic.partitions.iter();
        let view = BrokerTopicView {
            partitions: topic.partitions.len(),
            leaders_and_isr: all()
                .flat_map(|partition| partition.isr_nodes.iter().copied().chain([partition.leader_id]))
                .collect(),
            has_preferred_leaders: all()
                .all(|partition| partition.replica_nodes.first() == Some(&partition.leader_id)),
        };
        self.views.lock().insert(broker, view);
        self.leaders.send_if_modified(|leaders| {
            let mut changed = false;
            for it in all() {
                let latest = leaders.entry(it.partition_index).or_insert((-1, -1));
                changed |= *latest < (it.leader_epoch, it.leader_id);
                *latest = (*latest).max((it.leader_epoch, it.leader_id));
            }
            changed
        });
    }
}
