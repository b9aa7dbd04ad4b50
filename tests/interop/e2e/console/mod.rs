//! The web console in headless Chromium.

mod access;
mod changes;
mod groups;
mod guard;
mod outages;
mod pages;
mod records;
