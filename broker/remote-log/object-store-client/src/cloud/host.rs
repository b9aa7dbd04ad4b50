//! What a client needs from the process. Tests replace it, so that they reach no credentials service.

use object_store::RetryConfig;
use object_store::client::HttpClient;

use super::errors::{Provider, Service};
use super::transport::{Connector, Network};
use crate::error::StoreError;

/// Looks up an environment variable.
pub(super) type Environment = Box<dyn Fn(&str) -> Option<String>>;

/// The network and the environment variables.
pub(crate) struct Host {
    pub(super) transport: HttpClient,
    pub(super) environment: Environment,
}

impl Host {
    pub(crate) fn new() -> Result<Host, StoreError> {
        let network = Network::new(rustls_native_certs::load_native_certs().certs)?;
        Ok(Host {
            transport: HttpClient::new(network),
            environment: Box::new(|name| std::env::var(name).ok()),
        })
    }

    /// Returns a variable unless it is empty.
    pub(super) fn variable(&self, name: &str) -> Option<String> {
        (self.environment)(name).filter(|value| !value.is_empty())
    }

    pub(super) fn store_connector(&self, provider: Provider) -> Connector {
        Connector::new(self.transport.clone(), Service::Store(provider))
    }

    pub(super) fn credentials_connector(&self) -> Connector {
        Connector::new(self.transport.clone(), Service::Credentials)
    }
}

/// The caller decides about retries.
pub(super) fn no_retries() -> RetryConfig {
    RetryConfig {
        max_retries: 0,
        ..RetryConfig::default()
    }
}
