//! Who somebody is: `User:alice`, `User:CN=broker-1,O=Shop`.

use std::fmt;
use std::str::FromStr;

/// Whom a connection stands for, in Kafka's words.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[doc(alias = "KafkaPrincipal")]
pub struct Principal {
    /// What it is; `User` for everybody that connects.
    pub kind: String,
    /// Its name: for a certificate its subject, as the listener's rules map it.
    pub name: String,
}

impl Principal {
    /// A user of this name.
    pub fn user(name: impl Into<String>) -> Principal {
        Principal {
            kind: "User".to_owned(),
            name: name.into(),
        }
    }

    /// Whoever did not say who he is.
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

    /// Reads `Type:name`; the name may have colons of its own.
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
