//! The interface for fetching the JWKS and tokens. The caller implements it, for both network and file URLs.

use std::sync::Arc;

use bytes::Bytes;
use config::{Secret, TlsSettings};
use futures::future::BoxFuture;

/// A request for a JWKS or a token.
#[derive(Debug, Clone)]
pub struct FetchTarget {
    /// `file:`, `http:` or `https:`.
    pub url: String,
    /// The TLS settings for an `https:` URL.
    pub tls: Option<TlsSettings>,
    /// The value for an `Authorization: Basic` header, if one is sent.
    pub basic_auth: Option<Secret>,
    /// The form to POST. `None` means GET.
    pub form: Option<String>,
}

/// The fetched body, or a readable error.
pub type FetchResult = Result<Bytes, String>;

/// A function that fetches a [`FetchTarget`].
pub type FetchFn = Arc<dyn Fn(FetchTarget) -> BoxFuture<'static, FetchResult> + Send + Sync>;
