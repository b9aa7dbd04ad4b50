//! Parses `object.store.url` and `object.store.endpoint`. An error says what is allowed, and never repeats the input.

use std::path::PathBuf;

/// The part of a store's location that its URL gives.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum StoreUrl {
    Directory(PathBuf),
    Bucket(Provider, BucketPath),
}

/// The API of a bucket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Provider {
    S3,
    Azure,
    Gcs,
}

impl Provider {
    pub(super) fn scheme(self) -> &'static str {
        match self {
            Self::S3 => "s3",
            Self::Azure => "az",
            Self::Gcs => "gs",
        }
    }
}

/// A bucket or container, and a prefix without leading or trailing slashes.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct BucketPath {
    pub bucket: String,
    pub prefix: String,
}

const URL_FORMS: &str = "must be s3://BUCKET, az://CONTAINER or gs://BUCKET, each with an optional /PREFIX, or file:///ABSOLUTE/PATH";
const AZURE_FORM: &str =
    "must be az://CONTAINER/PREFIX; set the storage account in object.store.azure.account";
const ENDPOINT_FORMS: &str = "must be https://HOST or http://HOST, with an optional :PORT";
const NO_USERINFO: &str =
    "the URL must not contain credentials; set them in the keys that object.store.credentials=static needs";

pub(crate) fn parse_store_url(text: &str) -> Result<StoreUrl, &'static str> {
    if text.starts_with('/') {
        return directory(text);
    }
    let (scheme, rest) = text.split_once(':').ok_or(URL_FORMS)?;
    match (scheme.to_ascii_lowercase().as_str(), rest.strip_prefix("//")) {
        ("abfs" | "abfss" | "wasb" | "wasbs", _) => Err(AZURE_FORM),
        (_, Some(rest)) if has_userinfo(rest) => Err(NO_USERINFO),
        ("s3", Some(rest)) => bucket_url(Provider::S3, rest),
        ("az" | "azure", Some(rest)) => bucket_url(Provider::Azure, rest),
        ("gs" | "gcs", Some(rest)) => bucket_url(Provider::Gcs, rest),
        ("file", Some(rest)) => directory(&percent_decode(rest.strip_prefix("localhost").unwrap_or(rest))?),
        ("file", None) => directory(&percent_decode(rest)?),
        ("https", Some(rest)) if rest.contains(".blob.core.") => Err(AZURE_FORM),
        ("http" | "https", _) => Err(
            "must be s3://BUCKET/PREFIX, or the same with az:// or gs://; set the server's address in object.store.endpoint",
        ),
        _ => Err(URL_FORMS),
    }
}

/// Returns the endpoint with a lower-case scheme and without trailing slashes.
pub(crate) fn parse_endpoint(text: &str) -> Result<String, &'static str> {
    let (scheme, rest) = text.split_once("://").ok_or(ENDPOINT_FORMS)?;
    if has_userinfo(rest) {
        return Err(NO_USERINFO);
    }
    if rest.contains('?') {
        return Err("must not have a query; a SAS token belongs in object.store.azure.sas.token");
    }
    let scheme = scheme.to_ascii_lowercase();
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    let is_valid = matches!(scheme.as_str(), "http" | "https")
        && is_host_and_port(authority)
        && path.split('/').all(is_plain_name);
    is_valid
        .then(|| format!("{scheme}://{}", rest.trim_end_matches('/')))
        .ok_or(ENDPOINT_FORMS)
}

/// Returns false if the host of a parsed endpoint is an IP address.
pub(super) fn has_host_name(endpoint: &str) -> bool {
    let host = endpoint.split(['/', ':']).nth(3).unwrap_or_default();
    !host.starts_with('[') && host.parse::<core::net::Ipv4Addr>().is_err()
}

/// Returns true if `text` needs no escaping in a host name, a path or a header.
pub(super) fn is_plain_name(text: &str) -> bool {
    text.chars()
        .all(|c| c.is_ascii_alphanumeric() || "-._".contains(c))
}

/// A secret key may contain a slash, so the `@` can follow what looks like the end of the authority.
fn has_userinfo(after_scheme: &str) -> bool {
    let authority = after_scheme.split('/').next().unwrap_or_default();
    after_scheme.contains('@') && authority.contains(['@', ':'])
}

fn is_host_and_port(authority: &str) -> bool {
    let (host, port) = match authority.rsplit_once(':') {
        Some((host, port)) if !authority.ends_with(']') => (host, Some(port)),
        _ => (authority, None),
    };
    let is_host = match host.strip_prefix('[').and_then(|host| host.strip_suffix(']')) {
        Some(address) => address.parse::<core::net::Ipv6Addr>().is_ok(),
        None => !host.is_empty() && is_plain_name(host),
    };
    is_host && port.is_none_or(|port| is_plain_name(port) && port.parse::<u16>().is_ok_and(|port| port != 0))
}

fn directory(path: &str) -> Result<StoreUrl, &'static str> {
    if !path.starts_with('/') || path.contains(char::is_control) {
        return Err("the directory must be an absolute path, as in file:///var/lib/millrace-store");
    }
    let path: PathBuf = PathBuf::from(path).components().collect();
    if path.parent().is_none() {
        return Err("the store needs a directory of its own, as in file:///var/lib/millrace-store");
    }
    Ok(StoreUrl::Directory(path))
}

fn bucket_url(provider: Provider, text: &str) -> Result<StoreUrl, &'static str> {
    let (bucket, prefix) = text.split_once('/').unwrap_or((text, ""));
    if bucket.contains(':') || text.contains('?') {
        return Err(
            "must have a bucket and a prefix, but no port or options; set those in object.store.endpoint and \
             object.store.region",
        );
    }
    if !(3..=255).contains(&bucket.len()) || !is_plain_name(bucket) {
        return Err("the bucket name must have 3 to 255 characters from letters, digits, '-', '.' and '_'");
    }
    let parts: Vec<&str> = prefix.split('/').filter(|part| !part.is_empty()).collect();
    // Clients and servers disagree about the escaping of other characters, and a bucket policy must match the keys.
    let is_valid = |part: &&str| !matches!(*part, "." | "..") && part.split('=').all(is_plain_name);
    if !parts.iter().all(is_valid) {
        return Err(
            "the prefix must consist of letters, digits, '-', '.', '_', '=' and '/', and no part may be . or ..",
        );
    }
    Ok(StoreUrl::Bucket(
        provider,
        BucketPath {
            bucket: bucket.to_owned(),
            prefix: parts.join("/"),
        },
    ))
}

fn percent_decode(text: &str) -> Result<String, &'static str> {
    const INVALID: &str = "a % must start a UTF-8 escape such as %20; write a percent sign as %25";
    let mut parts = text.split('%');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        let escape = part
            .split_at_checked(2)
            .filter(|(digits, _)| is_plain_name(digits));
        let (digits, rest) = escape.ok_or(INVALID)?;
        bytes.push(u8::from_str_radix(digits, 16).map_err(|_| INVALID)?);
        bytes.extend(rest.bytes());
    }
    String::from_utf8(bytes).map_err(|_| INVALID)
}
