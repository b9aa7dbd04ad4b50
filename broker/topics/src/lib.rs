//! Topics as a broker serves them: their metadata, their automatic creation, and the definitions of the internal ones. The
//! admin APIs that change topics are in `server`, because controllers serve them too.
#![deny(clippy::unwrap_used)]

pub mod auto_create;
pub mod handlers;
pub mod internal_topics;
pub mod new_topics;
