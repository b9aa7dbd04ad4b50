//! The schema files, parsed.

use crate::schema::{Api, RecordKind, parse, parse_record};

include!(concat!(env!("OUT_DIR"), "/schema_texts.rs"));

/// All APIs.
pub fn apis() -> Vec<Api> {
    SCHEMA_TEXTS.iter().map(|text| parse(text).unwrap()).collect()
}

/// All kinds of records of internal topics.
pub fn record_kinds() -> Vec<RecordKind> {
    RECORD_TEXTS
        .iter()
        .map(|text| parse_record(text).unwrap())
        .collect()
}
