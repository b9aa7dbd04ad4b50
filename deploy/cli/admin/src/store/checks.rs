//! The requests of `store check`. They touch only a new folder under `checks/`, so they are safe while brokers run.

use std::error::Error;
use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures::future::join_all;
use host::{Clock as _, Entropy as _, OsClock, OsEntropy};
use object_store_client::{Store, StoreError, StoreErrorKind};
use tokio::time::timeout;

use super::report::{CheckResult, CheckStatus};

/// Enough for a median that ignores the connection setup of the first request.
const OBJECT_COUNT: usize = 5;
/// Small, so that the times show latency instead of bandwidth.
const OBJECT_BYTES: usize = 64 << 10;

/// A segment or a pack has 16 MiB of batches, and its index or directory.
const LARGEST_OBJECT_BYTES: usize = 17 << 20;
/// The rounds of racing writes, and the writes in each.
const RACES: usize = 4;
const RACERS: u8 = 8;
/// More than one run writes.
const LISTED_MAX: usize = 100;
const ANNOUNCE_AFTER: Duration = Duration::from_secs(3);

/// The time of each measured request in milliseconds, or the reason for a failure.
type Latencies = Result<Vec<f64>, Box<dyn Error + Send + Sync>>;

/// One run of the checks.
pub struct Checker {
    store: Store,
    folder: String,
    /// In byte order.
    keys: Vec<String>,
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
            folder,
            content: content.into(),
        }
    }

    /// Runs all checks, or only the first if no object can be written. `announce` reports a step that takes long.
    pub async fn run(&self, announce: impl Fn(&str)) -> Vec<CheckResult> {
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
            CheckResult::required("large-put", self.large_put(announce).await),
            CheckResult::for_diskless("conditional-put", self.conditional_put().await),
            CheckResult::for_diskless("conditional-race", self.conditional_race().await),
            CheckResult::for_diskless("empty-object", self.empty_object().await),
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
        let mut keys = self.keys.clone();
        keys.extend(["large", "conditional", "seal"].map(|name| self.key(name)));
        keys.extend((0..RACES).map(|round| self.race_key(round)));
        let mut deleted = measure(self.store.delete(&keys)).await;
        // A server may close the connection of a rejected write just as it is reused. Brokers retry a deletion too.
        if deleted
            .as_ref()
            .is_err_and(|error| error.kind == StoreErrorKind::Unavailable)
        {
            deleted = measure(self.store.delete(&keys)).await;
        }
        let ((), latency) = deleted?;
        // The list check reports a listing that fails.
        let remaining = self.store.list(&self.folder, None, 1).await.unwrap_or_default();
        if !remaining.is_empty() {
            return Err(incompatible("still lists deleted objects"));
        }
        Ok(vec![latency])
    }

    fn key(&self, name: &str) -> String {
        format!("{}{name}", self.folder)
    }

    fn race_key(&self, round: usize) -> String {
        self.key(&format!("race-{round}"))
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
        match self.store.get(&self.key("missing"), 0..1).await {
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

    async fn large_put(&self, announce: impl Fn(&str)) -> Latencies {
        let key = self.key("large");
        let parts = vec![self.content.clone(); LARGEST_OBJECT_BYTES / OBJECT_BYTES];
        let mut upload = pin!(measure(self.store.put(&key, parts)));
        let written = match timeout(ANNOUNCE_AFTER, &mut upload).await {
            Ok(written) => written,
            Err(_) => {
                announce("uploading an object of 17 MiB");
                upload.await
            }
        };
        let ((), latency) = written.map_err(|error| {
            format!("brokers write objects of up to 17 MiB, which a size limit or a slow link may prevent: {error}")
        })?;
        let end = LARGEST_OBJECT_BYTES as u64;
        if self.store.get(&key, end - OBJECT_BYTES as u64..end).await? != self.content {
            return Err(incompatible("returned other bytes than were written"));
        }
        Ok(vec![latency])
    }

    async fn conditional_put(&self) -> Latencies {
        let key = self.key("conditional");
        let ((), latency) = measure(self.store.create(&key, "first".into())).await?;
        match self.store.create(&key, "second".into()).await {
            Err(error) if error.kind == StoreErrorKind::AlreadyExists => {}
            Err(error) => return Err(error.into()),
            Ok(()) => return Err("the store ignores If-None-Match".into()),
        }
        if self.read_after_rejection(&key).await? != "first" {
            return Err(incompatible("replaced an object although it rejected the write"));
        }
        Ok(vec![latency])
    }

    /// A leader's write and its successor's seal race for one key, and at most one may win.
    async fn conditional_race(&self) -> Latencies {
        let mut latencies = Vec::new();
        let mut last_error = None;
        for round in 0..RACES {
            let key = self.race_key(round);
            // Large bodies keep the requests in progress at the same time.
            let content = |racer: u8| Bytes::from(vec![racer; OBJECT_BYTES]);
            let writes = (0..RACERS).map(|racer| measure(self.store.create(&key, content(racer))));
            let mut winners = Vec::new();
            for (racer, result) in (0..RACERS).zip(join_all(writes).await) {
                match result {
                    Ok(((), latency)) => winners.push((racer, latency)),
                    // A store may also report a conflict, or throttle the writes to one key.
                    Err(error) => last_error = Some(error),
                }
            }
            match winners[..] {
                [] => {}
                [(racer, latency)] if self.read_after_rejection(&key).await? == content(racer) => {
                    latencies.push(latency);
                }
                [_] => {
                    return Err(incompatible(
                        "kept the object of a conditional write that it rejected",
                    ));
                }
                _ => {
                    let count = winners.len();
                    return Err(format!(
                        "{count} of {RACERS} concurrent conditional writes to one key succeeded, so a deposed leader could \
                         lose acknowledged records; use a store whose conditional writes are atomic"
                    )
                    .into());
                }
            }
        }
        match last_error {
            Some(error) if latencies.is_empty() => Err(error.into()),
            _ => Ok(latencies),
        }
    }

    /// A server that rejects a write before it has read the body may close that connection, so each rejected write can make
    /// one later request fail. A store may also throttle a key after many writes.
    async fn read_after_rejection(&self, key: &str) -> Result<Bytes, StoreError> {
        let read = || self.store.get(key, 0..OBJECT_BYTES as u64);
        for _ in 0..RACERS {
            match read().await {
                Err(error)
                    if matches!(
                        error.kind,
                        StoreErrorKind::Unavailable | StoreErrorKind::Throttled
                    ) => {}
                result => return result,
            }
        }
        read().await
    }

    /// A seal is an empty object, which brokers recognise by its size in a listing and by reading it.
    async fn empty_object(&self) -> Latencies {
        let key = self.key("seal");
        let ((), latency) = measure(self.store.create(&key, Bytes::new())).await?;
        let listed = self.store.list_sizes(&self.folder, None, LISTED_MAX).await?;
        if !listed.contains(&(key.clone(), 0)) || !self.store.get(&key, 0..1).await?.is_empty() {
            return Err(incompatible("does not list and return an empty object as empty"));
        }
        match self.store.create(&key, "late".into()).await {
            Err(error) if error.kind == StoreErrorKind::AlreadyExists => Ok(vec![latency]),
            Err(error) => Err(error.into()),
            Ok(()) => Err("the store lets a conditional write replace an empty object".into()),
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
    use config::StoreLocation;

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
