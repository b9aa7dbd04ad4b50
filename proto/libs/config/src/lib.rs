//! Configuration: the catalogue of keys, and the typed settings of nodes and topics.
//!
//! The input is text (a `server.properties`, `key=value` pairs, overrides from the image), and the output is typed
//! values or errors. This crate opens no file and reads no environment variable: the caller passes them in.
//!
//! Three tables next to this file define the keys: `kafka.tsv` (Kafka 4.4's keys), `millrace.tsv` (Millrace's own keys)
//! and `states.tsv` (the support state and description of each key). To support a key, add its line to `states.tsv` in
//! the commit that starts to read it.
//!
//! Code reads a key through its constant in [`keys`], [`topic_keys`] or [`group_keys`].
#![deny(clippy::unwrap_used)]

mod audit;
mod balancer;
mod broker;
mod catalogue;
mod cleaner;
mod client;
mod controller;
mod cordon;
mod decimal;
mod describe;
mod dynamic;
mod error;
mod foreign_client_keys;
mod group;
mod host_port;
mod import;
mod ineffective;
mod initial_credentials;
mod iso_duration;
mod jaas;
mod jaas_file;
pub mod java_regex;
mod kerberos;
pub mod kerberos_rules;
mod key_errors;
mod key_subjects;
mod librdkafka_keys;
mod listener_keys;
mod listeners;
mod load;
mod metrics_listener;
mod mirror;
mod node;
mod oauthbearer;
mod object_store;
mod per_ip_limits;
pub mod policy_checker;
mod properties;
mod providers;
mod reference_page;
mod registry_listener;
mod sasl;
mod sasl_parser;
mod sasl_scope;
mod skip_offsets;
mod tiering;
mod tls;
mod topic;
mod topic_settings;
mod typed_key;
mod typo_hints;
mod unused_security;
mod validator;
mod value;
mod variables;
mod voters;

pub use audit::{AuditDestination, AuditSettings, UNWRITTEN_EVENT};
pub use balancer::balancer_settings;
pub use broker::{BrokerSettings, ConnectionLimits, ReplicaFetchSettings, ReplicaSelector, TopicDefaults};
pub use catalogue::{
    Catalogue, IGNORED_KEY_DOC, Key, KeyState, NodeRoles, Scope, UpdateMode, catalogue, env_var_name,
};
pub use cleaner::CleanerSettings;
pub use client::ClientSettings;
pub use controller::{ControllerSettings, ElectionTimeout, HistorySettings, SnapshotSettings};
pub use cordon::cordoned_indexes;
pub use decimal::Decimal;
pub use describe::{
    ConfigDescription, ConfigLayer, ConfigLayers, ConfigSource, Synonym, broker_value, describe_broker,
    describe_cluster_default, describe_topic, listener_value, topic_value,
};
pub use dynamic::{is_secret, validate_override};
pub use error::{ConfigError, ConfigErrorKind, ConfigWarning};
pub use foreign_client_keys::plaintext_warning;
pub use group::{
    SubscriptionRefusal, describe_group, describe_subscription, match_patterns, validate_group,
    validate_subscription,
};
pub use host_port::{format_host_port, split_host_port};
pub use import::{
    Container, ImportStatus, ImportedConfig, ImportedKey, InitialTopic, import_for_container,
    import_kafka_config,
};
pub use ineffective::{OverriddenKeys, startup_warnings};
pub use initial_credentials::{InitialCredential, InitialSecret};
pub use iso_duration::parse_iso_duration;
pub use jaas::JaasConfig;
pub use kerberos::embed_keytab;
pub use listeners::{
    AdvertisedAddress, BrokerListener, ControllerListener, ListenerAddress, uses_controller_tls,
};
pub use metadata::secret::Secret;
pub use metrics_listener::MetricsListener;
pub use mirror::{mirror_client_settings, validate_mirror};
pub use node::{NodeConfig, NodeId, ReadConfig, Role};
pub use object_store::{
    AzureCredentials, AzureLocation, GcsCredentials, GcsLocation, ObjectStoreSettings, S3Addressing,
    S3Checksum, S3Credentials, S3Encryption, S3Location, S3Options, StoreLocation,
};
pub use per_ip_limits::parse_per_ip_limits;
pub use properties::ValueOrigin;
pub use properties::contains_secret;
pub use providers::ConfigSources;
pub use reference_page::render_reference_page;
pub use sasl::{
    JwtSettings, KerberosKeys, KerberosSettings, SaslClientSettings, SaslCredentials, SaslMechanism,
    SaslServerSettings, TokenEndpoint,
};
pub use skip_offsets::SkipOffsets;
pub use tiering::{CopyLag, TieringSettings, validate_tiering_defaults};
pub use tls::{ClientAuth, Store, StoreType, TlsSettings, TlsVersion};
pub use topic::{TopicConfigRefusal, validate_topic};
pub use topic_settings::{CleanupPolicy, Compression, TimestampType, TopicSettings, decides_deletion};
pub use typed_key::{GroupKey, NodeKey, TopicKey, TypedKey, group_keys, keys, topic_keys};
pub use typo_hints::is_env_var_set;
pub use validator::{CaseSensitivity, Validator};
pub use value::{FromValue, Value, ValueType};
pub use voters::{ControllerAddress, Voter};

#[cfg(test)]
mod tests;
pub use unused_security::plaintext_controller_warning;
