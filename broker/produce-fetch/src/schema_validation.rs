//! Checks that the produced records of a topic with schema validation have the ID of one of its schemas. It does not decode them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use broker_partitions::error_codes::ProduceError;
use broker_requests::context::RequestContext;
use broker_schema_registry::SchemaRegistry;
use ids::PartitionId;
use local_log::{InvalidRecord, RecordError};
use metadata::schema_registry::SchemaRules;
use schema_formats::framing::{Framed, RecordPart};
use schema_registry::{IdCheck, Registry};
use wire::ErrorCode;
use wire::batch::{Batch, BatchError, Record};
use wire::codec::Codec;

/// The most bytes that are checked on a network thread.
const INLINE_BYTES_MAX: usize = 4 << 20;
/// A compressed record is held in memory as a whole.
const RECORD_BYTES_MAX: usize = 128 << 20;
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(3);
const RECORD_ERRORS_MAX: usize = 1000;

/// The errors by the index of their batch.
pub type Rejections = BTreeMap<usize, ProduceError>;

/// A batch that needs the check.
struct Validated<'a> {
    slot: usize,
    topic: &'a str,
    rules: SchemaRules,
    batch: &'a Batch,
}

/// Returns true if all batches pass without any waiting. Otherwise [`check`] decides.
pub fn passes_at_once(
    ctx: &RequestContext,
    schemas: Option<&Arc<SchemaRegistry>>,
    batches: &[(PartitionId, Batch)],
) -> bool {
    if ctx.schema_rules().is_empty() {
        return true;
    }
    let copy = schemas.and_then(|schemas| schemas.follower.loaded());
    let mut size = 0;
    validated(ctx, batches).all(|each| {
        size += each.batch.bytes.len();
        let is_cheap = size <= INLINE_BYTES_MAX && each.batch.header.attributes.codec() == Some(Codec::None);
        is_cheap
            && copy
                .as_ref()
                .is_some_and(|copy| each.rejection(&copy.registry).is_none())
    })
}

/// Returns the batches to reject. An unknown ID is rejected only after the registry has caught up, since it may be new.
pub async fn check(
    ctx: &RequestContext,
    schemas: Option<&Arc<SchemaRegistry>>,
    batches: &[(PartitionId, Batch)],
) -> Rejections {
    let mut suspects: Vec<Validated<'_>> = validated(ctx, batches).collect();
    if suspects.is_empty() {
        return Rejections::new();
    }
    let Some(schemas) = schemas else {
        let message = format!(
            "the topic has schema validation, but broker {} has no schema.registry.listener",
            ctx.node.id
        );
        return reject_all(&suspects, ErrorCode::INVALID_RECORD, &message);
    };
    if let Some(copy) = schemas.follower.loaded() {
        task::block_in_place(|| suspects.retain(|each| each.rejection(&copy.registry).is_some()));
    }
    if suspects.is_empty() {
        return Rejections::new();
    }
    let copy = match schemas.follower.catch_up(CATCH_UP_TIMEOUT).await {
        Ok(copy) => copy,
        // Producers retry after this error, and know that nothing was written.
        Err(error) => {
            return reject_all(
                &suspects,
                ErrorCode::NOT_ENOUGH_REPLICAS,
                &format!("cannot validate the records: {}", error.message),
            );
        }
    };
    let rejections: Rejections = task::block_in_place(|| {
        suspects
            .iter()
            .filter_map(|each| Some((each.slot, each.rejection(&copy.registry)?)))
            .collect()
    });
    schemas
        .rejected_records
        .inc_by(rejections.values().map(|error| error.records.len() as u64).sum());
    rejections
}

fn validated<'a>(
    ctx: &'a RequestContext,
    batches: &'a [(PartitionId, Batch)],
) -> impl Iterator<Item = Validated<'a>> {
    batches.iter().enumerate().filter_map(|(slot, (id, batch))| {
        let topic = &ctx.image.topics.get(&id.topic)?.name;
        let rules = ctx.schema_rules().get(topic);
        rules.key.or(rules.value).map(|_| Validated {
            slot,
            topic,
            rules,
            batch,
        })
    })
}

fn reject_all(batches: &[Validated<'_>], code: ErrorCode, message: &str) -> Rejections {
    batches
        .iter()
        .map(|each| (each.slot, ProduceError::with_message(code, message.to_owned())))
        .collect()
}

impl Validated<'_> {
    fn rejection(&self, registry: &Registry) -> Option<ProduceError> {
        let error = match self.invalid_records(registry) {
            Ok(error) => error?,
            Err(error) => ProduceError::with_message(
                ErrorCode::INVALID_RECORD,
                format!("cannot read the records: {error}"),
            ),
        };
        // The log rejects a batch that was damaged on its way with the error that makes the producer send it again.
        self.batch.check().is_ok().then_some(error)
    }

    fn invalid_records(&self, registry: &Registry) -> Result<Option<ProduceError>, BatchError> {
        let mut checks = [
            (RecordPart::Key, self.rules.key),
            (RecordPart::Value, self.rules.value),
        ]
        .map(|(part, strategy)| Some((part, IdCheck::new(registry, self.topic, part, strategy?))));
        let mut error: Option<ProduceError> = None;
        let mut records = self
            .batch
            .stream(i32::MAX as usize)?
            .with_max_record_size(RECORD_BYTES_MAX);
        let mut batch_index = 0;
        while let Some(record) = records.next_record() {
            let record = record?;
            let failed = checks
                .iter_mut()
                .flatten()
                .find_map(|(part, check)| (!is_valid(&record, *part, check)).then_some((*part, check)));
            if let Some((part, check)) = failed {
                let error = error.get_or_insert_with(|| {
                    let message = format!(
                        "a record's {} lacks the ID of a schema in {}",
                        part.name(),
                        check.subjects()
                    );
                    ProduceError::with_message(ErrorCode::INVALID_RECORD, message)
                });
                error.records.push(RecordError {
                    batch_index,
                    reason: InvalidRecord::UnregisteredSchema { part: part.name() },
                });
                if error.records.len() == RECORD_ERRORS_MAX {
                    break;
                }
            }
            batch_index += 1;
        }
        Ok(error)
    }
}

/// A null passes, so that a tombstone does.
fn is_valid(record: &Record<'_>, part: RecordPart, check: &mut IdCheck<'_>) -> bool {
    let headers = record.headers.map(|header| (header.key, header.value));
    let payload = part.select(record.key, record.value);
    payload.is_none_or(|payload| {
        Framed::find(part, payload, headers).is_some_and(|framed| check.accepts(framed.id))
    })
}
