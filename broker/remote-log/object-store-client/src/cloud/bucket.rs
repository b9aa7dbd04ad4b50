//! The requests to a bucket of any provider.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use futures::{FutureExt, StreamExt, TryFutureExt, TryStreamExt, stream};
use object_store::list::{PaginatedListOptions, PaginatedListResult, PaginatedListStore};
use object_store::path::Path;
use object_store::{GetOptions, ObjectStore, PutMode, PutPayload};

use super::errors::{self, Remedy};
use super::refresh::RefreshFailure;
use crate::error::{StoreError, StoreErrorKind, Undeleted};
use crate::timeout::{Link, with_timeout};

/// The most keys that S3 lists in one response.
const LIST_KEYS_MAX: usize = 1000;

/// If a deletion begins with this many transient failures, the store is their cause and not the objects.
const LEADING_FAILURES_MAX: usize = 20;

/// A client of the library.
pub(super) trait Client: ObjectStore + PaginatedListStore {}

impl<T: ObjectStore + PaginatedListStore> Client for T {}

/// The usual client, and those for servers that reject its requests. A client's options cannot be changed.
pub(super) struct Clients {
    pub main: Arc<dyn Client>,
    pub with_checksum: Option<Arc<dyn Client>>,
    pub with_single_deletes: Option<Arc<dyn Client>>,
}

/// One prefix of a bucket.
pub(crate) struct Bucket {
    clients: Clients,
    /// Empty, or ends in `/`.
    prefix: String,
    refresh_failure: RefreshFailure,
    link: Link,
    needs_checksums: AtomicBool,
    needs_single_deletes: AtomicBool,
}

impl Bucket {
    pub(super) fn new(clients: Clients, prefix: &str, refresh_failure: RefreshFailure) -> Bucket {
        let separator = if prefix.is_empty() { "" } else { "/" };
        Bucket {
            clients,
            prefix: format!("{prefix}{separator}"),
            refresh_failure,
            link: Link::new(),
            needs_checksums: AtomicBool::new(false),
            needs_single_deletes: AtomicBool::new(false),
        }
    }

    pub(crate) async fn put(&self, key: &str, parts: Vec<Bytes>) -> Result<(), StoreError> {
        self.write(key, parts.into_iter().collect(), PutMode::Overwrite)
            .await
    }

    pub(crate) async fn create(&self, key: &str, content: Bytes) -> Result<(), StoreError> {
        self.write(key, content.into(), PutMode::Create).await
    }

    pub(crate) async fn get(&self, key: &str, range: Range<u64>) -> Result<Bytes, StoreError> {
        let path = self.path(key)?;
        let classify = |error| self.classify(error);
        self.link
            .transfer(range.end - range.start, async {
                let options = GetOptions {
                    range: Some(range.into()),
                    ..GetOptions::default()
                };
                let response = match self.clients.main.get_opts(&path, options).await {
                    Err(error) if errors::remedy(&error) == Some(Remedy::ReadNothing) => {
                        return Ok(Bytes::new());
                    }
                    response => response.map_err(classify)?,
                };
                let size = (response.range.end - response.range.start) as usize;
                let unavailable = |message| StoreError::new(StoreErrorKind::Unavailable, message);
                // A chunk shares the connection's larger buffer, which a cache of small objects would keep alive.
                let mut content = Vec::new();
                content
                    .try_reserve_exact(size)
                    .map_err(|_| unavailable("the object does not fit in memory"))?;
                let mut chunks = response.into_stream();
                while content.len() <= size
                    && let Some(chunk) = chunks.try_next().await.map_err(classify)?
                {
                    content.extend_from_slice(&chunk);
                }
                if content.len() != size {
                    return Err(unavailable("the response body does not match its Content-Range"));
                }
                Ok(content.into())
            })
            .await
    }

    pub(crate) async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<(String, u64)>, StoreError> {
        let mut keys = Vec::new();
        let mut options = PaginatedListOptions {
            offset: after.map(|after| format!("{}{after}", self.prefix)),
            ..PaginatedListOptions::default()
        };
        options.max_keys = Some(limit.min(LIST_KEYS_MAX));
        // A server may return a short or empty page although more keys follow, or start before `after`.
        while keys.len() < limit {
            let page = self.list_page(prefix, options.clone()).await?;
            for object in &page.result.objects {
                let key = object.location.as_ref().strip_prefix(&self.prefix);
                // Web consoles create marker objects for folders, which the library reports without their final slash.
                let key = key.filter(|key| key.starts_with(prefix) && after < Some(*key));
                keys.extend(key.map(|key| (key.to_owned(), object.size)));
            }
            options.page_token = page.page_token;
            options.max_keys = Some(LIST_KEYS_MAX);
            if options.page_token.is_none() {
                break;
            }
        }
        keys.truncate(limit);
        Ok(keys)
    }

