//! Principals, such as `User:alice` or `User:CN=broker-1,O=Shop`.

use std::fmt;
use std::str::FromStr;

/// The authenticated identity of a connection.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[doc(alias = "KafkaPrincipal")]
pub struct Principal {
    /// The principal type. It is `User` for every connection.
    pub kind: String,
    /// For a certificate, the subject after the listener's mapping rules.
    pub name: String,
}

impl Principal {
    /// Creates a principal of type `User`.
    pub fn user(name: impl Into<String>) -> Principal {
        Principal {
            kind: "User".to_owned(),
            name: name.into(),
        }
    }

    /// Returns `User:ANONYMOUS`, the principal of an unauthenticated connection.
    pub fn anonymous() -> Principal {
        Principal::user("ANONYMOUS")
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.kind, self.name)
    }
}

impl FromStr for Principal {
    type Err = ();

    /// Parses `Type:name`. The name may contain colons.
    fn from_str(text: &str) -> Result<Principal, ()> {
        let (kind, name) = text.split_once(':').ok_or(())?;
        let is_valid = !kind.is_empty() && !name.is_empty();
        is_valid
            .then(|| Principal {
                kind: kind.to_owned(),
                name: name.to_owned(),
            })
            .ok_or(())
    }
}
