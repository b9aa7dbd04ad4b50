//! A cluster without findings, which each test breaks in its own way.

use std::sync::Arc;

use findings::rules::{self, next_failure};
use findings::snapshot::{BrokerView, ControllerView, Metadata, NodeView, QuorumView, Reports};
use findings::{Code, Filter, Finding, Snapshot};
use ids::{
    BrokerEpoch, BrokerId, DirectoryId, IncarnationId, LeaderEpoch, MetadataOffset, PartitionEpoch,
    PartitionIndex, TopicId, Uuid,
};
use metadata::image::{Broker, Image, Partition, Topic};
use metadata::record::{ConfigResource, Endpoint, SecurityProtocol};
use metadata::snapshot::snapshot_records;
use metadata_history::events::EventIndex;

/// The only log directory of every broker.
pub const DISK: DirectoryId = DirectoryId(Uuid(1000));
/// An hour.
pub const HOUR_MS: u64 = 3_600_000;

/// Returns brokers from 1 on, with one disk each, in these racks. An empty name is no rack.
fn brokers(racks: &[&str]) -> Image {
    let mut image = Image::default();
    for (id, rack) in (1..).zip(racks) {
        let broker = Broker {
            epoch: BrokerEpoch(0),
            registered_at: MetadataOffset(0),
            incarnation: IncarnationId(Uuid(1)),
            endpoints: vec![Endpoint {
                listener: "PLAINTEXT".to_owned(),
                host: format!("host-{id}"),
                port: 9092,
                security: SecurityProtocol::Plaintext,
            }],
            features: Vec::new(),
            rack: Some((*rack).to_owned()).filter(|rack| !rack.is_empty()),
            static_min_isr: Some(2),
            has_object_store: true,
            is_ephemeral: false,
            directories: vec![DISK],
            cordoned: Vec::new(),
            fenced: false,
            in_controlled_shutdown: false,
        };
        image.brokers.insert(BrokerId(id), Arc::new(broker));
    }
    image
}

/// Converts broker numbers.
pub fn ids(brokers: &[i32]) -> Vec<BrokerId> {
    brokers.iter().copied().map(BrokerId).collect()
}

/// Returns a partition with a full ISR.
pub fn on(replicas: &[i32]) -> Partition {
    Partition {
        replicas: ids(replicas),
        directories: vec![DISK; replicas.len()],
        isr: ids(replicas),
        elr: Vec::new(),
        last_known_elr: Vec::new(),
        last_known_leader: None,
        adding_replicas: Vec::new(),
        removing_replicas: Vec::new(),
        leader: Some(BrokerId(replicas[0])),
        recovery: Default::default(),
        leader_epoch: LeaderEpoch(0),
        epoch: PartitionEpoch(0),
        last_unclean_epoch: None,
        retained_min_isr: None,
    }
}

/// Adds a topic with one partition.
pub fn add_topic(image: &mut Image, name: &str, state: Partition, configs: &[(&str, &str)]) {
    let id = TopicId(Uuid(100 + image.topics.len() as u128));
    let topic = Topic {
        id,
        name: name.to_owned(),
        partitions: [(PartitionIndex(0), Arc::new(state))].into_iter().collect(),
    };
    image.topics.insert(id, Arc::new(topic));
    image.topic_names.insert(name.to_owned(), id);
    let configs = configs
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
    image.configs.insert(
        ConfigResource::Topic(name.to_owned()),
        Arc::new(configs.collect()),
    );
    // Only a replay indexes the partitions by broker.
    let records = Vec::from_iter(snapshot_records(image));
    *image = Image::from_snapshot(image.snapshot_header(), records).unwrap();
}

/// Changes a registration.
pub fn edit_broker(image: &mut Image, id: i32, edit: impl FnOnce(&mut Broker)) {
    edit(Arc::make_mut(image.brokers.get_mut(&BrokerId(id)).unwrap()));
}

/// The parts of a snapshot.
pub struct Cluster {
    pub image: Image,
    pub reports: Reports,
    events: EventIndex,
}

