//! Requests and connections of clients.

use sim::assertions::assert_reaches;
use sim::pattern::Pattern;
use sim::timeline::Condition::*;
use sim::timeline::Fact::*;

/// Tiny segments limit each fetch, and four idle partitions share the consumer's connection.
#[test]
fn a_consumer_catches_up_beside_idle_partitions() {
    assert_reaches(
        "1683 --topology 1+1 --features witnesses --script store-outage@4000+2000",
        Pattern::of(IdlePartitionPostponed),
    );
}

/// Regression: a consumer was never notified that its connection broke, and stalled.
#[test]
fn readers_outlive_the_broker_that_they_read_from() {
    assert_reaches(
        "269 --topology 1+3 --features witnesses --script crash@3000+1000/101",
        Pattern::of(KilledDuringFetch),
    );
}

/// Regression: each held Produce rechecked all the others on timeout, and each recheck scheduled as many again, until
/// the run exhausted memory.
#[test]
fn requests_that_wait_for_an_election_do_not_multiply() {
    assert_reaches(
        "179 --topology 1+3 --features witnesses --script isolate@3000+3000/101,crash@7000+1000/102",
        Pattern::of(ProduceFailedAfterWait)
            .unless(Leader)
            .then(ProduceFailedAfterWait)
            .unless(Leader)
            .within_ms(100),
    );
}

/// Regression: a connection's pipeline effects were executed recursively, so responses overtook each other.
#[test]
fn responses_that_complete_together_are_sent_in_order() {
    assert_reaches(
        "269 --topology 1+3 --features witnesses --script pause@3000+600/101",
        Pattern::of(ResponsesSentTogether),
    );
}
