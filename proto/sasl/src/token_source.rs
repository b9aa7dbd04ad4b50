//! Tokens to log in with, from whoever gives them.
//!
//! What must never be in it: a judgement of a token: the other end has the keys.

use std::sync::Arc;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use host::{Clock, WallMs};
use metadata::config::{Secret, TokenEndpoint};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use tokio::sync::Mutex;
use tracing::warn;

use crate::fetch::{Fetch, Wanted};
use crate::tokens;

/// What a form has as it is.
const FORM: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'*');

/// Gives tokens, and asks for a new one when four fifths of the last one's time are over.
pub(crate) struct Tokens {
    wanted: Wanted,
    fetch: Fetch,
    clock: Arc<dyn Clock>,
    held: Mutex<Option<Held>>,
}

struct Held {
    token: Secret,
    renewed: WallMs,
    ends: WallMs,
}

impl Tokens {
    pub(crate) fn new(source: &TokenEndpoint, fetch: &Fetch, clock: Arc<dyn Clock>) -> Tokens {
        let basic = source.client_credentials.as_ref().map(|(id, secret)| {
            let both = format!("{id}:{}", secret.reveal());
            Secret::new(BASE64_STANDARD.encode(both))
        });
        // A file has the token itself.
        let is_file = source.url.starts_with("file:");
        let scope = source.scope.as_deref().map(|scope| {
            let scope = utf8_percent_encode(scope, FORM);
            format!("&scope={scope}")
        });
        let form = format!("grant_type=client_credentials{}", scope.unwrap_or_default());
        Tokens {
            wanted: Wanted {
                url: source.url.clone(),
                tls: source.tls.clone(),
                basic: basic.filter(|_| !is_file),
                form: (!is_file).then_some(form),
            },
            fetch: Arc::clone(fetch),
            clock,
            held: Mutex::default(),
        }
    }

    /// A token that is still good.
    ///
    /// # Errors
    /// Why there is none.
    pub(crate) async fn token(&self) -> Result<Secret, String> {
        // Whoever comes meanwhile waits for the same answer.
        let mut held = self.held.lock().await;
        if let Some(held) = held.as_ref()
            && self.clock.wall() < held.renewed
        {
            return Ok(held.token.clone());
        }
        let why = match self.fetched().await {
            Ok(token) => {
                *held = self.kept(&token);
                return Ok(token);
            }
            Err(why) => format!("{} gives no token: {why}", self.wanted.url),
        };
        match held.as_ref() {
            Some(held) if self.clock.wall() < held.ends => {
                warn!(why, "the token that is about to end is used on");
                Ok(held.token.clone())
            }
            _ => Err(why),
        }
    }

    async fn fetched(&self) -> Result<Secret, String> {
        let came = (self.fetch)(self.wanted.clone()).await?;
        let token = match &self.wanted.form {
            None => std::str::from_utf8(&came).ok().map(|text| text.trim().to_owned()),
            Some(_) => {
                let answer: Value =
                    serde_json::from_slice(&came).map_err(|error| format!("no JSON came: {error}"))?;
                answer
                    .get("access_token")
                    .and_then(Value::as_str)
                    .map(str::to_owned)
            }
        };
        let token = token.ok_or("what came has no access_token")?;
        let is_sendable = !token.is_empty() && token.bytes().all(|letter| letter.is_ascii_graphic());
        is_sendable
            .then(|| Secret::new(token))
            .ok_or_else(|| "what came is no token".to_owned())
    }

    /// A token is kept where it says when it ends. Files are read each time: it costs nothing, and whoever writes them does so when
    /// there is a new one.
    fn kept(&self, token: &Secret) -> Option<Held> {
        self.wanted.form.as_ref()?;
        let ends = tokens::ends(token.reveal())?;
        let now = self.clock.wall();
        Some(Held {
            token: token.clone(),
            renewed: WallMs(now.0 + ends.0.saturating_sub(now.0) / 5 * 4),
            ends,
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

    const BEGAN: i64 = 1_800_000_000;

    fn source(url: &str) -> TokenEndpoint {
        TokenEndpoint {
            url: url.to_owned(),
            tls: None,
            client_credentials: Some(("broker 1".to_owned(), Secret::new("s3cret"))),
            scope: Some("kafka write&read".to_owned()),
        }
    }

    /// A token that nobody has signed, and that ends 100 seconds after `made`.
    fn token(made: i64) -> String {
        let claims = base64::prelude::BASE64_URL_SAFE_NO_PAD.encode(format!("{{\"exp\":{}}}", made + 100));
        format!("eyJhbGciOiJSUzI1NiJ9.{claims}.AAAA")
    }

    #[tokio::test]
    async fn a_token_is_asked_for_as_kafka_does_and_renewed_in_time() {
        let clock = Arc::new(SimClock::new(WallMs(BEGAN * 1_000)));
        // When the next token is made; below zero the issuer is away.
        let made = Arc::new(AtomicI64::new(BEGAN));
        let issuer = Arc::clone(&made);
        let fetch: Fetch = Arc::new(move |wanted: Wanted| {
            assert_eq!(wanted.basic.unwrap().reveal(), "YnJva2VyIDE6czNjcmV0");
            let form = "grant_type=client_credentials&scope=kafka%20write%26read";
            assert_eq!(wanted.form.as_deref(), Some(form));
            let made = issuer.load(Ordering::Relaxed);
            let answer = format!(r#"{{"access_token":"{}","token_type":"Bearer"}}"#, token(made));
            let answer = (made > 0).then(|| answer.into()).ok_or_else(|| "away".to_owned());
            async move { answer }.boxed()
        });
        let tokens = Tokens::new(
            &source("https://issuer/token"),
            &fetch,
            Arc::clone(&clock) as Arc<dyn Clock>,
        );
        assert_eq!(tokens.token().await.unwrap().reveal(), token(BEGAN));

        made.store(BEGAN + 80, Ordering::Relaxed);
        clock.advance(Duration::from_secs(79));
        assert_eq!(tokens.token().await.unwrap().reveal(), token(BEGAN));
        clock.advance(Duration::from_secs(1));
        assert_eq!(tokens.token().await.unwrap().reveal(), token(BEGAN + 80));

        // The issuer goes away: the last token is good until it ends.
        made.store(-1, Ordering::Relaxed);
        clock.advance(Duration::from_secs(99));
        assert_eq!(tokens.token().await.unwrap().reveal(), token(BEGAN + 80));
        clock.advance(Duration::from_secs(1));
        assert_eq!(
            tokens.token().await,
            Err("https://issuer/token gives no token: away".to_owned())
        );
    }

    #[tokio::test]
    async fn a_file_has_the_token_itself() {
        let clock = Arc::new(SimClock::new(WallMs(BEGAN * 1_000)));
        for (content, expected) in [
            (" a.b.c\n", Ok("a.b.c")),
            ("", Err("file:///token gives no token: what came is no token")),
            ("a b", Err("file:///token gives no token: what came is no token")),
        ] {
            let fetch: Fetch = Arc::new(move |wanted: Wanted| {
                assert!(wanted.basic.is_none() && wanted.form.is_none());
                async move { Ok(content.into()) }.boxed()
            });
            let tokens = Tokens::new(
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
