//! Tests of the metadata through its public interface.

mod authorizer;
mod properties;
mod readiness;
mod replay_errors;
