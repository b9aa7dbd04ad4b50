//! A local server for the XML API of Google Cloud Storage. The emulators of that service do not accept its uploads.
//!
//! That API is S3's, with a bearer token and Google's own precondition. A gateway therefore translates these two for a
//! MinIO server whose bucket needs no signature.

use std::process::Command;

use anyhow::Result;
use serde_json::json;

use super::minio;
use crate::clients;
use crate::tiered::{ACCESS_KEY_ID, BUCKET, Bucket, SECRET_ACCESS_KEY};

const UNAUTHORIZED: &[u8] = b"HTTP/1.1 401 Unauthorized\r\nContent-Length: 0\r\n\r\n";
const NOT_IMPLEMENTED: &[u8] = b"HTTP/1.1 501 Not Implemented\r\nContent-Length: 0\r\n\r\n";

/// Starts a server with an empty bucket. The brokers get the key file of a new service account.
pub fn bucket() -> Result<Bucket> {
    let (process, port, dir) = minio::start()?;
    allow_anonymous_requests(port)?;
    let mut generate = Command::new("openssl");
    generate.args(["genpkey", "-quiet", "-algorithm", "RSA"]);
    let key = json!({
        "type": "service_account",
        "private_key": String::from_utf8(clients::run(generate, &[])?)?,
        "private_key_id": "1",
        "client_email": "broker@millrace.invalid",
    });
    let key_file = dir.path().join("key.json");
    std::fs::write(&key_file, key.to_string())?;
    let keys = |endpoint: &str| {
        vec![
            ("object.store.url", format!("gs://{BUCKET}/cluster")),
            ("object.store.endpoint", endpoint.to_owned()),
            ("object.store.credentials", "static".to_owned()),
            (
                "object.store.gcs.service.account.key",
                key_file.display().to_string(),
            ),
        ]
    };
    Bucket::behind_gateway(process, port, dir, &keys, translate)
}

fn allow_anonymous_requests(port: u16) -> Result<()> {
    let resources = [
        format!("arn:aws:s3:::{BUCKET}"),
        format!("arn:aws:s3:::{BUCKET}/*"),
    ];
    let statement = json!({ "Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": resources });
    let policy = json!({ "Version": "2012-10-17", "Statement": [statement] });
    let mut curl = Command::new("curl");
    curl.args([
        "-sS",
        "--fail-with-body",
        "--noproxy",
        "*",
        "-X",
        "PUT",
        "--aws-sigv4",
        "aws:amz:us-east-1:s3",
    ])
    .args([
        "-H",
        "x-amz-content-sha256: UNSIGNED-PAYLOAD",
        "--data-raw",
        &policy.to_string(),
    ])
    .args(["--user", &format!("{ACCESS_KEY_ID}:{SECRET_ACCESS_KEY}")])
    .arg(format!("http://127.0.0.1:{port}/{BUCKET}?policy="));
    clients::run(curl, &[]).map(drop)
}

fn translate(head: Vec<u8>) -> Result<Vec<u8>, &'static [u8]> {
    let head = String::from_utf8_lossy(&head);
    // A JSON Web Token starts like this.
    if !head.contains("\r\nauthorization: Bearer ey") {
        return Err(UNAUTHORIZED);
    }
    // Batches belong to the JSON API.
    if head.starts_with("POST ") {
        return Err(NOT_IMPLEMENTED);
    }
    let lines = head.split_inclusive("\r\n").map(|line| match line {
        "x-goog-if-generation-match: 0\r\n" => "if-none-match: *\r\n",
        _ if line.starts_with("authorization:") => "",
        _ => line,
    });
    Ok(lines.collect::<String>().into_bytes())
}
