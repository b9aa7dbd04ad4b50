//! Checks the client keys and the topic configs in a mirror's settings.

use super::catalogue::{Scope, catalogue};
use super::client::ClientSettings;
use crate::mirror::MirrorSettings;

impl MirrorSettings {
    /// Parses the client keys.
    ///
    /// # Errors
    /// A key is invalid, or names a file. A mirror must not make brokers send their own keys or tokens elsewhere.
    pub fn client_settings(&self) -> Result<ClientSettings, String> {
        let properties = self
            .client
            .iter()
            .map(|(key, value)| (key.clone(), value.reveal().to_owned()));
        let settings = ClientSettings::from_properties(&properties.collect()).map_err(|errors| {
            errors
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join("; ")
        })?;
        if settings.bootstrap.is_empty() {
            return Err("bootstrap.servers of the source is not set".to_owned());
        }
        if settings.reads_files() {
            return Err(
                "brokers read no files for a mirror: give key stores and trust stores as PEM text, a keytab for Kerberos, and \
                 an http or https URL for OAuth tokens"
                    .to_owned(),
            );
        }
        Ok(settings)
    }

    /// Checks all settings.
    ///
    /// # Errors
    /// The first invalid setting.
    pub fn validate(&self) -> Result<(), String> {
        self.client_settings()?;
        self.selection()?;
        if self.throttle == Some(0) || self.replication_factor.is_some_and(|factor| factor < 1) {
            return Err("the throttle and the replication factor must be positive".to_owned());
        }
        for (name, value) in &self.topic_configs {
            let key = catalogue().find(Scope::Topic, name);
            let key = key.ok_or_else(|| format!("unknown topic configuration: {}", name.escape_debug()))?;
            key.parse(value).map_err(|error| error.to_string())?;
        }
        Ok(())
    }
}
