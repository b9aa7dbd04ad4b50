//! `millrace produce` with `--value`, `--value-file`, `--tombstone --key` or `--copy-of`: writes one record, or checks
//! that it could be written.

use bytes::Bytes;
use cli_client::Cluster;
use cli_client::connection_config::ConnectionConfig;
use cli_io::error::CliError;
use cli_io::terminal::table::pluralize;
use host::{Clock as _, OsClock};
use serde::Serialize;

use super::args::ProduceArgs;
use super::connect::connect;
use super::encoder::{Encoders, Messages, UsedSchema};
use super::input;
use crate::producer::{Origin, ProducerRecord};
use crate::range::lookup::RecordLookup;

/// The record's destination.
#[derive(Debug, Serialize)]
pub struct ProducedRecord {
    pub topic: String,
    pub partition: i32,
    /// `None` after a dry run, or if the leader did not report it.
    pub offset: Option<i64>,
    /// The size of the key and the value.
    bytes: u64,
    tombstone: bool,
    written: bool,
    /// `None` unless a schema was used.
    #[serde(skip)]
    pub encoded: Option<EncodedRecord>,
}

/// The key and the value of a record, of which at least one was encoded.
#[derive(Clone, Debug)]
pub struct EncodedRecord {
    pub schemas: Vec<UsedSchema>,
    key: Option<Bytes>,
    value: Option<Bytes>,
}

impl ProducedRecord {
    /// Describes the result.
    pub fn line(&self) -> String {
        let verb = if self.written { "wrote" } else { "would write" };
        let at = self
            .offset
            .map_or_else(String::new, |offset| format!(" at offset {offset}"));
        let kind = if self.tombstone { "tombstone" } else { "record" };
        let size = pluralize(self.bytes, "byte");
        format!(
            "{verb} 1 {kind} of {size} to {}-{}{at}",
            self.topic, self.partition
        )
    }
}

/// Writes the record or, with `--dry-run`, checks it. With the `encoded` of a dry run, it writes those bytes, whatever the
/// registry has by now.
///
/// # Errors
/// Fails if the record is rejected, or would be.
pub async fn produce(
    conn_config: &ConnectionConfig,
    args: &ProduceArgs,
    mut encoded: Option<EncodedRecord>,
    warn: &mut dyn FnMut(&str),
) -> Result<ProducedRecord, CliError> {
    if !args.has_single_record() {
        return Err(CliError::usage(
            "a record needs --value, --copy-of, or --tombstone with --key",
        ));
    }
    let (mut cluster, mut producer) = connect(conn_config, args).await?;
    let mut record = initial_record(&mut cluster, args).await?;
    args.apply_to(&mut record);
    if let Some(encoded) = &encoded {
        record.key.clone_from(&encoded.key);
        record.value.clone_from(&encoded.value);
    } else if args.encode || args.encode_key {
        let encoders = Encoders::fetch(cluster.any(), args, warn).await?;
        encoders
            .encode(&mut record, &Messages::default())
            .map_err(CliError::Failed)?;
        encoded = Some(EncodedRecord {
            schemas: encoders.used(),
            key: record.key.clone(),
            value: record.value.clone(),
        });
    }
    // A record without a key goes to the first partition that has a leader, so that a dry run can predict it.
    let first_led = producer
        .topic
        .leaders
        .iter()
        .find_map(|(partition, leader)| leader.and(Some(*partition)));
    let partition = producer.partition_of(&record).or(first_led).unwrap_or(0);
    record.partition = Some(partition);
    let tombstone = record.value.is_none();
    producer.send(&mut cluster, record).await?;
    producer.flush(&mut cluster).await?;
    Ok(ProducedRecord {
        topic: producer.topic.name,
        partition,
        offset: producer.written.last_offset(partition),
        bytes: producer.written.bytes,
        tombstone,
        written: !args.dry_run,
        encoded,
    })
}

async fn initial_record(cluster: &mut Cluster, args: &ProduceArgs) -> Result<ProducerRecord, CliError> {
    let timestamp = OsClock::new().wall().0;
    let Some(address) = &args.copy_of else {
        let value = match &args.value_file {
            // Only JSON for a schema is text. Any other file is written byte for byte.
            Some(path) if args.encode => {
                let text = host::decode_text(&input::read_whole(path)?);
                Some(text.map_err(|error| CliError::invalid_file(path, error))?.into())
            }
            Some(path) => Some(input::read_whole(path)?),
            None => args.value.clone().map(Bytes::from),
        };
        return Ok(ProducerRecord {
            value,
            ..ProducerRecord::new(Origin::CommandLine, timestamp)
        });
    };
    let found = RecordLookup::default().find(cluster, address).await?;
    let mut copy =
        ProducerRecord::from(found.map_err(|missing| CliError::Failed(missing.describe(address)))?);
    copy.timestamp = timestamp;
    // Within its topic it stays in its partition, because its producer may have had another partitioner.
    if address.topic != args.topic {
        copy.partition = None;
    }
    Ok(copy)
}
