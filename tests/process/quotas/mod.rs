//! Client quotas.

mod smoke;
mod throttling;
