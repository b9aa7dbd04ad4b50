//! The text of `meta.properties`, Kafka's mark of whose a directory is: read, judged, written.
//!
//! A file that was cut, emptied or overwritten in part is told apart from one that belongs to somebody else: the first is
//! damage, the second a mistake that must not be mended. Must not touch a disk.

use ids::{ControllerId, Uuid};
use metadata::config::{parse_properties, render_property};

/// What the file says.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct MetaProperties {
    /// The cluster, once that is known.
    pub cluster_id: Option<String>,
    /// The directory. Kafka before 3.7 wrote none.
    pub directory_id: Option<Uuid>,
    /// What was drawn when the cluster was founded, once that is known.
    pub founding_id: Option<String>,
}

/// Why the file does not say whose the directory is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Illegible {
    /// It lost or garbled what it said.
    Damaged(String),
    /// It is whole, and says that the directory is not this node's, or not of this release.
    Foreign(String),
}

/// Reads the file of a node, configured for a cluster or for any.
///
/// # Errors
/// [`Illegible`].
pub fn read(bytes: &[u8], me: ControllerId, configured: Option<&str>) -> Result<MetaProperties, Illegible> {
    let damaged = |why: String| Illegible::Damaged(why);
    let text = &host::text_of(bytes).map_err(|error| damaged(error.to_string()))?;
    // What a power failure or a bad sector leaves; no value has any.
    let is_odd = |letter: char| letter.is_control() && !letter.is_whitespace();
    if text.contains(is_odd) {
        return Err(damaged("it has bytes that no text has".into()));
    }
    let pairs =
        parse_properties(text).map_err(|error| damaged(format!("line {}: no property", error.line)))?;
    let value = |key: &str| {
        let found = pairs.iter().find(|(name, _)| name == key);
        found
            .map(|(_, value)| value.clone())
            .filter(|value| !value.is_empty())
    };
    let needed = |key: &str| value(key).ok_or_else(|| damaged(format!("it has no {key}")));
    if let Ok(version @ 2..) = needed("version")?.parse::<u32>() {
        return Err(Illegible::Foreign(format!(
            "version {version} where 1 is known: a newer release wrote it, start that one"
        )));
    }
    let node = needed("node.id")?;
    let directory_id = value("directory.id").map(|id| {
        let parsed = id.parse::<Uuid>();
        parsed.map_err(|error| damaged(format!("directory.id={id}: {error}")))
    });
    let directory_id = directory_id.transpose()?;
    if node != me.to_string() {
        return Err(Illegible::Foreign(format!(
            "node.id={node}, but this node is configured as node.id={me}"
        )));
    }
    let cluster_id = value("cluster.id");
    if let (Some(held), Some(expected)) = (&cluster_id, configured)
        && held != expected
    {
        return Err(Illegible::Foreign(format!(
            "cluster.id={held}, but this node is configured with cluster.id={expected}"
        )));
    }
    Ok(MetaProperties {
        cluster_id,
        directory_id,
        founding_id: value("founding.id"),
    })
}

impl MetaProperties {
    /// The file's text.
    pub fn render(&self, me: ControllerId) -> String {
        let directory_id = self.directory_id.map(|id| id.to_string());
        // What must be there comes last, so that a file that was cut is known by it.
        let pairs = [
            ("cluster.id", self.cluster_id.clone()),
            ("founding.id", self.founding_id.clone()),
            ("directory.id", directory_id),
            ("node.id", Some(me.to_string())),
            ("version", Some("1".to_owned())),
        ];
        let lines = pairs
            .into_iter()
            .filter_map(|(key, value)| Some(render_property(key, &value?) + "\n"));
        std::iter::once("#\n".to_owned()).chain(lines).collect()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test may stop at the first surprise")]
    use super::*;

    const ME: ControllerId = ControllerId(3001);

    fn whole() -> MetaProperties {
        MetaProperties {
            cluster_id: Some("AAAAAAAAAAAAAAAAAAAAAw".into()),
            directory_id: Some(Uuid::from_random_bits(77)),
            founding_id: Some("AAAAAAAAAAAAAAAAAAAABQ".into()),
        }
    }

    #[test]
    fn what_was_written_is_read() {
        let text = whole().render(ME);
        assert_eq!(read(text.as_bytes(), ME, None), Ok(whole()));
    }

    /// A file cut behind `node.id=300` must not be taken for that of another node.
    #[test]
    fn a_file_that_was_cut_anywhere_is_damaged_and_never_foreign() {
        let text = whole().render(ME);
        let line_end = text.len() - 1;
        for length in 0..line_end {
            let cut = read(&text.as_bytes()[..length], ME, Some("another"));
            assert!(matches!(cut, Err(Illegible::Damaged(_))), "{length}: {cut:?}");
        }
    }

    #[test]
    fn a_file_with_zeros_anywhere_is_damaged() {
        let text = whole().render(ME);
        for at in 0..text.len() {
            let mut bytes = text.clone().into_bytes();
            bytes[at..].iter_mut().take(7).for_each(|byte| *byte = 0);
            assert!(
                matches!(read(&bytes, ME, None), Err(Illegible::Damaged(_))),
                "{at}"
            );
        }
    }

    #[test]
    fn a_file_of_kafka_before_directories_had_ids_is_whole() {
        let text = "#\n#Tue Mar 05 10:00:00 UTC 2024\nnode.id=3001\nversion=1\ncluster.id=ours\n";
        let read = read(text.as_bytes(), ME, Some("ours")).unwrap();
        assert_eq!((read.directory_id, read.cluster_id), (None, Some("ours".into())));
    }

    #[test]
    fn a_whole_file_of_another_node_or_cluster_is_foreign() {
        let text = whole().render(ME);
        for (me, cluster) in [(ControllerId(3002), None), (ME, Some("theirs"))] {
            let judged = read(text.as_bytes(), me, cluster);
            assert!(matches!(judged, Err(Illegible::Foreign(_))), "{judged:?}");
        }
    }
}
