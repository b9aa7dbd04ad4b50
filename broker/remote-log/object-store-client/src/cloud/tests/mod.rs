//! Tests of the buckets against a transport that records requests and has no socket.

mod azure;
mod gcs;
mod s3;

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};

use futures::future::BoxFuture;
use object_store::client::{HttpClient, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService};

use super::Host;
use crate::{StoreError, Undeleted};

/// Takes the place of a status in a script.
const BROKEN_CONNECTION: u16 = 0;

/// Returns the scripted responses in order, and then never responds.
#[derive(Clone, Debug, Default)]
struct Recorder {
    requests: Arc<Mutex<Vec<HttpRequest>>>,
    responses: Arc<Mutex<VecDeque<(u16, String)>>>,
}

impl HttpService for Recorder {
    fn call<'a: 'b, 'b>(&'a self, request: HttpRequest) -> BoxFuture<'b, Result<HttpResponse, HttpError>> {
        self.requests.lock().unwrap().push(request);
        let Some((status, body)) = self.responses.lock().unwrap().pop_front() else {
            return Box::pin(std::future::pending());
        };
        if status == BROKEN_CONNECTION {
            let error = std::io::Error::from(std::io::ErrorKind::ConnectionReset);
            return Box::pin(async { Err(HttpError::new(HttpErrorKind::Interrupted, error)) });
        }
        let content_type = if body.starts_with("--part") {
            "multipart/mixed; boundary=part"
        } else {
            "application/xml"
        };
        let mut response = HttpResponse::new(body.into());
        *response.status_mut() = status.try_into().unwrap();
        for (name, value) in [
            ("etag", "1"),
            ("content-type", content_type),
            ("content-length", "3"),
            ("content-range", "bytes 2-4/5"),
        ] {
            response.headers_mut().insert(name, value.parse().unwrap());
        }
        Box::pin(async { Ok(response) })
    }
}

impl Recorder {
    fn new(responses: &[(u16, &str)]) -> Recorder {
        let recorder = Recorder::default();
        recorder
            .responses
            .lock()
            .unwrap()
            .extend(responses.iter().map(|&(status, body)| (status, body.to_owned())));
        recorder
    }

    fn host(&self, variables: &[(&str, &str)]) -> Host {
        let variables: BTreeMap<String, String> = variables
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect();
        Host {
            transport: HttpClient::new(self.clone()),
            environment: Box::new(move |name| variables.get(name).cloned()),
        }
    }

    fn urls(&self) -> Vec<String> {
        self.requests
            .lock()
            .unwrap()
            .iter()
            .map(|request| request.uri().to_string())
            .collect()
    }

    fn has_header(&self, name: &str) -> Vec<bool> {
        let requests = self.requests.lock().unwrap();
        requests
            .iter()
            .map(|request| request.headers().contains_key(name))
            .collect()
    }

    fn last_header(&self, name: &str) -> String {
        self.requests.lock().unwrap().last().unwrap().headers()[name]
            .to_str()
            .unwrap()
            .to_owned()
    }
}

fn error_body(code: &str, message: &str) -> String {
    format!("<Error><Code>{code}</Code><Message>{message}</Message></Error>")
}

/// Returns the response to a batch, from the content ID, the status line and the body of each part.
fn batch_body(parts: &[(&str, &str, &str)]) -> String {
    let parts = parts.iter().map(|(id, status, body)| {
        format!(
            "--part\r\nContent-Type: application/http\r\nContent-ID: {id}\r\n\r\n\
             HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n{body}\r\n",
            body.len()
        )
    });
    parts.chain(["--part--\r\n".to_owned()]).collect()
}

/// Returns the only object that a deletion has left.
fn only(result: Result<Undeleted, StoreError>) -> (String, StoreError) {
    let [object] = result.unwrap().try_into().unwrap();
    object
}
