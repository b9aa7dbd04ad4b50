//! A store in a bucket. [`s3`], [`azure`] and [`gcs`] configure the library's clients, and [`Bucket`] uses any of them.
//!
//! The library tries one source of credentials after another, and ends with a cloud's metadata service. Each provider
//! must therefore configure exactly one complete source, or fail.

pub(crate) mod azure;
mod bucket;
mod errors;
pub(crate) mod gcs;
mod host;
mod refresh;
pub(crate) mod s3;
#[cfg(test)]
mod tests;
mod transport;

pub(crate) use bucket::Bucket;
pub(crate) use host::Host;
