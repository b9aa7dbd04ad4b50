//! Writes replayed records in the order of their dead letters.
//!
//! Only one partition has unwritten records at a time. After a failure, one offset therefore separates the dead letters
//! that are replayed from those that are not.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use cli_client::{Cluster, producer_id};
use cli_io::error::CliError;
use host::{Clock as _, OsClock};

use super::args::ReplayArgs;
use crate::consume::record::ConsumerRecord;
use crate::producer::{Origin, Producer, ProducerConfig, ProducerRecord};

/// The producers of one command.
pub struct Writer<'a> {
    args: &'a ReplayArgs,
    pub cluster: Cluster,
    /// By topic.
    producers: BTreeMap<String, Producer>,
    /// The topic and the partition of the unwritten records.
    open: Option<(String, i32)>,
}

impl<'a> Writer<'a> {
    /// Creates a writer that starts each producer on first use.
    pub const fn new(cluster: Cluster, args: &'a ReplayArgs) -> Self {
        Self {
            args,
            cluster,
            producers: BTreeMap::new(),
            open: None,
        }
    }

    /// Adds the record of the dead letter at `letter_offset`, which may send the earlier ones.
    pub async fn push(&mut self, restored: ConsumerRecord, letter_offset: i64) -> Result<(), CliError> {
        let topic = self.args.to.as_ref().unwrap_or(&restored.topic).clone();
        let is_redirected = topic != restored.topic;
        let mut partition = restored.partition;
        let mut record = ProducerRecord {
            origin: Origin::Offset(letter_offset),
            partition: None,
            timestamp: OsClock::new().wall().0,
            ..restored.into()
        };
        let (producer, _) = self.producer(&topic).await?;
        if is_redirected {
            let count = producer.topic.leaders.len().max(1) as i32;
            partition = producer.partition_of(&record).unwrap_or(partition % count);
        }
        producer.topic.check_partition(partition)?;
        record.partition = Some(partition);
        let destination = Some((topic.clone(), partition));
        if self.open != destination {
            self.flush().await?;
            self.open = destination;
        }
        let (producer, cluster) = self.producer(&topic).await?;
        producer.send(cluster, record).await
    }

    /// Sends the remaining records. None remain after a failed write.
    pub async fn flush(&mut self) -> Result<(), CliError> {
        let Some((topic, _)) = self.open.take() else {
            return Ok(());
        };
        let (producer, cluster) = self.producer(&topic).await?;
        producer.flush(cluster).await
    }

    /// Returns the offset of the last dead letter that was replayed since the previous call.
    pub fn take_last_offset(&mut self) -> Option<i64> {
        let offset = |producer: &mut Producer| match producer.written.last_origin.take()? {
            Origin::Offset(offset) => Some(offset),
            Origin::CommandLine | Origin::Line(_) => None,
        };
        self.producers.values_mut().filter_map(offset).max()
    }

    /// Returns the number of records that each topic has got.
    pub fn counts(&self) -> BTreeMap<String, u64> {
        let used = self
            .producers
            .iter()
            .filter(|(_, producer)| producer.written.records > 0);
        used.map(|(topic, producer)| (topic.clone(), producer.written.records))
            .collect()
    }

    async fn producer(&mut self, name: &str) -> Result<(&mut Producer, &mut Cluster), CliError> {
        let cluster = &mut self.cluster;
        let producer = match self.producers.entry(name.to_owned()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let topic = cluster.wait_for_topic(name, || {}).await?;
                let config = ProducerConfig::default();
                new.insert(if self.args.dry_run {
                    Producer::dry_run(cluster, topic, config).await?
                } else {
                    Producer::new(topic, config, Some(producer_id::init(cluster).await?))
                })
            }
        };
        Ok((producer, cluster))
    }
}
