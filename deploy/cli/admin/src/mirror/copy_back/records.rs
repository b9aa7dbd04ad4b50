//! Marks the copies of records, and recognizes them.

use cli_records::consume::record::ConsumerRecord;
use cli_records::producer::ProducerRecord;
use ids::Uuid;

/// The header that a copy gets. Its value is the local topic's ID, `@`, and the local offset.
const ORIGIN_HEADER: &str = "millrace.copied.from";

/// Returns the offset of the record in a local topic, if this is a copy of it.
pub(super) fn origin_in(record: &ConsumerRecord, topic: Uuid) -> Option<i64> {
    let (_, value) = record.headers.iter().find(|(key, _)| key == ORIGIN_HEADER)?;
    let (id, offset) = std::str::from_utf8(value.as_ref()?).ok()?.split_once('@')?;
    if id != topic.to_string() {
        return None;
    }
    offset.parse().ok()
}

/// Returns the copy of a local topic's record.
pub(super) fn marked_copy(mut record: ConsumerRecord, topic: Uuid) -> ProducerRecord {
    let origin = format!("{topic}@{}", record.offset);
    record.headers.retain(|(key, _)| key != ORIGIN_HEADER);
    record.headers.push((ORIGIN_HEADER.into(), Some(origin.into())));
    record.into()
}
