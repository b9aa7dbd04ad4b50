//! Lists and reads whole objects.

use bytes::Bytes;
use cli_io::error::CliError;
use object_store_client::{Store, StoreError};

/// The most keys that S3 lists in one response.
const PAGE_KEYS: usize = 1000;
/// An object can be too large to read within the timeout of one request.
const CHUNK_BYTES: u64 = 8 << 20;

/// Returns all keys under a prefix, with the sizes of their objects.
///
/// # Errors
/// Fails if a request fails.
pub async fn list_all(store: &Store, prefix: &str) -> Result<Vec<(String, u64)>, CliError> {
    let mut objects: Vec<(String, u64)> = Vec::new();
    loop {
        let after = objects.last().map(|(key, _)| key.as_str());
        let page = store.list_sizes(prefix, after, PAGE_KEYS).await;
        let page = page.map_err(|error| request_failed(prefix, &error))?;
        let is_last = page.len() < PAGE_KEYS;
        objects.extend(page);
        if is_last {
            return Ok(objects);
        }
    }
}

/// Returns the contents of an object.
///
/// # Errors
/// Fails if a request fails, or the object is missing.
pub async fn read(store: &Store, key: &str) -> Result<Bytes, CliError> {
    let mut content: Vec<u8> = Vec::new();
    loop {
        let start = content.len() as u64;
        let chunk = store.get(key, start..start + CHUNK_BYTES).await;
        let chunk = chunk.map_err(|error| request_failed(key, &error))?;
        content.extend_from_slice(&chunk);
        if (chunk.len() as u64) < CHUNK_BYTES {
            return Ok(content.into());
        }
    }
}

/// Returns the error for a failed request.
pub fn request_failed(key: &str, error: &StoreError) -> CliError {
    CliError::Failed(format!(
        "cannot access `{key}` in the object store: {error}; test the store with `millrace store check`"
    ))
}
