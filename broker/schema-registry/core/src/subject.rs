//! Subjects and their versions.

use std::fmt;
use std::sync::Arc;

use serde::{Serialize, Serializer};

use crate::error::{ApiError, ErrorKind};

const NAME_BYTES_MAX: usize = 1024;
/// The context without subjects, whose settings apply to all others.
pub const GLOBAL_CONTEXT: &str = ".__GLOBAL";

/// A subject in its context. With an empty name it stands for the context, and the default value for the whole registry.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Subject {
    /// Empty for the default context, and otherwise with its leading dot.
    pub context: Arc<str>,
    pub name: Arc<str>,
}

/// One version of a subject.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct SubjectVersion {
    pub subject: Subject,
    pub version: i32,
}

impl Subject {
    /// Parses `:.context:name`, or a plain name in `context`.
    pub fn parse(text: &str, context: &Arc<str>) -> Subject {
        if !text.starts_with(":.") {
            return Subject {
                context: Arc::clone(context),
                name: text.into(),
            };
        }
        let (context, name) = text[1..].split_once(':').unwrap_or((&text[1..], ""));
        Subject {
            context: if context == "." {
                Arc::default()
            } else {
                context.into()
            },
            name: name.into(),
        }
    }

    /// Returns the scope of a context.
    pub fn of_context(context: &Arc<str>) -> Subject {
        Subject {
            context: Arc::clone(context),
            name: Arc::default(),
        }
    }

    /// Returns the scope of a context in a path, where its dot and its colons are optional.
    pub fn of_context_named(name: &str) -> Subject {
        let name = name.trim_matches(':').trim_start_matches('.');
        Subject::of_context(&Subject::parse(&format!(":.{name}:"), &Arc::default()).context)
    }

    /// Returns one of its versions.
    pub fn at(&self, version: i32) -> SubjectVersion {
        SubjectVersion {
            subject: self.clone(),
            version,
        }
    }

    /// Returns true if this scope is the subject itself, its context or the whole registry.
    pub fn covers(&self, other: &Subject) -> bool {
        self == other || self.is_whole_registry() || (self.name.is_empty() && self.context == other.context)
    }

    /// Returns true if this scope covers all contexts.
    pub fn is_whole_registry(&self) -> bool {
        self.name.is_empty() && (self.context.is_empty() || &*self.context == GLOBAL_CONTEXT)
    }

    /// Checks a scope that is about to be stored.
    ///
    /// # Errors
    /// It is too long, has a control character, or would be read back as another one.
    pub fn check(&self) -> Result<(), ApiError> {
        let text = self.to_string();
        if text.len() > NAME_BYTES_MAX
            || text.contains(char::is_control)
            || self.name.starts_with(":.")
            || self.context.contains(':')
        {
            return Err(ErrorKind::InvalidSubject.because(format!(
                "a subject has at most {NAME_BYTES_MAX} bytes, one context and no control characters"
            )));
        }
        Ok(())
    }
}

impl fmt::Display for Subject {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.context.is_empty() {
            write!(out, ":{}:", self.context)?;
        }
        out.write_str(&self.name)
    }
}

impl Serialize for Subject {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        out.collect_str(self)
    }
}

impl fmt::Display for SubjectVersion {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "version {} of subject '{}'", self.version, self.subject)
    }
}
