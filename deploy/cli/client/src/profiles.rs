//! The stored profiles. Each is a private `NAME.properties` file with `bootstrap.servers`, and the file `current` names one.
//! Every change replaces or deletes whole files, so concurrent commands need no lock.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use cli_io::address::Address;
use cli_io::error::CliError;
use cli_io::parse::CommaList;
use host::{Disk as _, OsDisk};
use ids::properties::parse_properties;

/// The variable that selects a profile.
pub const PROFILE_VARIABLE: &str = "MILLRACE_PROFILE";
/// The name that selects no profile.
pub const NO_PROFILE: &str = "none";
/// The key of a profile's brokers.
pub const BOOTSTRAP_KEY: &str = "bootstrap.servers";

const SUFFIX: &str = ".properties";
const CURRENT_FILE: &str = "current";
const NAME_BYTES_MAX: usize = 64;

/// The directory of the profiles.
#[derive(Debug)]
pub struct ProfileStore(PathBuf);

/// The settings of a profile that are not secret.
#[derive(Debug)]
pub struct Profile {
    pub bootstrap: String,
    pub security_protocol: String,
}

/// Parses the name of a profile, which becomes a file name.
///
/// # Errors
/// Returns a message with the accepted form.
pub fn parse_name(text: &str) -> Result<String, String> {
    let name = text.trim().to_ascii_lowercase();
    let is_allowed = |ch: char| ch.is_ascii_alphanumeric() || "._-".contains(ch);
    if name.starts_with(char::is_alphanumeric) && name.chars().all(is_allowed) && name.len() <= NAME_BYTES_MAX
    {
        return Ok(name);
    }
    Err(format!(
        "the name of a profile starts with a letter or digit, and has up to {NAME_BYTES_MAX} letters, digits, '.', '_' and '-'"
    ))
}

/// Returns the current profile. There is none without a home directory.
///
/// # Errors
/// The file that names it is unreadable or invalid.
pub fn current() -> Result<Option<String>, CliError> {
    let Ok(store) = ProfileStore::locate() else {
        return Ok(None);
    };
    // A service may have inherited the home directory of another user, which it cannot enter.
    if !OsDisk.exists(&store.0).unwrap_or(false) {
        return Ok(None);
    }
    let path = store.0.join(CURRENT_FILE);
    let Some(text) = read_optional(&path)? else {
        return Ok(None);
    };
    let name = parse_name(&text).map_err(|reason| {
        CliError::invalid_file(&path, format!("{reason}; run `millrace profile use NAME`"))
    })?;
    Ok(Some(name).filter(|name| name != NO_PROFILE))
}

impl ProfileStore {
    /// Returns this user's directory, which may not exist yet.
    ///
    /// # Errors
    /// The environment names no directory.
    pub fn locate() -> Result<Self, CliError> {
        let dir = |variable| {
            host::env_var(variable)
                .map(PathBuf::from)
                .filter(|path| path.is_absolute())
        };
        match dir("XDG_CONFIG_HOME").or_else(|| Some(dir("HOME")?.join(".config"))) {
            Some(base) => Ok(Self(base.join("millrace/profiles"))),
            None => Err(CliError::usage(
                "profiles need an absolute path in XDG_CONFIG_HOME or HOME",
            )),
        }
    }

    /// Returns the file of a profile.
    pub fn path(&self, name: &str) -> PathBuf {
        self.0.join(format!("{name}{SUFFIX}"))
    }

    /// Returns the sorted names of the profiles.
    ///
    /// # Errors
    /// The directory is unreadable.
    pub fn names(&self) -> Result<Vec<String>, CliError> {
        let entries = match OsDisk.list(&self.0) {
            Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
            listed => listed.map_err(|error| CliError::at_path(&self.0, &error))?,
        };
        let stems = entries.iter().filter_map(|entry| entry.name.strip_suffix(SUFFIX));
        let mut names: Vec<String> = stems.map(str::to_owned).collect();
        names.sort();
        Ok(names)
    }

    /// Checks that a profile exists.
    ///
    /// # Errors
    /// It does not.
    pub fn require(&self, name: &str) -> Result<(), CliError> {
        if self.names()?.iter().any(|stored| stored == name) {
            return Ok(());
        }
        Err(CliError::usage(format!(
            "there is no profile {name}; `millrace profile list` lists the profiles"
        )))
    }

    /// Reads a profile.
    ///
    /// # Errors
    /// It is missing or invalid. Without brokers, its credentials would go to the default address.
    pub fn load(&self, name: &str) -> Result<Profile, CliError> {
        self.require(name)?;
        let path = self.path(name);
        let pairs = parse_properties(&read_optional(&path)?.unwrap_or_default());
        let mut keys = BTreeMap::from_iter(pairs.map_err(|error| CliError::invalid_file(&path, error))?);
        let bootstrap = keys.remove(BOOTSTRAP_KEY).unwrap_or_default();
        if let Err(reason) = bootstrap.parse::<CommaList<Address>>() {
            return Err(CliError::invalid_file(
                &path,
                format!("{BOOTSTRAP_KEY}: {reason}; correct the file, or delete the profile"),
            ));
        }
        Ok(Profile {
            bootstrap,
            security_protocol: keys
                .remove("security.protocol")
                .unwrap_or_else(|| "PLAINTEXT".to_owned()),
        })
    }

    /// Creates or replaces a profile.
    ///
    /// # Errors
    /// I/O errors.
    pub fn save(&self, name: &str, text: &str) -> Result<(), CliError> {
        self.write(&self.path(name), text)
    }

    /// Makes a profile, or [`NO_PROFILE`], the current one.
    ///
    /// # Errors
    /// I/O errors.
    pub fn set_current(&self, name: &str) -> Result<(), CliError> {
        self.write(&self.0.join(CURRENT_FILE), &format!("{name}\n"))
    }

    /// Deletes a profile. If it was the current one, there is none afterwards.
    ///
    /// # Errors
    /// I/O errors.
    pub fn delete(&self, name: &str) -> Result<(), CliError> {
        if current()?.as_deref() == Some(name) {
            self.set_current(NO_PROFILE)?;
        }
        let path = self.path(name);
        OsDisk
            .remove_file(&path)
            .map_err(|error| CliError::at_path(&path, &error))
    }

    fn write(&self, path: &Path, text: &str) -> Result<(), CliError> {
        host::create_files_as_private();
        OsDisk
            .create_dir_all(&self.0)
            .map_err(|error| CliError::at_path(&self.0, &error))?;
        host::publish_private_file(path, text.as_bytes()).map_err(|error| CliError::at_path(path, &error))
    }
}

fn read_optional(path: &Path) -> Result<Option<String>, CliError> {
    match host::read_config_file(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(CliError::invalid_file(path, error)),
    }
}
