//! An S3 request as the store proxy sees it.

use anyhow::{Context, Result, ensure};

/// The kinds of request that S3 bills separately. A HEAD counts as a GET.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Put,
    Get,
    List,
    Delete,
}

/// The head of one request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoreRequest {
    pub operation: Operation,
    /// The path and the query.
    pub target: String,
    pub body_bytes: usize,
}

impl StoreRequest {
    /// Returns true for the upload of a remote segment.
    pub fn is_segment_upload(&self) -> bool {
        self.operation == Operation::Put && self.target.ends_with(".segment")
    }

    /// Returns true for a download of a remote segment's batches or index.
    pub fn is_segment_download(&self) -> bool {
        self.operation == Operation::Get && self.target.ends_with(".segment")
    }

    pub(super) fn parse(head: &[u8]) -> Result<StoreRequest> {
        let mut headers = [httparse::EMPTY_HEADER; 64];
        let mut request = httparse::Request::new(&mut headers);
        request.parse(head)?;
        let header = |name| {
            request
                .headers
                .iter()
                .find(|header| header.name.eq_ignore_ascii_case(name))
        };
        ensure!(
            header("transfer-encoding").is_none(),
            "the proxy needs a Content-Length"
        );
        let length = header("content-length").map_or(&b"0"[..], |header| header.value);
        let target = request.path.context("the request has no target")?.to_owned();
        let operation = match request.method {
            Some("PUT") => Operation::Put,
            // Brokers use POST only to delete several objects.
            Some("DELETE" | "POST") => Operation::Delete,
            _ if target.contains("list-type=") || target.contains("comp=list") => Operation::List,
            _ => Operation::Get,
        };
        Ok(StoreRequest {
            operation,
            target,
            body_bytes: str::from_utf8(length)?.parse()?,
        })
    }
}
