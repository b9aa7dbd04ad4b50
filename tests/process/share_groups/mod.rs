//! Share groups (KIP-932).

mod commands;
mod dead_letters;
mod delivery;
mod faults;
pub mod fixture;
mod history;
mod lag;
pub mod member;
mod replay;
mod slow_disk;
mod smoke;
mod speed;
pub mod suite;
mod tools;
mod workers;
