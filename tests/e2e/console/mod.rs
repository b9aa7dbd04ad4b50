//! The web console over plain HTTP.

mod changes;
mod groups;
mod guard;
mod outages;
mod pages;
mod records;
mod schemas;
