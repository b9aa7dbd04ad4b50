//! A store in an S3 bucket, or on a server with the same API.

mod credentials;
mod errors;
#[cfg(test)]
mod tests;
mod transport;

use std::ops::Range;

use bytes::Bytes;
use futures::{StreamExt, TryFutureExt, TryStreamExt, stream};
use metadata::config::S3Location;
use object_store::aws::{AmazonS3, AmazonS3Builder, Checksum};
use object_store::client::HttpClient;
use object_store::list::{PaginatedListOptions, PaginatedListResult, PaginatedListStore};
use object_store::path::Path;
use object_store::{GetOptions, ObjectStore, PutMode, PutPayload, RetryConfig};

use crate::error::{StoreError, StoreErrorKind};
use crate::timeout::with_timeout;
use credentials::Environment;
use errors::classify;
use transport::{Connector, Network};

/// The most keys that S3 lists in one response.
const LIST_KEYS_MAX: usize = 1000;

/// The client for one prefix of a bucket.
pub(crate) struct Bucket {
    client: AmazonS3,
    /// Empty, or ends in `/`.
    prefix: String,
}

impl Bucket {
    pub(crate) fn open(location: &S3Location) -> Result<Bucket, StoreError> {
        let network = Network::new(rustls_native_certs::load_native_certs().certs)?;
        Bucket::with_transport(
            location,
            &|name| std::env::var(name).ok(),
            HttpClient::new(network),
        )
    }

    fn with_transport(
        location: &S3Location,
        environment: Environment<'_>,
        transport: HttpClient,
    ) -> Result<Bucket, StoreError> {
        let builder = AmazonS3Builder::new()
            .with_bucket_name(&location.bucket)
            .with_region(&location.region)
            .with_retry(RetryConfig {
                max_retries: 0,
                ..RetryConfig::default()
            })
            // SHA-256 of the body would be most of the CPU time of an upload, and TLS already protects the body.
            .with_unsigned_payload(true)
            .with_http_connector(Connector(transport));
        let builder = match &location.endpoint {
            Some(endpoint) if endpoint.starts_with("https://") => builder.with_endpoint(endpoint),
            // Without TLS, a CRC lets the server reject a corrupted upload before the local segment is deleted.
            Some(endpoint) => builder
                .with_endpoint(endpoint)
                .with_checksum_algorithm(Checksum::CRC64NVME),
            // Amazon's wildcard certificate does not cover a bucket name with a dot.
            None => builder.with_virtual_hosted_style_request(!location.bucket.contains('.')),
        };
        let builder = credentials::configure(builder, &location.credentials, environment)?;
        let prefix = match location.prefix.as_str() {
            "" => String::new(),
            prefix => format!("{prefix}/"),
        };
        Ok(Bucket {
            client: builder.build().map_err(classify)?,
            prefix,
        })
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
        with_timeout(range.end - range.start, async {
            let options = GetOptions {
                range: Some(range.into()),
                ..GetOptions::default()
            };
            let response = match self.client.get_opts(&path, options).await {
                Err(error) if errors::is_beyond_end(&error) => return Ok(Bytes::new()),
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
        // S3 may return a short or empty page although more keys follow.
        while keys.len() < limit {
            options.max_keys = Some((limit - keys.len()).min(LIST_KEYS_MAX));
            let page = self.list_page(prefix, options.clone()).await?;
            for object in &page.result.objects {
                let key = object.location.as_ref().strip_prefix(&self.prefix);
                // Web consoles create marker objects for folders, which the library reports without their final slash.
                let key = key.filter(|key| key.starts_with(prefix) && after < Some(*key));
                keys.extend(key.map(|key| (key.to_owned(), object.size)));
            }
            options.page_token = page.page_token;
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

    pub(crate) async fn delete(&self, keys: &[String]) -> Result<(), StoreError> {
        let paths: Vec<Path> = keys.iter().map(|key| self.path(key)).collect::<Result<_, _>>()?;
        let mut results = self.client.delete_stream(stream::iter(paths).map(Ok).boxed());
        with_timeout(0, async {
            while let Some(result) = results.next().await {
                match result.map_err(classify) {
                    Err(error) if error.kind != StoreErrorKind::NotFound => return Err(error),
                    _ => {}
                }
            }
            Ok(())
        })
        .await
    }

    async fn write(&self, key: &str, payload: PutPayload, mode: PutMode) -> Result<(), StoreError> {
        let path = self.path(key)?;
        let size_bytes = payload.content_length() as u64;
        let request = self.client.put_opts(&path, payload, mode.into());
        with_timeout(size_bytes, request.map_err(classify))
            .await
            .map(drop)
    }

    async fn list_page(
        &self,
        prefix: &str,
        options: PaginatedListOptions,
    ) -> Result<PaginatedListResult, StoreError> {
        let prefix = format!("{}{prefix}", self.prefix);
        let request = self.client.list_paginated(Some(&prefix), options);
        let mut page = with_timeout(0, request.map_err(classify)).await?;
        // An empty token would start the listing again.
        page.page_token.take_if(|token| token.is_empty());
        Ok(page)
    }

    fn path(&self, key: &str) -> Result<Path, StoreError> {
        let path = Path::parse(format!("{}{key}", self.prefix));
        path.map_err(|error| StoreError::new(StoreErrorKind::Denied, error.to_string()))
    }
}
