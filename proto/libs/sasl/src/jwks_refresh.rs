//! Refreshes the JWKS in the background.
//!
//! This module must not validate tokens.

use std::sync::Arc;
use std::time::Duration;

use config::JwtSettings;
use task::OwnedTask;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use crate::jwks::Jwks;
use crate::url_fetch::{FetchFn, FetchTarget};

/// A token with an unknown key triggers an early refresh, but no sooner than this after the last one.
const MIN_REFRESH_INTERVAL: Duration = Duration::from_secs(10);
/// The minimum time between fetches, regardless of the configuration.
const MIN_DELAY: Duration = Duration::from_millis(100);

/// The keys, or the reason why there are none yet.
type JwksState = Result<Arc<Jwks>, String>;

/// A background task that fetches the JWKS until it is dropped.
#[derive(Debug)]
#[doc(alias = "RefreshingHttpsJwks")]
pub(crate) struct JwksRefresher {
    state: watch::Receiver<JwksState>,
    request_refresh: Arc<Notify>,
    _task: OwnedTask,
}

impl JwksRefresher {
    /// Starts fetching. Must be called inside a Tokio runtime.
    pub(crate) fn new(settings: &JwtSettings, fetch: &FetchFn) -> JwksRefresher {
        let (sender, state) = watch::channel(Err("the JWKS has not been fetched yet".to_owned()));
        let refresh_requested = Arc::new(Notify::new());
        let refreshing = task::spawn(refresh_loop(
            sender,
            Arc::clone(&refresh_requested),
            settings.clone(),
            Arc::clone(fetch),
        ));
        JwksRefresher {
            state,
            request_refresh: refresh_requested,
            _task: OwnedTask(refreshing),
        }
    }

    /// Returns the current keys.
    pub(crate) fn keys(&self) -> JwksState {
        self.state.borrow().clone()
    }

    /// Requests an early refresh, because the issuer may have new keys.
    pub(crate) fn request_refresh(&self) {
        self.request_refresh.notify_one();
    }
}

async fn refresh_loop(
    sender: watch::Sender<JwksState>,
    refresh_requested: Arc<Notify>,
    settings: JwtSettings,
    fetch: FetchFn,
) {
    let target = FetchTarget {
        url: settings.jwks_url.clone(),
        tls: settings.tls.clone(),
        basic_auth: None,
        form: None,
    };
    let (first_backoff, backoff_max) = settings.retry_backoff;
    let mut backoff = first_backoff;
    let mut is_failing = false;
    let mut rejected = Vec::new();
    loop {
        let fetched = fetch(target.clone()).await;
        let delay = match fetched.and_then(|json| Jwks::parse(&json)) {
            Ok(keys) => {
                if is_failing {
                    info!(url = target.url, "fetching the JWKS succeeded again");
                }
                for why in keys.rejected.iter().filter(|why| !rejected.contains(*why)) {
                    warn!(
                        url = target.url,
                        why, "tokens signed with this key of the JWKS will be rejected"
                    );
                }
                rejected.clone_from(&keys.rejected);
                is_failing = false;
                backoff = first_backoff;
                let _before = sender.send_replace(Ok(Arc::new(keys)));
                settings.refresh
            }
            Err(why) => {
                // Warn only on the first failure, because the fetch is retried indefinitely.
                if !is_failing {
                    warn!(
                        url = target.url,
                        why, "cannot fetch the JWKS for token validation"
                    );
                }
                is_failing = true;
                sender.send_if_modified(|state| {
                    let has_none = state.is_err();
                    if has_none {
                        *state = Err(format!("cannot fetch the JWKS for token validation: {why}"));
                    }
                    has_none
                });
                let delay = backoff;
                backoff = (backoff * 2).min(backoff_max);
                delay
            }
        };
        let delay = delay.max(MIN_DELAY);
        let min_delay = delay.min(MIN_REFRESH_INTERVAL);
        sleep(min_delay).await;
        // A refresh request and the timeout both lead to the next fetch.
        let _ = timeout(delay - min_delay, refresh_requested.notified()).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use bytes::Bytes;
    use futures::FutureExt as _;
    use tokio::time::Instant;

    use super::*;

    const KEYS: &str = r#"{"keys":[{"kty":"OKP","crv":"Ed25519","kid":"one","x":"11qYAYKxCrfVS_7TyWQHOg7hcvPapiMlrwIaaPcHURo"}]}"#;
    const HOUR: Duration = Duration::from_secs(3_600);

    fn settings() -> JwtSettings {
        JwtSettings {
            jwks_url: "http://issuer/keys".to_owned(),
            tls: None,
            audiences: Vec::new(),
            issuer: None,
            scope_claim: "scope".to_owned(),
            scopes: Vec::new(),
            subject_claim: "sub".to_owned(),
            clock_skew: Duration::from_secs(30),
            refresh: HOUR,
            retry_backoff: (Duration::from_secs(1), Duration::from_secs(4)),
        }
    }

    /// Returns an issuer that responds to the requests that `responds` selects, and its request counter.
    fn issuer(responds: fn(u32) -> bool) -> (FetchFn, Arc<AtomicU32>) {
        let request_count = Arc::new(AtomicU32::new(0));
        let count = Arc::clone(&request_count);
        let fetch: FetchFn = Arc::new(move |_| {
            let is_up = responds(count.fetch_add(1, Ordering::Relaxed));
            let response = is_up.then(|| Bytes::from_static(KEYS.as_bytes()));
            async move { response.ok_or_else(|| "nobody is there".to_owned()) }.boxed()
        });
        (fetch, request_count)
    }

    #[tokio::test(start_paused = true)]
    async fn many_refresh_requests_cause_one_fetch() {
        let (fetch, request_count) = issuer(|_| true);
        let refresher = JwksRefresher::new(&settings(), &fetch);
        let began = Instant::now();
        let mut state = refresher.state.clone();
        state.changed().await.unwrap();
        assert_eq!(request_count.load(Ordering::Relaxed), 1);

        (0..1_000).for_each(|_| refresher.request_refresh());
        state.changed().await.unwrap();
        assert_eq!(began.elapsed().as_secs(), MIN_REFRESH_INTERVAL.as_secs());
        state.changed().await.unwrap();
        assert_eq!(began.elapsed().as_secs(), (MIN_REFRESH_INTERVAL + HOUR).as_secs());
        assert_eq!(request_count.load(Ordering::Relaxed), 3);
    }

    #[tokio::test(start_paused = true)]
    async fn keys_are_kept_while_the_issuer_is_unreachable() {
        let (fetch, request_count) = issuer(|count| count == 2 || count > 6);
        let refresher = JwksRefresher::new(&settings(), &fetch);
        let (began, mut state) = (Instant::now(), refresher.state.clone());
        state.changed().await.unwrap();
        assert!(refresher.keys().unwrap_err().contains("nobody is there"));
        state.wait_for(JwksState::is_ok).await.unwrap();
        assert_eq!(began.elapsed().as_secs(), 1 + 2);

        state.changed().await.unwrap();
        assert_eq!(request_count.load(Ordering::Relaxed), 8);
        assert_eq!(began.elapsed().as_secs(), 3 + HOUR.as_secs() + 1 + 2 + 4 + 4);
        assert!(refresher.keys().is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn dropping_the_refresher_stops_fetching() {
        let (fetch, _) = issuer(|_| true);
        let refresher = JwksRefresher::new(&settings(), &fetch);
        let mut state = refresher.state.clone();
        state.changed().await.unwrap();
        drop(refresher);
        assert!(state.changed().await.is_err());
    }
}
