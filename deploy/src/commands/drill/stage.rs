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

use super::ledger::Ledger;
use crate::address::Address;
use crate::cluster::Topic;
use crate::cluster::access::Access;
use crate::cluster::client::Client;
use crate::outcome::Failure;

/// How often each broker is asked, and so how exact the later phases are.
const ASK_EVERY: Duration = Duration::from_millis(25);
/// No answer is waited for longer; it is asked for again.
pub const PATIENCE: Duration = Duration::from_secs(3);

/// The same for every task.
pub struct Stage {
    access: Access,
    pub brokers: BTreeMap<i32, Address>,
    pub topic: String,
    pub topic_id: Uuid,
    /// Those that are written. The topic gets more, as changes for controllers to commit.
    pub partitions: usize,
    pub ledger: Mutex<Ledger>,
    /// What each broker said last.
    pub views: Mutex<BTreeMap<i32, View>>,
    /// By partition, the newest leader epoch that any broker knows, and its leader.
    pub leaders: watch::Sender<BTreeMap<i32, (i32, i32)>>,
    clock: OsClock,
    began: Moment,
}

/// The topic as one broker knows it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct View {
    pub partitions: usize,
    /// Who leads a partition or is in sync with it.
    pub relied_on: BTreeSet<i32>,
    /// Every partition is led by its first replica.
    pub is_as_preferred: bool,
}

impl Stage {
    pub fn new(access: &Access, brokers: BTreeMap<i32, Address>, topic: Topic, batch_records: u32) -> Self {
        let clock = OsClock::new();
        Self {
            access: access.to(brokers.values().cloned().collect()),
            brokers,
            partitions: topic.leaders.len(),
            ledger: Mutex::new(Ledger::new(topic.leaders.len(), batch_records)),
            topic: topic.name,
            topic_id: topic.id,
            views: Mutex::default(),
            leaders: watch::Sender::default(),
            began: clock.now(),
            clock,
        }
    }

    /// Since the load began.
    pub fn now(&self) -> Duration {
        self.clock.now().since(self.began)
    }

    /// Milliseconds since 1970.
    pub fn wall_ms(&self) -> i64 {
        self.clock.wall().0
    }

    /// How the brokers are reached, but for one that is away.
    pub fn access_without(&self, away: Option<i32>) -> Access {
        let others = self.brokers.iter().filter(|(id, _)| Some(**id) != away);
        self.access
            .to(others.map(|(_, address)| address.clone()).collect())
    }

    /// A new connection to one broker.
    pub async fn connect(&self, broker: i32) -> Result<Client, Failure> {
        let address = self.brokers.get(&broker);
        let address =
            address.ok_or_else(|| Failure::Refused(format!("broker {broker} was not there at first")))?;
        let mut client = Client::connect(&self.access.to(vec![address.clone()])).await?;
        client.wait_at_most(PATIENCE);
        Ok(client)
    }

    /// Who leads a partition, by the newest word.
    pub fn leader(&self, partition: i32) -> Option<i32> {
        let (_, leader) = *self.leaders.borrow().get(&partition)?;
        (0 <= leader).then_some(leader)
    }

    /// Whether something holds in the view of every broker but one that is away.
    pub fn all_see(&self, away: Option<i32>, holds: impl Fn(&View) -> bool) -> bool {
        let views = self.views.lock();
        let mut others = self.brokers.keys().filter(|id| Some(**id) != away);
        others.all(|id| views.get(id).is_some_and(&holds))
    }

    /// Asks one broker about the topic again and again, also while it is away.
    pub async fn keep_asking(self: Arc<Self>, broker: i32) {
        let question = MetadataRequest {
            topics: Some(vec![MetadataRequestTopic {
                name: Some(self.topic.clone()),
                ..Default::default()
            }]),
            allow_auto_topic_creation: false,
            ..Default::default()
        };
        loop {
            if let Ok(mut client) = self.connect(broker).await {
                while let Ok((_, answer)) = client.ask(12, &question).await {
                    let known = answer.topics.iter().filter(|topic| !topic.partitions.is_empty());
                    known.for_each(|topic| self.heard(broker, topic));
                    sleep(ASK_EVERY).await;
                }
            }
            sleep(4 * ASK_EVERY).await;
        }
    }

    fn heard(&self, broker: i32, topic: &MetadataResponseTopic) {
        let all = || topic.partitions.iter();
        let view = View {
            partitions: topic.partitions.len(),
            relied_on: all()
                .flat_map(|it| it.isr_nodes.iter().copied().chain([it.leader_id]))
                .collect(),
            is_as_preferred: all().all(|it| it.replica_nodes.first() == Some(&it.leader_id)),
        };
        self.views.lock().insert(broker, view);
        self.leaders.send_if_modified(|leaders| {
            let mut has_news = false;
            for it in all() {
                let newest = leaders.entry(it.partition_index).or_insert((-1, -1));
                has_news |= *newest < (it.leader_epoch, it.leader_id);
                *newest = (*newest).max((it.leader_epoch, it.leader_id));
            }
            has_news
        });
    }
}
