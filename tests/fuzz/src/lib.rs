//! Fuzz targets for Millrace's own parsers. `tests/fuzz/run` runs them with libFuzzer.
//!
//! A target fails if it panics, if what it decoded cannot be written and read back, or if its memory is out of proportion.
#![deny(clippy::unwrap_used)]

#[path = "../../../proto/kafka/wire/tests/protocol/counting_allocator.rs"]
mod counting_allocator;
mod input;
#[allow(dead_code, reason = "shared with the tests of the wire protocol")]
#[path = "../../../proto/kafka/wire/tests/protocol/rng.rs"]
mod rng;
#[allow(dead_code, reason = "shared with the tests of the wire protocol")]
#[path = "../../../proto/kafka/wire/tests/protocol/samples.rs"]
mod samples;
#[allow(dead_code, reason = "shared with the generator of the wire protocol")]
#[path = "../../../proto/kafka/wire/build/schema.rs"]
mod schema;
mod target;
mod targets;
#[allow(dead_code, reason = "shared with the broker")]
#[path = "../../../broker/telemetry/src/samples.rs"]
mod telemetry_samples;

pub use target::Target;
pub use targets::TARGETS;

#[test]
fn every_target_accepts_most_of_its_seeds() {
    for target in TARGETS {
        let seeds = (target.seeds)();
        let accepted = seeds.iter().filter(|seed| target.check(seed)).count();
        assert!(
            accepted > seeds.len() / 2,
            "{}: {accepted} of {}",
            target.name,
            seeds.len()
        );
    }
}
