//! Notices when the object store is replaced while the broker runs, as when a server returns without its volume.
//!
//! An empty store accepts every write, and reports every object as missing. Neither result counts until the `identity`
//! object has been read again after it.

use std::sync::atomic::{AtomicBool, Ordering};

use ids::Uuid;
use object_store_client::{StoreError, StoreErrorKind};
use parking_lot::Mutex;
use remote_log::format::{FormatError, StoreIdentity};
use remote_log::keys::IDENTITY;
use remote_log::{Outcome, StoreRequest};

use super::object_store::ObjectStore;

/// The store that the broker has verified.
#[derive(Default)]
pub struct IdentityGuard {
    expected: Mutex<Option<Uuid>>,
    /// The last check failed. Requests then wait for a successful one, so that nothing more goes to the wrong store.
    is_replaced: AtomicBool,
}

impl IdentityGuard {
    /// Sets the ID of the cluster's store, or `None` until this broker has verified it.
    pub fn set_expected(&self, store_id: Option<Uuid>) {
        *self.expected.lock() = store_id;
    }

    /// Returns true if the store did not have the cluster's identity at the last check.
    pub fn is_replaced(&self) -> bool {
        self.is_replaced.load(Ordering::Relaxed)
    }

    /// Runs a request, and fails it unless the cluster's store has served it.
    pub(super) async fn run(
        &self,
        store: &dyn ObjectStore,
        request: &StoreRequest,
    ) -> Result<Outcome, StoreError> {
        let expected = *self.expected.lock();
        let Some(expected) = expected else {
            return store.execute(request).await;
        };
        let is_read = matches!(request, StoreRequest::Get { .. });
        if !is_read && self.is_replaced() {
            self.check(store, expected).await?;
        }
        let outcome = store.execute(request).await?;
        // The contents of an object have checksums, and keys are never used twice.
        if !matches!(outcome, Outcome::Read(Some(_))) {
            self.check(store, expected).await?;
        }
        Ok(outcome)
    }

    /// Returns true if the cluster's store serves its identity now. A request that has just failed then has its own cause.
    pub(super) async fn is_reachable(&self, store: &dyn ObjectStore) -> bool {
        let expected = *self.expected.lock();
        match expected {
            Some(expected) => self.check(store, expected).await.is_ok(),
            None => false,
        }
    }

    async fn check(&self, store: &dyn ObjectStore, expected: Uuid) -> Result<(), StoreError> {
        let read = StoreRequest::Get {
            key: IDENTITY.to_owned(),
            range: 0..StoreIdentity::BYTES_MAX,
        };
        let identity = match store.execute(&read).await? {
            Outcome::Read(Some(bytes)) => StoreIdentity::decode(&bytes),
            _ => Err(FormatError::Missing),
        };
        let finding = match identity {
            Ok(identity) if identity.store_id == expected => None,
            Ok(_) => Some("names another store".to_owned()),
            Err(reason) => Some(reason.to_string()),
        };
        self.is_replaced.store(finding.is_some(), Ordering::Relaxed);
        match finding {
            None => Ok(()),
            Some(finding) => Err(StoreError {
                kind: StoreErrorKind::Unavailable,
                message: format!(
                    "its object `{IDENTITY}` {finding}, so the bucket or the mount may have been replaced; bring the \
                     original back, or run `millrace store rebuild-identity` if only that object is lost"
                ),
            }),
        }
    }
}
