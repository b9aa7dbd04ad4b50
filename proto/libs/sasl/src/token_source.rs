//! Fetches and caches OAuth tokens for a SASL client.
//!
//! This module must not validate tokens. Only the server has the keys.

use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use config::{Secret, TokenEndpoint};
use host::{Clock, WallMs};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use tokio::sync::Mutex;
use tracing::warn;

use crate::jwt;
use crate::url_fetch::{FetchFn, FetchTarget};

/// The characters that are percent-encoded in a form.
const FORM_ENCODE_SET: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'*');

/// A token cache that refreshes a token after 80% of its lifetime.
pub(crate) struct TokenProvider {
    target: FetchTarget,
    fetch: FetchFn,
    clock: Arc<dyn Clock>,
    cached: Mutex<Option<CachedToken>>,
}

struct CachedToken {
    token: Secret,
    refresh_at: WallMs,
    expires_at: WallMs,
}

impl TokenProvider {
    pub(crate) fn new(source: &TokenEndpoint, fetch: &FetchFn, clock: Arc<dyn Clock>) -> TokenProvider {
        let basic = source.client_credentials.as_ref().map(|(id, secret)| {
            let encode = |text: &str| {
                if source.encodes_credentials {
                    utf8_percent_encode(text, FORM_ENCODE_SET)
                        .to_string()
                        .replace("%20", "+")
                } else {
                    text.to_owned()
                }
            };
            let user_and_secret = format!("{}:{}", encode(id), encode(secret.reveal()));
            Secret::new(BASE64_STANDARD.encode(user_and_secret))
        });
        // A file contains the bare token.
        let is_file = source.url.starts_with("file:");
        let scope = source.scope.as_deref().map(|scope| {
            let scope = utf8_percent_encode(scope, FORM_ENCODE_SET);
            format!("&scope={scope}")
        });
        let form = format!("grant_type=client_credentials{}", scope.unwrap_or_default());
        TokenProvider {
            target: FetchTarget {
                url: source.url.clone(),
                tls: source.tls.clone(),
                basic_auth: if is_file { None } else { basic },
                form: (!is_file).then_some(form),
            },
            fetch: Arc::clone(fetch),
            clock,
            cached: Mutex::default(),
        }
    }

    /// Returns an unexpired token.
    ///
    /// # Errors
    /// The reason why no token is available.
    pub(crate) async fn token(&self) -> Result<Secret, String> {
        // Concurrent callers wait for the same fetch.
        let mut cached = self.cached.lock().await;
        if let Some(cached) = cached.as_ref()
            && self.clock.wall() < cached.refresh_at
        {
            return Ok(cached.token.clone());
        }
        let why = match self.fetch_token().await {
            Ok(token) => {
                *cached = self.cache_entry(&token);
                return Ok(token);
            }
            Err(why) => format!("cannot get a token from {}: {why}", self.target.url),
        };
        match cached.as_ref() {
            Some(cached) if self.clock.wall() < cached.expires_at => {
                warn!(
                    why,
                    "failed to refresh the OAuth token; using the current one until it expires"
                );
                Ok(cached.token.clone())
            }
            _ => Err(why),
        }
    }

    async fn fetch_token(&self) -> Result<Secret, String> {
        let body = (self.fetch)(self.target.clone()).await?;
        let token = match &self.target.form {
            None => std::str::from_utf8(&body).ok().map(|text| text.trim().to_owned()),
            Some(_) => {
                let response: Value = serde_json::from_slice(&body)
                    .map_err(|error| format!("the response is not valid JSON: {error}"))?;
                response
                    .get("access_token")
                    .and_then(Value::as_str)
                    .map(str::to_owned)
            }
        };
        let token = token.ok_or("the response has no access_token")?;
        let is_sendable = !token.is_empty() && token.bytes().all(|byte| byte.is_ascii_graphic());
        is_sendable
            .then(|| Secret::new(token))
            .ok_or_else(|| "the token is empty or contains invalid characters".to_owned())
    }

