//! The web console, in headless Chromium and over plain HTTP.

mod access;
mod changes;
pub mod fixture;
mod groups;
mod guard;
mod outages;
mod pages;
mod records;
