//! How keys and tokens are fetched: whoever opens connections does it, and files are read by him as well.

use std::sync::Arc;

use bytes::Bytes;
use futures::future::BoxFuture;
use metadata::config::{Secret, TlsSettings};

/// Something to be fetched.
#[derive(Debug, Clone)]
pub struct FetchTarget {
    /// `file:`, `http:` or `https:`.
    pub url: String,
    /// Whom an `https:` address must be.
    pub tls: Option<TlsSettings>,
    /// What stands behind `Authorization: Basic`, where that is sent.
    pub basic_auth: Option<Secret>,
    /// What is posted as a form; `None` only asks for what is there.
    pub form: Option<String>,
}

/// What came, or why nothing did, in words.
pub type FetchResult = Result<Bytes, String>;

/// Fetches.
pub type FetchFn = Arc<dyn Fn(FetchTarget) -> BoxFuture<'static, FetchResult> + Send + Sync>;
