//! The schema registry in running brokers. Its rules are tested in `broker/schema-registry`.

mod commands;
mod security;
mod storage;
mod validation;
