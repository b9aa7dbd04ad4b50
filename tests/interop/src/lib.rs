//! The harness for programs that others wrote: librdkafka, kcat, Apache Kafka's tools, Python and Go clients, MinIO, Azurite,
//! Helm and Chromium. The interop tests and the acceptance suites use it.
#![deny(clippy::unwrap_used)]

pub mod azurite;
pub mod browser;
pub mod chart;
pub mod conformance;
pub mod connect;
pub mod console;
pub mod consumers;
pub mod gcs;
pub mod kafka;
pub mod kcat;
pub mod kdc;
pub mod librdkafka;
pub mod load;
pub mod minio;
pub mod mirror;
pub mod scenarios;
pub mod toolchains;
pub mod verified_load;
