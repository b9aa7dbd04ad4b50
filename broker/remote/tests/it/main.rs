//! Black-box tests of tiered storage: one partition with its real log, against a store and a controller in memory.

mod collector;
mod fixture;
mod formats;
mod leader;
mod limits;
mod packs;
mod reads;
mod wal;
mod wal_manager;
