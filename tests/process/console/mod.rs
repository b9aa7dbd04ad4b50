//! The web console, over plain HTTP and in headless Chromium.

mod access;
mod browser_watch;
mod changes;
mod everyday;
pub mod fixture;
mod groups;
mod guard;
mod outages;
mod pages;
mod records;
mod schemas;
mod smoke;
pub mod suite;
