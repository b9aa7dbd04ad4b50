//! Black-box tests of tiered storage: one partition with its real log, against a store and a controller in memory.

mod collector;
mod fixture;
mod formats;
mod leader;
mod limits;
mod lost_objects;
mod packs;
mod producers;
mod reads;
mod undeleted;
mod wal;
mod wal_manager;
