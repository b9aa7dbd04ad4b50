//! Tests of the findings and their fixes.

use std::sync::Arc;

use cli_client::describe::BrokerView;
use cli_client::node_report::NodeView;
use cli_client::quorum_status::{ControllerView, QuorumView};
use ids::{
    BrokerEpoch, BrokerId, DirectoryId, IncarnationId, LeaderEpoch, MetadataOffset, PartitionEpoch,
    PartitionIndex, TopicId, Uuid,
};
use metadata::image::{Broker, Image, Partition, Topic};
use metadata::record::{ConfigResource, Endpoint, SecurityProtocol};

use super::report::CheckReport;
use super::{Inputs, assess};

const DISK: DirectoryId = DirectoryId(Uuid(1000));
const HOUR_MS: u64 = 3_600_000;

/// Returns brokers from 1 on, with one disk each, in these racks. An empty name is no rack.
fn brokers(racks: &[&str]) -> Image {
    let mut image = Image::default();
    for (id, rack) in (1..).zip(racks) {
        let broker = Broker {
            epoch: BrokerEpoch(1),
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

fn ids(brokers: &[i32]) -> Vec<BrokerId> {
    brokers.iter().copied().map(BrokerId).collect()
}

/// Returns a partition with a full ISR.
fn on(replicas: &[i32]) -> Partition {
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

fn add_topic(image: &mut Image, name: &str, state: Partition, configs: &[(&str, &str)]) {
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
}

fn edit_broker(image: &mut Image, id: i32, edit: impl FnOnce(&mut Broker)) {
    edit(Arc::make_mut(image.brokers.get_mut(&BrokerId(id)).unwrap()));
}

struct Cluster {
    image: Image,
    brokers: Vec<BrokerView>,
    quorum: QuorumView,
}

impl Cluster {
    /// Returns a cluster without risks, whose first three brokers share their hosts with controllers.
    fn new(racks: &[&str]) -> Self {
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
        Self {
            brokers: image.brokers.keys().map(broker).collect(),
            quorum: QuorumView {
                leader: Some(101),
                controllers: (1..=3).map(controller).collect(),
                ..QuorumView::default()
            },
            image,
        }
    }

    fn set(&mut self, broker: usize, key: &str, value: &str) {
        let report = self.brokers[broker - 1].node.as_mut().unwrap();
        report.settings.insert(key.to_owned(), value.to_owned());
    }

    fn check(&self) -> CheckReport {
        assess(&Inputs {
            image: &self.image,
            brokers: &self.brokers,
            quorum: &self.quorum,
            now_ms: 0,
        })
    }

    fn summaries(&self) -> Vec<String> {
        self.check()
            .findings
            .into_iter()
            .map(|finding| finding.summary)
            .collect()
    }
}

#[test]
fn three_machines_with_three_replicas_have_no_finding() {
    for racks in [["", "", ""], ["a", "b", "c"]] {
        let mut cluster = Cluster::new(&racks);
        add_topic(&mut cluster.image, "__consumer_offsets", on(&[1, 2, 3]), &[]);
        assert!(cluster.check().is_clean(), "{:?}", cluster.check());
    }
}

#[test]
fn unreplicated_offsets_are_named_with_their_effect_on_groups() {
    let mut cluster = Cluster::new(&[""; 3]);
    add_topic(&mut cluster.image, "__consumer_offsets", on(&[2]), &[]);
    let lines = cluster.check().lines();
    assert_eq!(
        lines[..8],
        [
            "Checked the failure of each of 3 brokers, 3 disks, 0 racks and 3 controllers, for 1 partition.",
            "",
            "a failure of broker 2 or its disk can lose data",
            "  stops reads and writes of 1 partition (__consumer_offsets-0)",
            "  if it never returns, loses records of 1 partition (__consumer_offsets-0)",
            "  if it only loses power, can lose the newest records of 1 partition (__consumer_offsets-0)",
            "  stops groups and their offsets in 1 partition of __consumer_offsets",
            "  fix: run `millrace topic alter __consumer_offsets --replication-factor 3`",
        ]
    );
    assert!(lines[9].starts_with("the internal topic __consumer_offsets has one replica"));
}

#[test]
fn shared_rack_is_fixed_by_a_move_if_there_is_another_rack() {
    let fixes = |racks: &[&str]| {
        let mut cluster = Cluster::new(racks);
        add_topic(&mut cluster.image, "orders", on(&[4, 1, 2]), &[]);
        cluster.check().findings.swap_remove(0).fixes
    };
    assert_eq!(
        fixes(&["a", "b", "c", "a"]),
        ["run `millrace partition move --to 4,2,3 orders-0`"]
    );
    assert!(fixes(&["a", "b", "", "a"])[0].contains("--to 4,2,3"));
    assert!(fixes(&["a", "b", "b", "a"])[0].starts_with("add brokers in further racks"));
}

#[test]
fn controllers_are_in_the_racks_of_the_brokers_on_their_hosts() {
    let report = Cluster::new(&["a", "a", "b"]).check();
    let [finding] = &report.findings[..] else {
        panic!("{report:?}")
    };
    assert_eq!(finding.summary, "a failure of rack a causes an outage");
    assert!(finding.fixes[0].starts_with("run most voters outside rack a"));
}

#[test]
fn node_without_a_report_is_unknown() {
    let mut cluster = Cluster::new(&[""; 3]);
    cluster.brokers[0].node = None;
    edit_broker(&mut cluster.image, 2, |broker| broker.fenced = true);
    cluster.quorum.controllers[2].node = None;
    cluster.quorum.controllers[2].release = Some("0.2.0".to_owned());
    let report = cluster.check();
    let reasons = Vec::from_iter(report.unknown.iter().map(|line| line.split_once(',').unwrap().0));
    assert_eq!(
        reasons,
        [
            "broker 1 does not respond",
            "broker 2 is fenced",
            "controller 103 runs a release that sends no report"
        ]
    );
    assert!(report.findings.is_empty() && !report.is_clean());
}

#[test]
fn newest_backup_that_any_controller_knows_of_counts() {
    let summaries = |hours: [Option<u64>; 3]| {
        let mut cluster = Cluster::new(&[""; 3]);
        cluster.brokers.clear();
        for (controller, hours) in cluster.quorum.controllers.iter_mut().zip(hours) {
            controller.node.as_mut().unwrap().backup_age_ms = hours.map(|hours| hours * HOUR_MS);
        }
        cluster.summaries()
    };
    assert!(summaries([None, Some(48), Some(24)]).is_empty());
    assert_eq!(
        summaries([None, Some(48), None]),
        ["the last metadata backup was taken 2 d 0 h ago"]
    );
    assert_eq!(summaries([None; 3]), ["no controller knows of a metadata backup"]);
}

#[test]
fn risky_and_differing_settings_are_findings() {
    let mut cluster = Cluster::new(&[""; 3]);
    cluster.set(1, "transaction.state.log.replication.factor", "1");
    cluster.set(1, "authorizer.class.name", "");
    cluster.set(1, "log.retention.ms", "5");
    cluster.set(2, "log.retention.ms", "7");
    assert_eq!(
        cluster.summaries(),
        [
            "transaction.state.log.replication.factor=1 on broker 1 would create the internal topic \
             __transaction_state with one replica",
            "there is no authorizer on broker 1, so every client may do everything there",
            "log.retention.ms differs: \"5\" on broker 1; \"7\" on broker 2",
        ]
    );
}
