//! `kafka-console-producer` and `kafka-console-consumer`.

pub mod consumer;
mod formatter;
pub mod producer;
mod properties;
mod reader;
