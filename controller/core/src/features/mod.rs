//! Feature levels: updates them, and blocks records that the finalised levels do not allow.

pub mod gate;
pub mod update_features;
