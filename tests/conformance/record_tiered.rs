//! Records Apache Kafka's responses to the conformance cases for tiered storage.

fn main() -> anyhow::Result<()> {
    harness::tools::conformance::record_tiered()
}
