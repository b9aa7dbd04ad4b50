//! Keeps the keys of whoever signs tokens fresh.
//!
//! What must never be in it: a judgement of a token.

use std::sync::Arc;
use std::time::Duration;

use metadata::config::JwtSettings;
use tokio::sync::{Notify, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use crate::fetch::{Fetch, Wanted};
use crate::key_set::KeySet;

/// Whoever shows a token of an unknown key hurries the next fetch on; he cannot bring it closer than this to the last one.
const HURRIED_MIN: Duration = Duration::from_secs(10);
/// Whatever was configured, nobody is asked more often.
const PAUSE_MIN: Duration = Duration::from_millis(100);

/// The keys, or why there are none yet.
type Held = Result<Arc<KeySet>, String>;

/// Fetches keys for as long as it is there.
#[derive(Debug)]
pub(crate) struct Keeper {
    held: watch::Receiver<Held>,
    hurry: Arc<Notify>,
    _fetching: JoinSet<()>,
}

impl Keeper {
    /// Begins to fetch. Must be called where tokio runs.
    pub(crate) fn new(settings: &JwtSettings, fetch: &Fetch) -> Keeper {
        let (into, held) = watch::channel(Err("the keys have not come yet".to_owned()));
        let hurry = Arc::new(Notify::new());
        let mut fetching = JoinSet::new();
        fetching.spawn(keep(
            into,
            Arc::clone(&hurry),
            settings.clone(),
            Arc::clone(fetch),
        ));
        Keeper {
            held,
            hurry,
            _fetching: fetching,
        }
    }

    /// The keys as they are now.
    pub(crate) fn keys(&self) -> Held {
        self.held.borrow().clone()
    }

    /// Has them fetched soon, since there may be new ones.
    pub(crate) fn hurry(&self) {
        self.hurry.notify_one();
    }
}

async fn keep(into: watch::Sender<Held>, hurry: Arc<Notify>, settings: JwtSettings, fetch: Fetch) {
    let wanted = Wanted {
        url: settings.jwks_url.clone(),
        tls: settings.tls.clone(),
        basic: None,
        form: None,
    };
    let (first_backoff, backoff_max) = settings.retry_backoff;
    let mut backoff = first_backoff;
    let mut is_broken = false;
    loop {
        let fetched = fetch(wanted.clone()).await;
        let pause = match fetched.and_then(|json| KeySet::read(&json)) {
            Ok(keys) => {
                if is_broken {
                    info!(url = wanted.url, "the keys for tokens come again");
                }
                (is_broken, backoff) = (false, first_backoff);
                let _before = into.send_replace(Ok(Arc::new(keys)));
                settings.refresh
            }
            Err(why) => {
                // Once: it is tried again and again.
                if !is_broken {
                    warn!(url = wanted.url, why, "the keys for tokens cannot be fetched");
                }
                is_broken = true;
                into.send_if_modified(|held| {
                    let has_none = held.is_err();
                    if has_none {
                        *held = Err(format!("the keys for tokens cannot be fetched: {why}"));
                    }
                    has_none
                });
                let pause = backoff;
                backoff = (backoff * 2).min(backoff_max);
                pause
            }
        };
        let pause = pause.max(PAUSE_MIN);
        let unhurried = pause.min(HURRIED_MIN);
        sleep(unhurried).await;
        // It does not matter which of the two ended it.
        let _ = timeout(pause - unhurried, hurry.notified()).await;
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

    /// An issuer that answers only where `answers` says so, and the number of times that it was asked.
    fn issuer(answers: fn(u32) -> bool) -> (Fetch, Arc<AtomicU32>) {
        let asked = Arc::new(AtomicU32::new(0));
        let count = Arc::clone(&asked);
        let fetch: Fetch = Arc::new(move |_| {
            let is_there = answers(count.fetch_add(1, Ordering::Relaxed));
            let answer = is_there.then(|| Bytes::from_static(KEYS.as_bytes()));
            async move { answer.ok_or_else(|| "nobody is there".to_owned()) }.boxed()
        });
        (fetch, asked)
    }

    #[tokio::test(start_paused = true)]
    async fn many_logins_with_an_unknown_key_cause_one_fetch() {
        let (fetch, asked) = issuer(|_| true);
        let keeper = Keeper::new(&settings(), &fetch);
        let began = Instant::now();
        let mut held = keeper.held.clone();
        held.changed().await.unwrap();
        assert_eq!(asked.load(Ordering::Relaxed), 1);

        (0..1_000).for_each(|_| keeper.hurry());
        held.changed().await.unwrap();
        assert_eq!(began.elapsed().as_secs(), HURRIED_MIN.as_secs());
        held.changed().await.unwrap();
        assert_eq!(began.elapsed().as_secs(), (HURRIED_MIN + HOUR).as_secs());
        assert_eq!(asked.load(Ordering::Relaxed), 3);
    }

    #[tokio::test(start_paused = true)]
    async fn keys_stay_while_their_issuer_is_away() {
        let (fetch, asked) = issuer(|count| count == 2 || count > 6);
        let keeper = Keeper::new(&settings(), &fetch);
        let (began, mut held) = (Instant::now(), keeper.held.clone());
        held.changed().await.unwrap();
        assert!(keeper.keys().unwrap_err().contains("nobody is there"));
        held.wait_for(Held::is_ok).await.unwrap();
        assert_eq!(began.elapsed().as_secs(), 1 + 2);

        held.changed().await.unwrap();
        assert_eq!(asked.load(Ordering::Relaxed), 8);
        assert_eq!(began.elapsed().as_secs(), 3 + HOUR.as_secs() + 1 + 2 + 4 + 4);
        assert!(keeper.keys().is_ok());
    }

    #[tokio::test(start_paused = true)]
    async fn nobody_fetches_for_a_keeper_that_is_gone() {
        let (fetch, _) = issuer(|_| true);
        let keeper = Keeper::new(&settings(), &fetch);
        let mut held = keeper.held.clone();
        held.changed().await.unwrap();
        drop(keeper);
        assert!(held.changed().await.is_err());
    }
}
