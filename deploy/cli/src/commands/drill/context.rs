//! What all parts of a drill share: its topic, its clock, and what each broker says of the topic.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use host::{Clock as _, OsClock};
use ids::{Moment, Uuid};
use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::sleep;
use wire::messages::MetadataRequest;
use wire::messages::metadata::{MetadataRequestTopic, MetadataResponseTopic};

use super::acks::AckLog;
use crate::address::Address;
use crate::cluster::TopicLeaders;
use crate::cluster::client::Client;
use crate::cluster::connection_config::ConnectionConfig;
use crate::error::CliError;

/// How often each broker is asked, and so how exact the later phases are.
const POLL_INTERVAL: Duration = Duration::from_millis(25);
/// No answer is waited for longer; it is asked for again.
pub const REQUEST_TIMEOUT: Duration = Duration::from_secs(3);

/// The same for every task.
pub struct DrillContext {
    conn_config: ConnectionConfig,
    pub brokers: BTreeMap<i32, Address>,
    pub topic: String,
    pub topic_id: Uuid,
    /// Those that are written. The topic gets more, as changes for controllers to commit.
    pub partitions: usize,
    pub acks: Mutex<AckLog>,
    /// What each broker said last.
    pub views: Mutex<BTreeMap<i32, BrokerTopicView>>,
    /// By partition, the newest leader epoch that any broker knows, and its leader.
    pub leaders: watch::Sender<BTreeMap<i32, (i32, i32)>>,
    clock: OsClock,
    started: Moment,
}

/// The topic as one broker knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BrokerTopicView {
    pub partitions: usize,
    /// Who leads a partition or is in sync with it.
    pub leaders_and_isr: BTreeSet<i32>,
    /// Every partition is led by its first replica.
    pub has_preferred_leaders: bool,
}

impl DrillContext {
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

    /// Since the load began.
    pub fn now(&self) -> Duration {
        self.clock.now().since(self.started)
    }

    /// Milliseconds since 1970.
    pub fn wall_ms(&self) -> i64 {
        self.clock.wall().0
    }

    /// How the brokers are reached, but for one that is away.
    pub fn conn_config_without(&self, excluded: Option<i32>) -> ConnectionConfig {
        let others = self.brokers.iter().filter(|(id, _)| Some(**id) != excluded);
        self.conn_config
            .with_brokers(others.map(|(_, address)| address.clone()).collect())
    }

    /// A new connection to one broker.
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

    /// Who leads a partition, by the newest word.
    pub fn leader(&self, partition: i32) -> Option<i32> {
        let (_, leader) = *self.leaders.borrow().get(&partition)?;
        (0 <= leader).then_some(leader)
    }

    /// Whether something holds in the view of every broker but one that is away.
    pub fn all_views_match(
        &self,
        excluded: Option<i32>,
        predicate: impl Fn(&BrokerTopicView) -> bool,
    ) -> bool {
        let views = self.views.lock();
        let mut others = self.brokers.keys().filter(|id| Some(**id) != excluded);
        others.all(|id| views.get(id).is_some_and(&predicate))
    }

    /// Asks one broker about the topic again and again, also while it is away.
    pub async fn poll_metadata(self: Arc<Self>, broker: i32) {
        let request = MetadataRequest {
            topics: Some(vec![MetadataRequestTopic {
                name: Some(self.topic.clone()),
                ..Default::default()
            }]),
            allow_auto_topic_creation: false,
            ..Default::default()
        };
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
                .flat_map(|it| it.isr_nodes.iter().copied().chain([it.leader_id]))
                .collect(),
            has_preferred_leaders: all().all(|it| it.replica_nodes.first() == Some(&it.leader_id)),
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
