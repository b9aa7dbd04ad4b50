//! Share groups on real brokers: delivery, dead letters, failovers, ACLs and the CLI.

mod commands;
mod dead_letters;
mod delivery;
mod faults;
mod lag;
mod replay;
