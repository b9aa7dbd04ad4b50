//! The content of a cluster file, which is also the shape in which the state of a cluster is compared with it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use cli_client::quotas::Limits;
use cli_client::schemas::Reference;
use cli_client::users::Credentials;
use metadata::security::{Acl, QuotaEntity};
use metadata::topic_policy::Policy;
use schema_formats::SchemaType;
use schema_formats::json::Json;

/// A section is `None` if the file omits it. Such a section is neither read from the cluster nor pruned.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ClusterSpec {
    pub policies: Option<BTreeMap<String, Policy>>,
    pub topics: Option<BTreeMap<String, TopicSpec>>,
    pub subjects: Option<BTreeMap<String, SubjectSpec>>,
    pub users: Option<BTreeMap<String, UserSpec>>,
    pub acls: Option<BTreeSet<Acl>>,
    pub quotas: Option<BTreeMap<QuotaEntity, Limits>>,
}

/// A topic. A number that is not given is the cluster's default for a new topic, and stays as it is otherwise.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TopicSpec {
    pub partitions: Option<i32>,
    pub replication_factor: Option<i16>,
    pub configs: BTreeMap<String, String>,
}

/// A subject of the schema registry, with its latest schema.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SubjectSpec {
    pub compatibility: Option<String>,
    pub latest: SchemaSpec,
    /// By the numbers that the file's references use for them. The registry may give them others.
    pub earlier: BTreeMap<i32, SchemaSpec>,
}

impl SubjectSpec {
    /// Returns the schemas, oldest first, each with the version by which a reference names it.
    pub fn schemas(&self) -> impl Iterator<Item = (i32, &SchemaSpec)> {
        let earlier = self.earlier.iter().map(|(version, spec)| (*version, spec));
        earlier.chain([(Reference::LATEST, &self.latest)])
    }
}

/// One version of a subject.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SchemaSpec {
    /// If it is not given, the schema shows it.
    pub schema_type: Option<SchemaType>,
    pub source: SchemaSource,
    pub references: Vec<Reference>,
    /// Without these, a new version keeps those of the previous one.
    pub metadata: Option<Json>,
    pub rule_set: Option<Json>,
}

/// The place where a schema is kept.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SchemaSource {
    Text(String),
    /// Relative to the cluster file.
    File(PathBuf),
}

/// A SCRAM user.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UserSpec {
    /// If empty, a new user gets both mechanisms and an existing user keeps its own.
    pub credentials: Credentials,
    pub password: Option<PasswordSource>,
}

/// The place where a password is kept. A cluster file never contains one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PasswordSource {
    /// Relative to the cluster file.
    File(PathBuf),
    Variable(String),
}
