//! Writes audit events to their topic: this broker's own and, while it leads the topic, those of the controllers, which
//! have no credentials for brokers.

use std::sync::Arc;
use std::time::Duration;

use audit::WRITE_INTERVAL;
use broker_network::peers::PeerQueues;
use broker_network::peers::broker_client::BrokerAddress;
use broker_network::peers::produce::ProduceBatch;
use broker_state::Node;
use broker_topics::new_topics;
use futures::future::{join, join_all};
use grpc::v1;
use grpc::v1::admin_client::AdminClient;
use ids::{BrokerId, PartitionIndex};
use local_log::TopicPartition;
use metadata::image::Image;
use metadata::internal_topics::{AUDIT_TOPIC, InternalTopic};
use wire::ErrorCode;
use wire::batch::BatchBuilder;
use wire::codec::Codec;

const TIMEOUT: Duration = Duration::from_secs(10);
/// A controller that hangs delays the events of the others by this much.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(2);

struct TopicWriter {
    node: Arc<Node>,
    leaders: PeerQueues<ProduceBatch>,
}

/// Writes events until the process exits.
pub async fn run(node: Arc<Node>) {
    if node.audit.uses_topic() {
        let writer = TopicWriter {
            leaders: PeerQueues::new(&node.connector),
            node,
        };
        join(writer.write_own_events(), writer.collect_from_controllers()).await;
    }
}

fn leader(image: &Image) -> Option<BrokerId> {
    image
        .topic_by_name(AUDIT_TOPIC)?
        .partitions
        .get(&PartitionIndex(0))?
        .leader
}

impl TopicWriter {
    async fn write_own_events(&self) {
        let log = &self.node.audit;
        loop {
            let mut batch = log.next_for_topic(None);
            while !batch.lines.is_empty() {
                if let Err(reason) = self.write(&batch.lines).await {
                    log.report_error(format!("cannot write to the topic {AUDIT_TOPIC}: {reason}"));
                    break;
                }
                batch = log.next_for_topic(Some(batch.id));
            }
            task::sleep(WRITE_INTERVAL).await;
        }
    }

    async fn collect_from_controllers(&self) {
        loop {
            task::sleep(WRITE_INTERVAL).await;
            if leader(&self.node.published.load().image) == Some(self.node.id) {
                let addresses = self.node.controllers.known_addresses();
                join_all(addresses.iter().map(|address| self.collect_from(address))).await;
            }
        }
    }

    /// After a failure, the controller keeps the events and reports their delay.
    async fn collect_from(&self, address: &str) {
        let mut acknowledged = None;
        while let Some(reply) = self.read_controller(address, acknowledged).await
            && !reply.lines.is_empty()
            && self.write(&reply.lines).await.is_ok()
        {
            acknowledged = Some(reply.batch);
        }
    }

    /// Acknowledges a batch of a controller's events, and returns its next one.
    async fn read_controller(
        &self,
        address: &str,
        acknowledged: Option<u64>,
    ) -> Option<v1::ReadAuditLogReply> {
        let controllers = &self.node.controllers;
        let request = controllers
            .identity()
            .await
            .request(v1::ReadAuditLogRequest { acknowledged });
        let mut client = AdminClient::new(controllers.channel(address));
        let reply = task::timeout(CONTROLLER_TIMEOUT, client.read_audit_log(request)).await;
        Some(reply.ok()?.ok()?.into_inner())
    }

    async fn write(&self, lines: &[String]) -> Result<(), String> {
        let node = &self.node;
        let mut image = Arc::clone(&node.published.load().image);
        if image.topic_by_name(AUDIT_TOPIC).is_none() {
            new_topics::create_internal(node, InternalTopic::Audit, TIMEOUT).await?;
            task::sleep(WRITE_INTERVAL).await;
            image = Arc::clone(&node.published.load().image);
        }
        let address = leader(&image).and_then(|leader| {
            BrokerAddress::from_image(&image, leader, &node.settings.inter_broker_listener)
        });
        let address = address.ok_or("it has no leader")?;
        let mut builder = BatchBuilder::new(Codec::None);
        let now_ms = node.clock.wall().0;
        for line in lines {
            builder.append(now_ms, None, Some(line.as_bytes()), &[]);
        }
        let call = ProduceBatch {
            destination: TopicPartition {
                topic: AUDIT_TOPIC.to_owned(),
                partition: 0,
            },
            batch: builder.build(),
        };
        match self.leaders.call(address, call, TIMEOUT).await {
            Ok(ErrorCode::NONE) => Ok(()),
            Ok(code) => Err(code.to_string()),
            Err(_) => Err("its leader does not respond".to_owned()),
        }
    }
}
