//! The requests of `store check`. They touch only a new folder under `checks/`, so they are safe while brokers run.

use std::error::Error;

use bytes::Bytes;
use host::{Clock as _, Entropy as _, OsClock, OsEntropy};
use store::{Store, StoreError, StoreErrorKind};

use super::report::{CheckResult, CheckStatus};

/// Enough for a median that ignores the connection setup of the first request.
const OBJECT_COUNT: usize = 5;
/// Small, so that the times show latency instead of bandwidth.
const OBJECT_BYTES: usize = 64 << 10;

/// The time of each measured request in milliseconds, or the reason for a failure.
type Latencies = Result<Vec<f64>, Box<dyn Error + Send + Sync>>;

/// One run of the checks.
pub struct Checker {
    store: Store,
    folder: String,
    /// In byte order.
    keys: Vec<String>,
    /// The key of the conditional write. No object has it before that check.
    unused_key: String,
    content: Bytes,
}

impl Checker {
    /// Chooses a random folder and content.
    pub fn new(store: Store) -> Self {
        let folder = format!("checks/{:016x}/", OsEntropy.next_u64());
        let mut content = vec![0; OBJECT_BYTES];
        OsEntropy.fill(&mut content);
        Self {
            store,
            keys: (0..OBJECT_COUNT)
                .map(|index| format!("{folder}{index}"))
                .collect(),
            unused_key: format!("{folder}conditional"),
            folder,
            content: content.into(),
        }
    }

    /// Runs all checks, or only the first if no object can be written.
    pub async fn run(&self) -> Vec<CheckResult> {
        let put = CheckResult::required("put", self.put().await);
        if put.status == CheckStatus::Failed {
            // Some objects may exist. An error here would only repeat the first one.
            let _ = self.delete().await;
            return vec![put];
        }
        vec![
            put,
            CheckResult::required("ranged-get", self.ranged_get().await),
            CheckResult::required("list", self.list().await),
            CheckResult::optional("conditional-put", self.conditional_put().await),
            CheckResult::required(
                "delete",
                self.delete()
                    .await
                    .map_err(|error| format!("{error}; then delete {}", self.folder)),
            ),
        ]
    }

    /// Deletes the objects of this run, and verifies that they are gone.
    pub async fn delete(&self) -> Latencies {
        let keys: Vec<String> = self.keys.iter().chain([&self.unused_key]).cloned().collect();
        let ((), latency) = measure(self.store.delete(&keys)).await?;
        // The list check reports a listing that fails.
        let remaining = self.store.list(&self.folder, None, 1).await.unwrap_or_default();
        if !remaining.is_empty() {
            return Err(incompatible("still lists deleted objects"));
        }
        Ok(vec![latency])
    }

    async fn put(&self) -> Latencies {
        let mut latencies = Vec::new();
        for key in &self.keys {
            latencies.push(measure(self.store.put(key, vec![self.content.clone()])).await?.1);
        }
        Ok(latencies)
    }

    async fn ranged_get(&self) -> Latencies {
        let size = OBJECT_BYTES;
        let mut latencies = Vec::new();
        let ranges = [0..size, 0..1, 1000..2000, size - 10..size + 10, size..size + 10];
        for (key, range) in self.keys.iter().zip(ranges) {
            let (read, latency) = measure(self.store.get(key, range.start as u64..range.end as u64)).await?;
            if read != self.content[range.start..range.end.min(size)] {
                return Err(incompatible("returned other bytes than were written"));
            }
            latencies.push(latency);
        }
        // Without s3:ListBucket, S3 responds with 403 here, and brokers cannot recognise a missing object.
        match self.store.get(&self.unused_key, 0..1).await {
            Err(error) if error.kind == StoreErrorKind::NotFound => Ok(latencies),
            Err(error) => Err(format!("reading a missing object: {error}").into()),
            Ok(_) => Err(incompatible("returned an object that does not exist")),
        }
    }

    async fn list(&self) -> Latencies {
        let (start, first) = measure(self.store.list(&self.folder, None, 2)).await?;
        let after = start.last().map(String::as_str);
        let (rest, second) = measure(self.store.list(&self.folder, after, OBJECT_COUNT)).await?;
        let (folders, third) = measure(self.store.list_folders("checks/")).await?;
        let has_folder = folders
            .iter()
            .any(|name| format!("checks/{name}/") == self.folder);
        if [start, rest].concat() != self.keys || !has_folder {
            return Err(incompatible("does not list new objects immediately and in order"));
        }
        Ok(vec![first, second, third])
    }

    async fn conditional_put(&self) -> Latencies {
        let ((), latency) = measure(self.store.create(&self.unused_key, "first".into())).await?;
        match self.store.create(&self.unused_key, "second".into()).await {
            Err(error) if error.kind == StoreErrorKind::AlreadyExists => Ok(vec![latency]),
            Err(error) => Err(error.into()),
            Ok(()) => Err("the store ignores If-None-Match".into()),
        }
    }
}

async fn measure<T>(request: impl Future<Output = Result<T, StoreError>>) -> Result<(T, f64), StoreError> {
    let clock = OsClock::new();
    let start = clock.now();
    let response = request.await?;
    Ok((response, clock.now().since(start).as_micros() as f64 / 1000.0))
}

fn incompatible(behaviour: &str) -> Box<dyn Error + Send + Sync> {
    format!("the store {behaviour}; bypass any cache in front of it, or use another store").into()
}

#[cfg(test)]
mod tests {
    use metadata::config::StoreLocation;

    use super::*;

    #[tokio::test]
    async fn changed_and_lost_objects_fail_their_checks() {
        let root = tempfile::tempdir().unwrap();
        let checker = Checker::new(Store::open(&StoreLocation::Directory(root.path().into())).unwrap());
        checker.put().await.unwrap();
        std::fs::write(root.path().join(&checker.keys[0]), "changed").unwrap();
        std::fs::remove_file(root.path().join(&checker.keys[4])).unwrap();

        assert!(
            checker
                .ranged_get()
                .await
                .unwrap_err()
                .to_string()
                .contains("other bytes")
        );
        assert!(
            checker
                .list()
                .await
                .unwrap_err()
                .to_string()
                .contains("does not list")
        );
    }
}
