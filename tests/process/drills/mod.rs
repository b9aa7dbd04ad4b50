//! `millrace drill`, and the timings that it reports.

mod benign_faults;
mod commands;
mod page;
mod stock_clients;
pub mod suite;
