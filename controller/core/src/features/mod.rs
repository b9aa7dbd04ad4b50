//! Feature levels: how they change, and that nothing is written which the finalised ones do not allow.

pub mod gate;
pub mod update_features;