impl Cluster {
    /// Returns a cluster whose first three brokers share their hosts with controllers.
    pub fn new(racks: &[&str]) -> Self {
        let node = Some(NodeView {
            backup_age_ms: Some(HOUR_MS),
            ..NodeView::default()
        });
        let image = brokers(racks);
        let broker = |id: &BrokerId| BrokerView {
            id: id.0,
            node: node.clone(),
            ..BrokerView::default()
        };
        let controller = |host: i32| ControllerView {
            id: Some(100 + host),
            address: Some(format!("host-{host}:9093")),
            answers: true,
            node: node.clone(),
            ..ControllerView::default()
        };
        let reports = Reports {
            brokers: Some(image.brokers.keys().map(broker).collect()),
            quorum: Some(QuorumView {
                leader: Some(101),
                controllers: (1..=3).map(controller).collect(),
                ..QuorumView::default()
            }),
            ..Reports::default()
        };
        Self {
            image,
            reports,
            events: EventIndex::default(),
        }
    }

    /// Returns three brokers without racks.
    pub fn of_three() -> Self {
        Self::new(&[""; 3])
    }

    /// Returns a broker's view.
    pub fn broker(&mut self, id: usize) -> &mut BrokerView {
        &mut self.reports.brokers.as_mut().unwrap()[id - 1]
    }

    /// Returns a broker's report on its machine.
    pub fn node(&mut self, broker: usize) -> &mut NodeView {
        self.broker(broker).node.as_mut().unwrap()
    }

    /// Returns the quorum.
    pub fn quorum(&mut self) -> &mut QuorumView {
        self.reports.quorum.as_mut().unwrap()
    }

    /// Sets a key in a broker's report.
    pub fn set(&mut self, broker: usize, key: &str, value: &str) {
        self.node(broker)
            .settings
            .insert(key.to_owned(), value.to_owned());
    }

    /// Fences brokers.
    pub fn fence(&mut self, brokers: &[i32]) {
        for id in brokers {
            edit_broker(&mut self.image, *id, |broker| broker.fenced = true);
            self.broker(*id as usize).fenced = true;
        }
    }

    /// Returns the image, with an empty history.
    pub const fn metadata(&self) -> Metadata<'_> {
        Metadata {
            image: &self.image,
            events: &self.events,
        }
    }

    /// Returns the snapshot at the start of 1970.
    pub const fn snapshot(&self) -> Snapshot<'_> {
        Snapshot {
            reports: &self.reports,
            metadata: Some(self.metadata()),
            now_ms: 0,
        }
    }

    /// Returns what `status` finds.
    pub fn current(&self) -> Vec<Finding> {
        rules::current(&self.snapshot(), &Filter::ALL)
    }

    /// Returns what `cluster check` finds.
    pub fn all(&self) -> Vec<Finding> {
        let failures = next_failure::assess(&self.image, &self.reports)
            .findings
            .into_iter()
            .map(|(finding, _)| finding);
        let mut all = Vec::from_iter(
            self.current()
                .into_iter()
                .chain(failures)
                .chain(rules::standing(&self.snapshot())),
        );
        all.sort_by_key(|finding| finding.code);
        all
    }

    /// Returns their summaries.
    pub fn summaries(&self) -> Vec<String> {
        self.all().into_iter().map(|finding| finding.summary).collect()
    }

    /// Returns the first finding with a code.
    pub fn finding(&self, code: Code) -> Finding {
        let all = self.all();
        all.iter()
            .find(|finding| finding.code == code)
            .unwrap_or_else(|| panic!("no {code:?} in {all:#?}"))
            .clone()
    }
}

/// Returns a partition on brokers 1 to 3 without a leader.
pub fn leaderless(elr: &[i32]) -> Partition {
    Partition {
        leader: None,
        isr: Vec::new(),
        elr: ids(elr),
        ..on(&[1, 2, 3])
    }
}

/// Returns a partition on brokers 1 to 3 with this ISR.
pub fn with_isr(isr: &[i32]) -> Partition {
    Partition {
        isr: ids(isr),
        ..on(&[1, 2, 3])
    }
}
