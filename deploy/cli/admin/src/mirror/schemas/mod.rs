//! The schemas whose IDs a mirror's records have. A record means the same in both clusters only if its ID does.

mod catalog;
mod read;
mod warnings;

pub(super) use self::catalog::Catalog;
pub(super) use self::read::{read_catalog, read_topic_catalog, schema_ids};
pub(super) use self::warnings::{unusable, warn, warnings};