    /// Caches a token that has an expiry time. A file is read every time: that is cheap, and picks up a new token
    /// immediately.
    fn cache_entry(&self, token: &Secret) -> Option<CachedToken> {
        self.target.form.as_ref()?;
        let expires_at = jwt::unverified_expiry(token.reveal())?;
        let now = self.clock.wall();
        Some(CachedToken {
            token: token.clone(),
            refresh_at: WallMs(now.0 + expires_at.0.saturating_sub(now.0) / 5 * 4),
            expires_at,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicI64, Ordering};
    use std::time::Duration;

    use futures::FutureExt as _;
    use host::SimClock;

    use super::*;

    const START: i64 = 1_800_000_000;

    fn source(url: &str) -> TokenEndpoint {
        TokenEndpoint {
            url: url.to_owned(),
            tls: None,
            client_credentials: Some(("broker 1".to_owned(), Secret::new("s3cret"))),
            encodes_credentials: false,
            scope: Some("kafka write&read".to_owned()),
            extensions: Vec::new(),
        }
    }

    /// Returns a token with a fake signature that expires 100 seconds after `issued_at`.
    fn token(issued_at: i64) -> String {
        let claims =
            base64::prelude::BASE64_URL_SAFE_NO_PAD.encode(format!("{{\"exp\":{}}}", issued_at + 100));
        format!("eyJhbGciOiJSUzI1NiJ9.{claims}.AAAA")
    }

    #[test]
    fn credentials_are_url_encoded_on_request() {
        let source = TokenEndpoint {
            client_credentials: Some(("a b".to_owned(), Secret::new("c:d+"))),
            encodes_credentials: true,
            ..source("https://issuer/token")
        };
        let fetch: FetchFn = Arc::new(|_| async { Err(String::new()) }.boxed());
        let provider = TokenProvider::new(&source, &fetch, Arc::new(SimClock::new(WallMs(0))));
        let sent = provider.target.basic_auth.unwrap();
        assert_eq!(BASE64_STANDARD.decode(sent.reveal()).unwrap(), b"a+b:c%3Ad%2B");
    }

    #[tokio::test]
    async fn token_is_requested_as_in_kafka_and_refreshed_before_expiry() {
        let clock = Arc::new(SimClock::new(WallMs(START * 1_000)));
        // The issue time of the next token. A negative value makes the issuer unavailable.
        let issued_at = Arc::new(AtomicI64::new(START));
        let issuer = Arc::clone(&issued_at);
        let fetch: FetchFn = Arc::new(move |target: FetchTarget| {
            assert_eq!(target.basic_auth.unwrap().reveal(), "YnJva2VyIDE6czNjcmV0");
            let form = "grant_type=client_credentials&scope=kafka%20write%26read";
            assert_eq!(target.form.as_deref(), Some(form));
            let issued_at = issuer.load(Ordering::Relaxed);
            let response = format!(
                r#"{{"access_token":"{}","token_type":"Bearer"}}"#,
                token(issued_at)
            );
            let response = (issued_at > 0)
                .then(|| response.into())
                .ok_or_else(|| "away".to_owned());
            async move { response }.boxed()
        });
        let tokens = TokenProvider::new(
            &source("https://issuer/token"),
            &fetch,
            Arc::clone(&clock) as Arc<dyn Clock>,
        );
        assert_eq!(tokens.token().await.unwrap().reveal(), token(START));

        issued_at.store(START + 80, Ordering::Relaxed);
        clock.advance(Duration::from_secs(79));
        assert_eq!(tokens.token().await.unwrap().reveal(), token(START));
        clock.advance(Duration::from_secs(1));
        assert_eq!(tokens.token().await.unwrap().reveal(), token(START + 80));

        // While the issuer is unavailable, the last token is used until it expires.
        issued_at.store(-1, Ordering::Relaxed);
        clock.advance(Duration::from_secs(99));
        assert_eq!(tokens.token().await.unwrap().reveal(), token(START + 80));
        clock.advance(Duration::from_secs(1));
        assert_eq!(
            tokens.token().await,
            Err("cannot get a token from https://issuer/token: away".to_owned())
        );
    }

    #[tokio::test]
    async fn token_is_read_from_a_file() {
        let clock = Arc::new(SimClock::new(WallMs(START * 1_000)));
        for (content, expected) in [
            (" a.b.c\n", Ok("a.b.c")),
            (
                "",
                Err(
                    "cannot get a token from file:///token: the token is empty or contains invalid characters",
                ),
            ),
            (
                "a b",
                Err(
                    "cannot get a token from file:///token: the token is empty or contains invalid characters",
                ),
            ),
        ] {
            let fetch: FetchFn = Arc::new(move |target: FetchTarget| {
                assert!(target.basic_auth.is_none() && target.form.is_none());
                async move { Ok(content.into()) }.boxed()
            });
            let tokens = TokenProvider::new(
                &source("file:///token"),
                &fetch,
                Arc::clone(&clock) as Arc<dyn Clock>,
            );
            let token = tokens.token().await;
            assert_eq!(
                token.as_ref().map(|token| token.reveal()),
                expected.map_err(|why| why.to_owned()).as_deref()
            );
        }
    }
}
