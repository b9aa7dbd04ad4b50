//! A minimal Kubernetes API client that uses the pod's service account. Four verbs on six kinds do not justify a
//! client library that is larger than the broker.
//!
//! This module must not print request or response bodies, except the reason for a rejection, because they contain
//! Secrets.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use cli_io::error::CliError;
use config::{ClientSettings, format_host_port};
use net::http::{self, Method, Request, StatusCode};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use tls::Tls;

const SERVICE_ACCOUNT_DIR: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Enough for the Services of a thousand brokers.
const BYTES_MAX: usize = 8 << 20;
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.');

/// Access to core objects and StatefulSets. Kinds are given in plural, and all except `nodes` are in the pod's
/// namespace, unless a name has the form `NAMESPACE/NAME` or an object has its own namespace.
pub trait KubeApi {
    /// Returns an object, if it exists.
    async fn get(&self, kind: &str, name: &str) -> Result<Option<Value>, ApiError>;

    /// Returns the objects that match a label selector.
    async fn list(&self, kind: &str, labels: &str) -> Result<Vec<Value>, ApiError>;

    /// Creates an object, or replaces the version that was read. Fails if another writer changed it first.
    async fn write(&self, kind: &str, object: &Value) -> Result<(), ApiError>;
}

/// A failed request to the API server.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ApiError {
    /// The server responded with an error status.
    #[error("Kubernetes API request {request} failed: {status} {message}")]
    Status {
        request: String,
        status: StatusCode,
        message: String,
    },
    /// The request could not be sent, or no valid response arrived.
    #[error("Kubernetes API request {request} failed: {reason}")]
    Transport { request: String, reason: String },
}

impl ApiError {
    /// Returns true if the pod's service account or its permissions are gone.
    pub fn is_denied(&self) -> bool {
        matches!(
            self,
            Self::Status {
                status: StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN,
                ..
            }
        )
    }
}

/// Most callers only print the error.
impl From<ApiError> for String {
    fn from(error: ApiError) -> String {
        error.to_string()
    }
}

impl From<ApiError> for CliError {
    fn from(error: ApiError) -> CliError {
        CliError::Failed(error.to_string())
    }
}

/// Returns a decoded entry of a Secret.
pub fn secret_entry(secret: &Value, key: &str) -> Option<String> {
    String::from_utf8(STANDARD.decode(secret["data"][key].as_str()?).ok()?).ok()
}

/// Sets an entry of a Secret.
pub fn set_secret_entry(secret: &mut Value, key: &str, text: &str) {
    secret["data"][key] = STANDARD.encode(text).into();
}

/// A client for the API server of the Kubernetes cluster that runs this pod.
pub struct InClusterClient {
    host: String,
    port: u16,
    namespace: String,
    tls: Arc<Tls>,
}

impl InClusterClient {
    /// Configures the client from the environment and the mounted service account.
    pub fn from_env() -> Result<Self, CliError> {
        Self::load().map_err(|reason| {
            CliError::usage(format!(
                "this command must run in a pod that has a service account: {reason}"
            ))
        })
    }

    fn load() -> Result<Self, String> {
        let variable = |name: &str| host::env_var(name).ok_or(format!("{name} is not set"));
        let host = variable("KUBERNETES_SERVICE_HOST")?;
        let port = variable("KUBERNETES_SERVICE_PORT")?;
        let trust = format!(
            "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={SERVICE_ACCOUNT_DIR}/ca.crt"
        );
        let settings = ClientSettings::parse(&trust)
            .ok()
            .and_then(|settings| settings.tls);
        Ok(Self {
            host,
            port: port
                .parse()
                .map_err(|_| format!("KUBERNETES_SERVICE_PORT is not a valid port: {port:?}"))?,
            namespace: read_account_file("namespace")?,
            tls: Tls::open(
                &settings.expect("the TLS settings must exist, because the properties above enable TLS"),
            )
            .map_err(|error| error.to_string())?,
        })
    }

