//! Records Apache Kafka's responses to the conformance cases for tiered storage.

fn main() -> anyhow::Result<()> {
    interop::conformance::record_tiered()
}
