//! Consumers that name their rack.

use tests::scenarios::racks;

#[test]
fn leader_names_a_preferred_read_replica_in_the_clients_rack() {
    racks::preferred_read_replica().unwrap();
}

#[test]
fn a_selector_that_is_not_known_leaves_consumers_at_the_leader() {
    racks::unknown_selector().unwrap();
}
