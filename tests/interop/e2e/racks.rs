//! Consumers that name their rack.

use interop::scenarios::racks::{self, RackClient};

#[test]
fn consumers_fetch_from_followers_and_fall_back_to_the_leader() {
    racks::consumers_fall_back_to_leader([RackClient::Kcat, RackClient::Librdkafka]).unwrap();
}
