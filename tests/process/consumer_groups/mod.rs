//! Consumer groups of the classic and the consumer protocol, and their committed offsets.

mod causes;
pub mod classic_faults;
pub mod clusters;
mod commands;
mod consumer_protocol;
mod coordinator;
mod copier;
mod damaged_records;
mod events;
mod fixture;
mod group;
mod lag;
pub mod librdkafka_member;
mod member;
mod migration;
mod mixed;
mod offset_commands;
pub mod offset_expiry;
mod records;
mod smoke;
mod speed;
mod stock_clients;
pub mod suite;
mod tools;
