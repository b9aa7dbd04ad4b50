//! Share groups with records that librdkafka wrote.

mod delivery;
