//! Tests of the buckets against a transport that records requests and has no socket.

mod azure;
mod gcs;
mod s3;

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};

use futures::future::BoxFuture;
use object_store::client::{HttpClient, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService};

use super::Host;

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
        let mut response = HttpResponse::new(body.into());
        *response.status_mut() = status.try_into().unwrap();
        for (name, value) in [
            ("etag", "1"),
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
