//! Smoke tests of both types of consumer group.

use harness::session::numbers;

use crate::shared_clusters::{REPLICATED, consume, create_with_records, group_type};

#[test]
fn a_classic_group_continues_at_its_committed_offset() {
    let nodes = REPLICATED.get();
    create_with_records(&nodes, "clicks");
    let options = "clicks --group counters --group-protocol classic --from-beginning";

    assert_eq!(consume(&nodes, options, 4), numbers(0..4));
    assert_eq!(consume(&nodes, options, 6), numbers(4..10));
    assert_eq!(group_type(&nodes, "counters"), "classic");
}

#[test]
fn a_consumer_group_continues_at_its_committed_offset() {
    let nodes = REPLICATED.get();
    create_with_records(&nodes, "views");
    let options = "views --group readers --group-protocol consumer --from-beginning";

    assert_eq!(consume(&nodes, options, 4), numbers(0..4));
    assert_eq!(consume(&nodes, options, 6), numbers(4..10));
    assert_eq!(group_type(&nodes, "readers"), "consumer");
}
