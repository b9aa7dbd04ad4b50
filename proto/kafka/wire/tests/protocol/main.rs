//! Black-box tests of the wire protocol: agreement with other implementations, golden bytes, malformed input, batches.

mod batches;
mod boundaries;
mod codecs;
mod counting_allocator;
mod frames;
mod internal_topics;
mod interop;
mod leniency;
mod malformed;
mod rng;
mod samples;
#[allow(
    dead_code,
    reason = "the generator needs more of the parser than the tests do"
)]
#[path = "../../build/schema.rs"]
mod schema;
mod schema_syntax;
mod schemas;
mod streams;

/// Bytes written as hexadecimal digits, spaces allowed.
fn hex(text: &str) -> Vec<u8> {
    let digits: Vec<u8> = text
        .chars()
        .filter_map(|c| c.to_digit(16))
        .map(|digit| digit as u8)
        .collect();
    let (pairs, _) = digits.as_chunks();
    pairs.iter().map(|[high, low]| high << 4 | low).collect()
}
