//! The TLS key that both systems share in a comparison, and the matching broker and client settings.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use cli_client::connection_config::ConnectionConfig;
use cli_client::options::BootstrapArgs;
use cli_io::error::CliError;
use host::{Disk as _, OsDisk, replace_file};
use ids::properties::render_property;

/// The only allowed cipher suite. Both systems would negotiate it with this client anyway on a CPU with AES support;
/// setting it makes that explicit.
const CIPHER_SUITE: &str = "TLS_AES_256_GCM_SHA384";

/// The location of the key and certificate.
#[derive(Debug, Clone)]
pub struct TlsKeys {
    dir: PathBuf,
}

impl TlsKeys {
    /// Returns the keys of a comparison that runs in `dir`.
    pub fn in_dir(dir: &Path) -> Self {
        Self { dir: dir.join("tls") }
    }

    /// Generates the key and certificate.
    ///
    /// # Errors
    /// Fails if they cannot be generated or written.
    pub fn generate(&self) -> Result<(), CliError> {
        let generated = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]);
        let generated =
            generated.map_err(|error| CliError::Failed(format!("cannot generate a certificate: {error}")))?;
        let certificate = generated.cert.pem();
        let both = format!("{}{certificate}", generated.signing_key.serialize_pem());
        let client = render_properties(&[("security.protocol", "SSL".to_owned())])
            + &render_properties(&self.trust_properties());
        let written = OsDisk
            .create_dir_all(&self.dir)
            .and_then(|()| replace_file(&OsDisk, &self.file("broker.pem"), both.as_bytes()))
            .and_then(|()| replace_file(&OsDisk, &self.file("trusted.pem"), certificate.as_bytes()))
            .and_then(|()| replace_file(&OsDisk, &self.file("client.properties"), client.as_bytes()));
        written.map_err(|error| CliError::at_path(&self.dir, &error))
    }

    /// Deletes the files, if they exist.
    ///
    /// # Errors
    /// I/O errors.
    pub fn remove(&self) -> Result<(), CliError> {
        match OsDisk.remove_dir_all(&self.dir) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(CliError::at_path(&self.dir, &error)),
            _ => Ok(()),
        }
    }

    /// Returns the additional broker settings for TLS.
    pub fn broker_properties(&self) -> String {
        let own = [
            ("security.inter.broker.protocol", "SSL".to_owned()),
            ("ssl.keystore.type", "PEM".to_owned()),
            ("ssl.keystore.location", self.path_string("broker.pem")),
        ];
        render_properties(&own) + &render_properties(&self.trust_properties())
    }

    /// Returns the client configuration for brokers with these keys.
    ///
    /// # Errors
    /// Fails if the files are missing.
    pub fn conn_config(&self) -> Result<ConnectionConfig, CliError> {
        let at = BootstrapArgs {
            bootstrap: Vec::new(),
            command_config: Some(self.file("client.properties")),
        };
        at.conn_config()
    }

    fn trust_properties(&self) -> [(&'static str, String); 4] {
        [
            ("ssl.truststore.type", "PEM".to_owned()),
            ("ssl.truststore.location", self.path_string("trusted.pem")),
            ("ssl.enabled.protocols", "TLSv1.3".to_owned()),
            ("ssl.cipher.suites", CIPHER_SUITE.to_owned()),
        ]
    }

    fn file(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }

    fn path_string(&self, name: &str) -> String {
        self.file(name).display().to_string()
    }
}

fn render_properties(pairs: &[(&str, String)]) -> String {
    let line = |(key, value): &(&str, String)| format!("{}\n", render_property(key, value));
    pairs.iter().map(line).collect()
}