    /// Deletes an object, if it exists.
    pub async fn delete(&self, kind: &str, name: &str) -> Result<(), ApiError> {
        self.request(
            Method::DELETE,
            &self.namespace,
            kind,
            &name_path(name),
            String::new(),
        )
        .await
        .map(drop)
    }

    /// Appends `suffix` to the kind's path. Returns `None` if the object does not exist.
    async fn request(
        &self,
        method: Method,
        namespace: &str,
        kind: &str,
        suffix: &str,
        body: String,
    ) -> Result<Option<Value>, ApiError> {
        let path = match kind {
            "nodes" => format!("/api/v1/nodes{suffix}"),
            "statefulsets" => format!("/apis/apps/v1/namespaces/{namespace}/{kind}{suffix}"),
            _ => format!("/api/v1/namespaces/{namespace}/{kind}{suffix}"),
        };
        let failed = |reason: &dyn std::fmt::Display| ApiError::Transport {
            request: format!("{method} {path}"),
            reason: reason.to_string(),
        };
        let token = read_account_file("token").map_err(|reason| failed(&reason))?;
        // The kubelet rotates both the token and the CA certificates.
        self.tls.refresh();
        let request = Request::builder()
            .method(&method)
            .uri(&path)
            .header("host", format_host_port(&self.host, self.port))
            .header("user-agent", "millrace")
            .header("authorization", format!("Bearer {token}"))
            .header("content-type", "application/json")
            .body(body.into())
            .map_err(|error| failed(&error))?;
        let response = http::send_request(
            (&self.host, self.port),
            Some(&self.tls),
            request,
            REQUEST_TIMEOUT,
            BYTES_MAX,
        )
        .await;
        let response = response.map_err(|reason| failed(&reason))?;
        let object = serde_json::from_slice::<Value>(response.body());
        match response.status() {
            status if status.is_success() => object.map(Some).map_err(|error| failed(&error)),
            StatusCode::NOT_FOUND if [Method::GET, Method::DELETE].contains(&method) => Ok(None),
            status => {
                let object = object.unwrap_or_default();
                Err(ApiError::Status {
                    request: format!("{method} {path}"),
                    status,
                    message: object["message"].as_str().unwrap_or_default().to_owned(),
                })
            }
        }
    }
}

fn read_account_file(name: &str) -> Result<String, String> {
    let text = host::read_config_file(&Path::new(SERVICE_ACCOUNT_DIR).join(name));
    Ok(text
        .map_err(|error| format!("{SERVICE_ACCOUNT_DIR}/{name}: {error}"))?
        .trim()
        .to_owned())
}

fn name_path(name: &str) -> String {
    format!("/{}", utf8_percent_encode(name, ESCAPED))
}

impl KubeApi for InClusterClient {
    async fn get(&self, kind: &str, name: &str) -> Result<Option<Value>, ApiError> {
        let (namespace, name) = name.split_once('/').unwrap_or((&self.namespace, name));
        self.request(Method::GET, namespace, kind, &name_path(name), String::new())
            .await
    }

    async fn list(&self, kind: &str, labels: &str) -> Result<Vec<Value>, ApiError> {
        let query = format!("?labelSelector={}", utf8_percent_encode(labels, ESCAPED));
        let list = self
            .request(Method::GET, &self.namespace, kind, &query, String::new())
            .await?;
        Ok(list.unwrap_or_default()["items"]
            .as_array()
            .cloned()
            .unwrap_or_default())
    }

    async fn write(&self, kind: &str, object: &Value) -> Result<(), ApiError> {
        let metadata = &object["metadata"];
        let (method, suffix) = if metadata["resourceVersion"].is_null() {
            (Method::POST, String::new())
        } else {
            (
                Method::PUT,
                name_path(metadata["name"].as_str().unwrap_or_default()),
            )
        };
        let namespace = metadata["namespace"].as_str().unwrap_or(&self.namespace);
        self.request(method, namespace, kind, &suffix, object.to_string())
            .await
            .map(drop)
    }
}
