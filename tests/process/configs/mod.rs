//! Static and dynamic configuration.

pub mod dynamic;
mod invalid;
mod smoke;