    pub(crate) async fn list_folders(&self, prefix: &str) -> Result<Vec<String>, StoreError> {
        let mut names = Vec::new();
        let mut options = PaginatedListOptions {
            delimiter: Some("/".into()),
            ..PaginatedListOptions::default()
        };
        loop {
            let page = self.list_page(prefix, options.clone()).await?;
            names.extend(
                page.result
                    .common_prefixes
                    .iter()
                    .filter_map(Path::filename)
                    .map(str::to_owned),
            );
            options.page_token = page.page_token;
            if options.page_token.is_none() {
                names.sort();
                return Ok(names);
            }
        }
    }

    pub(crate) async fn delete(&self, keys: &[String]) -> Result<Undeleted, StoreError> {
        let in_batches = self.delete_with(&*self.clients.main, keys, errors::is_batch_item);
        let Some(single) = &self.clients.with_single_deletes else {
            return in_batches.await;
        };
        let mut is_batch_denied = self.needs_single_deletes.load(Ordering::Relaxed);
        if !is_batch_denied {
            // Servers without batch deletion reject it with all kinds of status, and some fail a batch for one object.
            match in_batches.await {
                Err(error) if error.kind == StoreErrorKind::Denied => is_batch_denied = true,
                Err(error) if error.kind == StoreErrorKind::Unavailable => {}
                result => return result,
            }
        }
        let result = self.delete_with(&**single, keys, |_| true).await;
        let has_deleted_all = result.as_ref().is_ok_and(Vec::is_empty);
        self.needs_single_deletes
            .store(is_batch_denied && has_deleted_all, Ordering::Relaxed);
        result
    }

    /// An object that cannot be deleted does not keep the others. The library returns the results in the keys' order.
    async fn delete_with(
        &self,
        client: &dyn Client,
        keys: &[String],
        is_about_object: fn(&object_store::Error) -> bool,
    ) -> Result<Undeleted, StoreError> {
        let paths: Vec<Path> = keys.iter().map(|key| self.path(key)).collect::<Result<_, _>>()?;
        let mut results = client.delete_stream(stream::iter(paths).map(Ok).boxed());
        let mut undeleted = Vec::new();
        let mut transient_failures = 0;
        for (index, key) in keys.iter().enumerate() {
            let Some(Err(error)) = with_timeout(0, results.next().map(Ok)).await? else {
                continue;
            };
            if !is_about_object(&error) {
                return Err(self.classify(error));
            }
            let error = self.classify(error);
            transient_failures += usize::from(error.is_transient());
            if transient_failures == LEADING_FAILURES_MAX && transient_failures == index + 1 {
                return Err(error);
            }
            if error.kind != StoreErrorKind::NotFound {
                undeleted.push((key.clone(), error));
            }
        }
        Ok(undeleted)
    }

    async fn write(&self, key: &str, payload: PutPayload, mode: PutMode) -> Result<(), StoreError> {
        let path = self.path(key)?;
        let size_bytes = payload.content_length() as u64;
        let request = self
            .send_write(&path, payload, mode)
            .map_err(|error| self.classify(error));
        self.link.transfer(size_bytes, request).await
    }

    async fn send_write(&self, path: &Path, payload: PutPayload, mode: PutMode) -> object_store::Result<()> {
        let put = |client: &Arc<dyn Client>| {
            let client = Arc::clone(client);
            let payload = payload.clone();
            let options = mode.clone().into();
            async move { client.put_opts(path, payload, options).await.map(drop) }
        };
        let Some(with_checksum) = &self.clients.with_checksum else {
            return put(&self.clients.main).await;
        };
        if !self.needs_checksums.load(Ordering::Relaxed) {
            match put(&self.clients.main).await {
                Err(error) if errors::remedy(&error) == Some(Remedy::AddChecksum) => {}
                result => return result,
            }
            self.needs_checksums.store(true, Ordering::Relaxed);
        }
        put(with_checksum).await
    }

    async fn list_page(
        &self,
        prefix: &str,
        options: PaginatedListOptions,
    ) -> Result<PaginatedListResult, StoreError> {
        let prefix = format!("{}{prefix}", self.prefix);
        let request = self.clients.main.list_paginated(Some(&prefix), options);
        let mut page = with_timeout(0, request.map_err(|error| self.classify(error))).await?;
        // An empty token would start the listing again.
        page.page_token.take_if(|token| token.is_empty());
        Ok(page)
    }

    fn classify(&self, error: object_store::Error) -> StoreError {
        self.refresh_failure.explain(errors::classify(error))
    }

    fn path(&self, key: &str) -> Result<Path, StoreError> {
        let path = Path::parse(format!("{}{key}", self.prefix));
        path.map_err(|error| StoreError::new(StoreErrorKind::Denied, error.to_string()))
    }
}
