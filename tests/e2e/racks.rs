//! Consumers that name their rack.

use tests::cases::racks::{self, Client};

#[test]
fn the_leader_names_a_replica_in_the_rack_which_serves_at_once() {
    racks::on_the_wire().unwrap();
}

#[test]
fn a_selector_that_is_not_known_leaves_consumers_at_the_leader() {
    racks::unknown_selector().unwrap();
}

#[test]
fn consumers_read_at_followers_and_go_on_without_them() {
    racks::consumers_go_on([Client::Kcat, Client::Librdkafka]).unwrap();
}
