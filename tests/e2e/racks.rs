//! Consumers that name their rack.

use tests::scenarios::racks::{self, RackClient};

#[test]
fn the_leader_names_a_replica_in_the_rack_which_serves_at_once() {
    racks::preferred_read_replica().unwrap();
}

#[test]
fn a_selector_that_is_not_known_leaves_consumers_at_the_leader() {
    racks::unknown_selector().unwrap();
}

#[test]
fn consumers_read_at_followers_and_go_on_without_them() {
    racks::consumers_fall_back_to_leader([RackClient::Kcat, RackClient::Librdkafka]).unwrap();
}
