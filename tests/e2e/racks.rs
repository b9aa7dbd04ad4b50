//! Consumers that name their rack.

use tests::scenarios::racks::{self, RackClient};

#[test]
fn leader_names_a_preferred_read_replica_in_the_clients_rack() {
    racks::preferred_read_replica().unwrap();
}

#[test]
fn a_selector_that_is_not_known_leaves_consumers_at_the_leader() {
    racks::unknown_selector().unwrap();
}

#[test]
fn consumers_fetch_from_followers_and_fall_back_to_the_leader() {
    racks::consumers_fall_back_to_leader([RackClient::Kcat, RackClient::Librdkafka]).unwrap();
}
