//! Smoke tests of the schema registry.

use harness::cluster::broker;
use harness::queries;
use harness::raw::NewTopic;
use harness::session::{run, run_with_input};
use wire::ErrorCode;

use crate::shared_clusters::{SECURED, write};

#[test]
fn a_registered_schema_encodes_validates_and_decodes_records() {
    let nodes = SECURED.get();
    let cluster = &nodes.cluster;
    let topic = NewTopic::new("typed", 1, 1).with("confluent.value.schema.validation", "true");
    queries::create_topic(&cluster.bootstrap(), topic).unwrap();
    nodes
        .connect(broker(1))
        .unwrap()
        .register("typed-value", "Order")
        .unwrap();
    let record = "{\"id\":7}\n";

    run_with_input(cluster, "produce typed --encode", record).success();

    let mut leader = queries::leader(&cluster.bootstrap(), "typed", 0).unwrap();
    assert_eq!(write(&mut leader, "typed"), ErrorCode::INVALID_RECORD);
    let line = "consume typed --from-beginning --exit-at-end --decode";
    assert_eq!(run(cluster, line).success(), record);
}
