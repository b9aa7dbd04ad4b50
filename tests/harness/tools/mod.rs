//! Programs and libraries that others wrote: clients, Apache Kafka and its tools, object stores, Helm and Chromium.

pub mod azurite;
pub mod browser;
pub mod chart;
pub mod comparison;
pub mod conformance;
pub mod connect;
pub mod consumers;
pub mod declared;
pub mod gcs;
pub mod kafka;
pub mod kcat;
pub mod kdc;
#[cfg(feature = "rdkafka")]
pub mod librdkafka;
#[cfg(feature = "rdkafka")]
pub mod load;
pub mod minio;
pub mod tool_comparison;
pub mod toolchains;
#[cfg(feature = "rdkafka")]
pub mod verified_load;
