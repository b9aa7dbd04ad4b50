//! Keeps the last credentials in use while their refresh fails or hangs.
//!
//! The library refreshes some minutes before the expiry, and would fail every request during those minutes. It does not
//! reveal the expiry, so only the store can tell that it has passed.

use std::fmt;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use futures::future::BoxFuture;
use futures::poll;
use object_store::CredentialProvider;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use super::errors::classify;
use crate::error::{StoreError, StoreErrorKind};
use crate::timeout::with_timeout;

/// A request waits this long for a refresh before it uses the last credentials. The refresh continues.
const REFRESH_WAIT: Duration = Duration::from_secs(1);
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

type Source<T> = Arc<dyn CredentialProvider<Credential = T>>;

/// The latest refresh, if it has failed.
#[derive(Clone, Default)]
pub(super) struct RefreshFailure(Arc<Mutex<Option<(Instant, StoreError)>>>);

impl RefreshFailure {
    /// Names the failed refresh in a denial, which expired credentials may have caused.
    pub(super) fn explain(&self, error: StoreError) -> StoreError {
        match &*self.0.lock() {
            Some((_, cause)) if error.kind == StoreErrorKind::Denied => {
                let response = error.message.split(';').next().unwrap_or_default();
                let message = format!("{response}, and the credentials cannot be refreshed: {cause}");
                StoreError::new(error.kind, message)
            }
            _ => error,
        }
    }

    fn is_recent(&self) -> bool {
        let failure = self.0.lock();
        failure
            .as_ref()
            .is_some_and(|(at, _)| at.elapsed() < RETRY_INTERVAL)
    }
}

/// A source of credentials that falls back on its last result.
pub(super) struct LastCredentials<T> {
    source: Source<T>,
    last: Mutex<Option<Arc<T>>>,
    failure: RefreshFailure,
}

impl<T: Send + Sync + 'static> LastCredentials<T> {
    pub(super) fn wrap(source: &Source<T>) -> (Source<T>, RefreshFailure) {
        let failure = RefreshFailure::default();
        let wrapped = Self {
            source: Arc::clone(source),
            last: Mutex::new(None),
            failure: failure.clone(),
        };
        (Arc::new(wrapped), failure)
    }

    async fn get(&self) -> object_store::Result<Arc<T>> {
        let last = self.last.lock().clone();
        let current = match last {
            None => self.source.get_credential().await?,
            Some(last) if self.failure.is_recent() => return Ok(last),
            Some(last) => match self.refresh().await {
                Ok(current) => current,
                Err(error) => {
                    *self.failure.0.lock() = Some((Instant::now(), error));
                    return Ok(last);
                }
            },
        };
        *self.failure.0.lock() = None;
        *self.last.lock() = Some(Arc::clone(&current));
        Ok(current)
    }

    async fn refresh(&self) -> Result<Arc<T>, StoreError> {
        let source = Arc::clone(&self.source);
        let mut request = Box::pin(async move { source.get_credential().await.map_err(classify) });
        // The library usually has them in its cache.
        if let Poll::Ready(result) = poll!(&mut request) {
            return result;
        }
        let (sender, result) = oneshot::channel();
        task::detach(async move { drop(sender.send(with_timeout(0, request).await)) });
        match timeout(REFRESH_WAIT, result).await {
            Ok(Ok(result)) => result,
            _ => Err(StoreError::new(
                StoreErrorKind::TimedOut,
                "the credentials service does not respond; check the network to it",
            )),
        }
    }
}

impl<T: Send + Sync + 'static> CredentialProvider for LastCredentials<T> {
    type Credential = T;

    fn get_credential<'a: 'b, 'b>(&'a self) -> BoxFuture<'b, object_store::Result<Arc<T>>> {
        Box::pin(self.get())
    }
}

impl<T> fmt::Debug for LastCredentials<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LastCredentials")
    }
}
