//! The `meta.properties` file, which names the cluster and the node that own a log or metadata directory.
//!
//! This module must not touch a disk, or decide whether a node may use the directory.

use crate::DirectoryId;
use crate::properties::{parse_properties, render_property};

/// The contents of `meta.properties`.
#[doc(alias = "MetaPropertiesEnsemble")]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetaProperties {
    /// The `node.id` of the owner.
    pub node_id: i32,
    /// A controller writes the file before it knows its cluster.
    pub cluster_id: Option<String>,
    /// Kafka before 3.7 wrote none.
    pub directory_id: Option<DirectoryId>,
    /// A random ID that controllers generate when they bootstrap a cluster.
    pub founding_id: Option<String>,
}

/// The reason why a `meta.properties` file cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MetaPropertiesError {
    /// The file is truncated or corrupt.
    #[error("{0}")]
    Damaged(String),
    /// The file is intact, but it belongs to another node, cluster or release. It must not be repaired.
    #[error("{0}")]
    Foreign(String),
}

impl MetaProperties {
    /// Parses a file that Millrace or Kafka wrote. Unknown keys are ignored.
    ///
    /// # Errors
    /// `Damaged` if a required key is missing or malformed, `Foreign` for another version of the format.
    pub fn parse(text: &str) -> Result<Self, MetaPropertiesError> {
        use MetaPropertiesError::{Damaged, Foreign};
        // A power loss or a bad sector leaves zeros.
        if text.contains(|letter: char| letter.is_control() && !letter.is_whitespace()) {
            return Err(Damaged("the file contains control characters".to_owned()));
        }
        let pairs = parse_properties(text)
            .map_err(|error| Damaged(format!("line {}: not a valid property", error.line)))?;
        let value = |key: &str| {
            // As in Java, the last line with a key wins.
            let found = pairs.iter().rfind(|(name, _)| name == key);
            found.map(|(_, value)| value.trim().to_owned())
        };
        let non_empty = |key: &str| value(key).filter(|value| !value.is_empty());
        let required = |key: &str| non_empty(key).ok_or_else(|| Damaged(format!("{key} is missing")));
        let version = required("version")?;
        match version.parse::<u32>() {
            Ok(1) => {}
            Ok(0) => return Err(Foreign("unsupported version 0, expected version 1".to_owned())),
            Ok(_) => {
                return Err(Foreign(format!(
                    "unsupported version {version}, expected version 1: a newer release wrote this \
                     file; start that release instead"
                )));
            }
            Err(_) => return Err(Damaged(format!("invalid version {version}, expected version 1"))),
        }
        let node_id = required("node.id")?;
        let directory_id = value("directory.id").map(|id| {
            id.parse()
                .map_err(|error| Damaged(format!("directory.id={id}: {error}")))
        });
        Ok(Self {
            directory_id: directory_id.transpose()?,
            node_id: node_id
                .parse()
                .map_err(|_| Foreign(format!("node.id={node_id} is not a number")))?,
            cluster_id: non_empty("cluster.id"),
            founding_id: non_empty("founding.id"),
        })
    }

    /// Returns the text of the file. The required keys come last, so that a truncated file is recognised.
    #[must_use]
    pub fn render(&self) -> String {
        let pairs = [
            ("cluster.id", self.cluster_id.clone()),
            ("founding.id", self.founding_id.clone()),
            ("directory.id", self.directory_id.map(|id| id.to_string())),
            ("node.id", Some(self.node_id.to_string())),
            ("version", Some("1".to_owned())),
        ];
        let line = |(key, value): (&str, Option<String>)| Some(render_property(key, &value?) + "\n");
        pairs.into_iter().filter_map(line).collect()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::Uuid;

    #[test]
    fn a_file_is_read_as_kafka_writes_it() {
        let text = "#\n#Sun Nov 29 19:00:00 UTC 2026\ncluster.id=x\\:y\ndirectory.id=ASNFZ4mrze_-3LqYdlQyEA\nnode.id=101\nversion=1\n";
        let meta = MetaProperties::parse(text).unwrap();
        assert_eq!((meta.cluster_id.as_deref(), meta.node_id), (Some("x:y"), 101));
        assert_eq!(
            meta.render(),
            "cluster.id=x:y\ndirectory.id=ASNFZ4mrze_-3LqYdlQyEA\nnode.id=101\nversion=1\n"
        );

        let before_3_7 = MetaProperties::parse("version=1\ncluster.id=x\nnode.id=2\n").unwrap();
        assert_eq!(before_3_7.directory_id, None);
    }

    #[test]
    fn an_error_names_the_key() {
        for (text, expected) in [
            (
                "version=1\ncluster.id=x\nnode.id=2\ndirectory.id=\n",
                "directory.id=: ",
            ),
            ("version=1\n", "node.id is missing"),
            ("version=0\n", "unsupported version 0, expected version 1"),
        ] {
            let error = MetaProperties::parse(text).unwrap_err().to_string();
            assert!(error.starts_with(expected), "{error}");
        }
    }

    proptest! {
        #[test]
        fn a_rendered_file_parses_back(node_id: i32, cluster_id in "[!-~]{1,22}", directory: Option<u128>) {
            let meta = MetaProperties {
                node_id,
                cluster_id: Some(cluster_id),
                directory_id: directory.map(|bits| DirectoryId(Uuid(bits))),
                founding_id: None,
            };
            prop_assert_eq!(MetaProperties::parse(&meta.render()), Ok(meta));
        }
    }
}
