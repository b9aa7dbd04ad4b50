//! Kafka's config providers, which replace `${PROVIDER:PATH:KEY}` in a value with the content of a file or a variable.

use std::path::{Component, Path, PathBuf};

use ids::properties::parse_properties;
use regex::Regex;

use crate::error::{ConfigError, ConfigErrorKind};
use crate::listener_keys::find_node_key;
use crate::properties::Properties;

pub(crate) const PROVIDERS: &str = "config.providers";
/// The prefix of the keys that configure one provider.
pub(crate) const PROVIDER_PREFIX: &str = "config.providers.";
const PACKAGE: &str = "org.apache.kafka.common.config.provider.";
const ALLOWED_PATHS: &str = "param.allowed.paths";
const ALLOWLIST_PATTERN: &str = "param.allowlist.pattern";

/// The files and variables that a configuration may refer to.
#[derive(Clone, Copy)]
pub struct ConfigSources<'a> {
    pub env: &'a [(String, String)],
    /// Returns the text of a file, or the reason why it cannot be read.
    pub read_file: &'a dyn Fn(&Path) -> Result<String, String>,
}

impl<'a> ConfigSources<'a> {
    /// Returns sources in which no file can be read.
    pub fn without_files(env: &'a [(String, String)]) -> Self {
        Self {
            env,
            read_file: &|_| Err("files are not available".to_owned()),
        }
    }
}

/// One of the providers that Kafka ships.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ProviderKind {
    File,
    Directory,
    Env,
}

impl ProviderKind {
    /// Returns the provider that a Java class name stands for, if it is supported.
    pub fn from_class(class: &str) -> Option<Self> {
        match class.trim().strip_prefix(PACKAGE)? {
            "FileConfigProvider" => Some(Self::File),
            "DirectoryConfigProvider" => Some(Self::Directory),
            "EnvVarConfigProvider" => Some(Self::Env),
            _ => None,
        }
    }

    const fn allow_list_key(self) -> &'static str {
        match self {
            Self::File | Self::Directory => ALLOWED_PATHS,
            Self::Env => ALLOWLIST_PATTERN,
        }
    }
}

/// The providers that a configuration declares.
pub(crate) struct Providers<'a> {
    /// `config.providers` and the keys below it.
    settings: Properties,
    sources: ConfigSources<'a>,
}

impl<'a> Providers<'a> {
    /// Takes the keys of the providers out of `properties`. A misspelt allow list is an error, because it would allow
    /// everything.
    pub fn take(
        properties: &mut Properties,
        sources: ConfigSources<'a>,
        errors: &mut Vec<ConfigError>,
    ) -> Self {
        let mut settings = properties.clone();
        settings.0.retain(|key, _| key.starts_with(PROVIDERS));
        properties.0.retain(|key, _| !key.starts_with(PROVIDER_PREFIX));
        let providers = Self { settings, sources };
        errors.extend(
            providers
                .settings
                .iter()
                .filter_map(|(key, _)| providers.check_key(key)),
        );
        providers
    }

    fn check_key(&self, key: &str) -> Option<ConfigError> {
        let (name, setting) = key
            .strip_prefix(PROVIDER_PREFIX)?
            .split_once('.')
            .unwrap_or_default();
        let allowed = match self.setting(name, "class").map(ProviderKind::from_class) {
            None => format!("{PROVIDER_PREFIX}NAME.class must be set for each provider"),
            // A custom provider is reported where it is used.
            Some(None) => return None,
            Some(Some(kind)) if setting == "class" || setting == kind.allow_list_key() => return None,
            Some(Some(kind)) => format!("did you mean {PROVIDER_PREFIX}{name}.{}?", kind.allow_list_key()),
        };
        Some(ConfigError::new(key, None, ConfigErrorKind::UnknownKey, allowed))
    }

    fn setting(&self, provider: &str, name: &str) -> Option<&str> {
        self.settings.get(&format!("{PROVIDER_PREFIX}{provider}.{name}"))
    }

    /// Replaces the placeholders in every value, and removes the keys for which that fails.
    pub fn substitute_all(&self, properties: &mut Properties, errors: &mut Vec<ConfigError>) {
        properties.0.retain(|key, property| {
            let substituted = self.substitute(key, &property.text);
            substituted
                .map(|text| property.text = text)
                .map_err(|error| errors.push(error))
                .is_ok()
        });
    }

