//! The result of starting a command.

use std::pin::Pin;

use crate::error::CliError;

/// A running command.
///
/// Rust compiles the body of an `async fn` in the crate that awaits it. A command returns a boxed future instead, so
/// that it is compiled in its own crate: in parallel with the others, and at that crate's optimisation level.
pub type CommandFuture<'a> = Pin<Box<dyn Future<Output = Result<(), CliError>> + 'a>>;
