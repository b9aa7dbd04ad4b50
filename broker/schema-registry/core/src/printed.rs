//! The digests by which a schema is recognised. Clients and other registries print a schema differently, so their texts cannot be
//! compared as they are.

use md5::{Digest as _, Md5};
use schema_formats::framing::Guid;
use schema_formats::json::Json;
use schema_formats::{Normalization, ParsedSchema, SchemaType};

/// The digests of a schema's text as this registry prints it.
#[derive(Clone, Copy, Debug)]
pub struct PrintedDigests {
    pub plain: Guid,
    pub normalized: Guid,
    /// It stays the same when a Java client has parsed the schema and prints it again. That inlines Avro's references, rounds its
    /// defaults to doubles, and puts Protobuf's fields before the nested messages.
    pub reprinted: Guid,
    /// Of the Protobuf messages that the two texts declare, in order. Java's clients derive a message's index from that.
    pub plain_messages: Guid,
    pub normalized_messages: Guid,
}

impl PrintedDigests {
    /// Prints a schema in all forms.
    pub fn new(schema_type: SchemaType, parsed: &ParsedSchema) -> Self {
        let plain = parsed.print(Normalization::Off);
        let normalized = parsed.print(Normalization::On);
        let reprinted = match schema_type {
            SchemaType::Avro => with_doubles(parsed).unwrap_or_else(|| normalized.clone()),
            SchemaType::Json => plain.clone(),
            SchemaType::Protobuf => grouped_by_block(&normalized),
        };
        Self {
            plain: text_digest(&plain),
            normalized: text_digest(&normalized),
            reprinted: text_digest(&reprinted),
            plain_messages: messages_digest(&plain),
            normalized_messages: messages_digest(&normalized),
        }
    }
}

/// Returns the digest of a text.
pub fn text_digest(text: &str) -> Guid {
    Guid(u128::from_be_bytes(Md5::digest(text).into()))
}

/// Unlike `Json::parse`, serde reads a fraction as a double.
fn with_doubles(avro: &ParsedSchema) -> Option<String> {
    let resolved = avro.print_resolved(Normalization::On)?;
    Some(serde_json::from_str::<Json>(&resolved).ok()?.to_string())
}

fn messages_digest(printed: &str) -> Guid {
    let headings = printed
        .lines()
        .filter(|line| line.trim_start().starts_with("message "));
    text_digest(&String::from_iter(headings))
}

/// Returns the lines of each block together, so that it no longer shows where a block stands between the lines of its parent.
fn grouped_by_block(printed: &str) -> String {
    let mut blocks = vec![Guid(0)];
    let mut lines = Vec::new();
    for line in printed.lines().map(str::trim) {
        let mut block = blocks.last().copied().unwrap_or(Guid(0));
        if line.ends_with('{') {
            block = text_digest(&format!("{block}{line}"));
            blocks.push(block);
        } else if line == "}" {
            blocks.pop();
        }
        lines.push((block, line));
    }
    lines.sort_by_key(|(block, _)| *block);
    lines
        .iter()
        .map(|(block, line)| format!("{block}{line}\n"))
        .collect()
}