    /// Replaces the placeholders in the value of one key. The text that a provider returns is not searched again.
    pub fn substitute(&self, key: &str, text: &str) -> Result<String, ConfigError> {
        let is_secret = find_node_key(key).is_some_and(|key| key.sensitive);
        let mut result = String::new();
        let mut rest = text;
        while let Some((before, inside, after)) = split_at_placeholder(rest) {
            let failed = |reason: String| ConfigError::new(key, None, ConfigErrorKind::Missing, reason);
            let declared = inside.split_once(':').filter(|(name, _)| self.is_declared(name));
            result.push_str(before);
            match declared {
                Some((name, reference)) => {
                    let value = self.look_up(name, reference);
                    result += &value.map_err(|why| failed(format!("config provider {name}: {why}")))?;
                }
                // The text is not shown, because it may be the password itself.
                None if is_secret => {
                    return Err(failed(format!(
                        "the value contains a ${{…}} placeholder that no config provider resolves; declare the \
                         provider in {PROVIDERS} and {PROVIDER_PREFIX}NAME.class"
                    )));
                }
                None => result += &format!("${{{inside}}}"),
            }
            rest = after;
        }
        Ok(result + rest)
    }

    fn is_declared(&self, name: &str) -> bool {
        self.settings.list(PROVIDERS).any(|declared| declared == name)
    }

    fn look_up(&self, name: &str, reference: &str) -> Result<String, String> {
        let kind = self.setting(name, "class").and_then(ProviderKind::from_class);
        let kind = kind.ok_or_else(|| {
            format!(
                "set {PROVIDER_PREFIX}{name}.class to FileConfigProvider, DirectoryConfigProvider or \
                 EnvVarConfigProvider in {}; custom Java classes are not supported",
                PACKAGE.trim_end_matches('.')
            )
        })?;
        let allow_list = self.setting(name, kind.allow_list_key());
        match (kind, reference.split_once(':')) {
            (ProviderKind::Env, _) => self.variable(reference.trim_start_matches(':'), allow_list),
            (ProviderKind::File, Some((path, key))) => {
                let pairs = parse_properties(&self.read(Path::new(path), allow_list)?);
                let pairs = pairs.map_err(|error| format!("{path:?}: {error}"))?;
                let found = pairs.into_iter().rfind(|(known, _)| known == key);
                Ok(found.ok_or_else(|| format!("{path:?} has no key {key:?}"))?.1)
            }
            (ProviderKind::Directory, Some((path, file))) if !file.contains('/') => {
                let text = self.read(&Path::new(path).join(file), allow_list)?;
                // Editors and `echo` end a file with a line break, which is not part of a password.
                Ok(text.trim_end_matches(['\r', '\n']).to_owned())
            }
            (ProviderKind::File, _) => Err(format!("write the placeholder as ${{{name}:FILE:KEY}}")),
            (ProviderKind::Directory, _) => {
                Err(format!("write the placeholder as ${{{name}:DIRECTORY:FILE}}"))
            }
        }
    }

    fn variable(&self, name: &str, allow_list: Option<&str>) -> Result<String, String> {
        if let Some(pattern) = allow_list {
            let allowed = Regex::new(pattern).and_then(|_| Regex::new(&format!("^(?:{pattern})$")));
            let allowed =
                allowed.map_err(|_| format!("{ALLOWLIST_PATTERN} is not a valid regular expression"))?;
            if !allowed.is_match(name) {
                return Err(format!(
                    "the variable {name:?} does not match {ALLOWLIST_PATTERN}"
                ));
            }
        }
        let found = self.sources.env.iter().find(|(known, _)| known == name);
        Ok(found
            .ok_or_else(|| format!("the variable {name:?} is not set"))?
            .1
            .clone())
    }

    fn read(&self, path: &Path, allow_list: Option<&str>) -> Result<String, String> {
        let path = normalize(path);
        let contains_path = |allowed: &str| {
            let allowed = normalize(Path::new(allowed.trim()));
            allowed.is_absolute() && path.starts_with(allowed)
        };
        if allow_list.is_some_and(|list| !list.split(',').any(contains_path)) {
            return Err(format!(
                "{path:?} is not below an absolute path in {ALLOWED_PATHS}"
            ));
        }
        (self.sources.read_file)(&path).map_err(|why| format!("cannot read {path:?}: {why}"))
    }
}

/// Splits a text into the parts before, inside and after its first `${…}`.
pub(crate) fn split_at_placeholder(text: &str) -> Option<(&str, &str, &str)> {
    let (before, rest) = text.split_once("${")?;
    let (inside, after) = rest.split_once('}')?;
    Some((before, inside, after))
}

/// Resolves `..` without following links, as Kafka does.
fn normalize(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for component in path.components() {
        match component {
            Component::ParentDir if normal.file_name().is_some() => {
                normal.pop();
            }
            other => normal.push(other),
        }
    }
    normal
}
