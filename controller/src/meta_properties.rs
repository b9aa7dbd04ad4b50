//! Checks that a metadata directory's `meta.properties` belongs to this controller.
//!
//! A damaged file can be replaced. A file of another node or cluster is a configuration mistake, and is left as it is.
//! This module must not touch a disk.

use ids::ControllerId;
use ids::meta_properties::{MetaProperties, MetaPropertiesError};

/// Parses the file for controller `me`. `configured` is its `cluster.id`, if it has one.
///
/// # Errors
/// [`MetaPropertiesError`].
pub fn parse(
    bytes: &[u8],
    me: ControllerId,
    configured: Option<&str>,
) -> Result<MetaProperties, MetaPropertiesError> {
    let text = host::decode_text(bytes).map_err(|error| MetaPropertiesError::Damaged(error.to_string()))?;
    let meta = MetaProperties::parse(&text)?;
    if meta.node_id != me.0 {
        return Err(MetaPropertiesError::Foreign(format!(
            "node.id={}, but this node is configured as node.id={me}",
            meta.node_id
        )));
    }
    if let (Some(found), Some(expected)) = (&meta.cluster_id, configured)
        && found != expected
    {
        return Err(MetaPropertiesError::Foreign(format!(
            "cluster.id={found}, but this node is configured with cluster.id={expected}"
        )));
    }
    Ok(meta)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ME: ControllerId = ControllerId(3001);

    fn complete() -> MetaProperties {
        MetaProperties {
            node_id: ME.0,
            cluster_id: Some("AAAAAAAAAAAAAAAAAAAAAw".into()),
            directory_id: Some(ids::DirectoryId(ids::Uuid::from_random_bits(77))),
            founding_id: Some("AAAAAAAAAAAAAAAAAAAABQ".into()),
        }
    }

    #[test]
    fn meta_properties_round_trip() {
        let text = complete().render();
        assert_eq!(parse(text.as_bytes(), ME, None), Ok(complete()));
    }

    /// A file truncated after `node.id=300` must not be mistaken for another node's.
    #[test]
    fn truncated_file_is_damaged_and_never_foreign() {
        let text = complete().render();
        let line_end = text.len() - 1;
        for length in 0..line_end {
            let cut = parse(&text.as_bytes()[..length], ME, Some("another"));
            assert!(
                matches!(cut, Err(MetaPropertiesError::Damaged(_))),
                "{length}: {cut:?}"
            );
        }
    }

    #[test]
    fn a_file_with_zeros_anywhere_is_damaged() {
        let text = complete().render();
        for at in 0..text.len() {
            let mut bytes = text.clone().into_bytes();
            bytes[at..].iter_mut().take(7).for_each(|byte| *byte = 0);
            assert!(
                matches!(parse(&bytes, ME, None), Err(MetaPropertiesError::Damaged(_))),
                "{at}"
            );
        }
    }

    #[test]
    fn kafka_file_without_a_directory_id_is_valid() {
        let text = "#\n#Tue Mar 05 10:00:00 UTC 2024\nnode.id=3001\nversion=1\ncluster.id=ours\n";
        let read = parse(text.as_bytes(), ME, Some("ours")).unwrap();
        assert_eq!((read.directory_id, read.cluster_id), (None, Some("ours".into())));
    }

    #[test]
    fn intact_file_of_another_node_or_cluster_is_foreign() {
        let text = complete().render();
        for (me, cluster) in [(ControllerId(3002), None), (ME, Some("theirs"))] {
            let parsed = parse(text.as_bytes(), me, cluster);
            assert!(
                matches!(parsed, Err(MetaPropertiesError::Foreign(_))),
                "{parsed:?}"
            );
        }
    }
}
