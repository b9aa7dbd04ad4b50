//! Kerberos errors, and their usual causes.

use std::fmt;

/// The library adds this to the error numbers of RFC 4120.
const ERROR_TABLE_BASE: i32 = -1_765_328_384;

/// The library passes on the values of `errno`.
const SYSTEM_ERRORS: std::ops::Range<u32> = 1..256;

const C_PRINCIPAL_UNKNOWN: i32 = 6;
const S_PRINCIPAL_UNKNOWN: i32 = 7;
const PREAUTH_FAILED: i32 = 24;
const BAD_INTEGRITY: i32 = 31;
const TKT_EXPIRED: i32 = 32;
const TKT_NYV: i32 = 33;
const REPEAT: i32 = 34;
const NOT_US: i32 = 35;
const SKEW: i32 = 37;
const BADKEYVER: i32 = 44;
const NOKEY: i32 = 45;

/// A failure of Kerberos.
#[derive(Clone, Debug)]
pub(crate) struct GssError {
    /// May name files and principals, so it is not for the peer.
    pub(crate) detail: String,
    /// The usual cause and the next step.
    pub(crate) advice: Option<&'static str>,
}

impl GssError {
    pub(super) fn new(detail: impl Into<String>) -> Self {
        Self {
            detail: detail.into(),
            advice: None,
        }
    }

    pub(super) fn from_status(minor: u32, detail: String) -> Self {
        let advice = match minor.cast_signed().wrapping_sub(ERROR_TABLE_BASE) {
            SKEW | TKT_NYV => {
                "the clock skew is too great; synchronise the clocks of the client, the server and the KDC"
            }
            TKT_EXPIRED => "the ticket has expired; get a new one, or else check for clock skew",
            REPEAT => "the request is a replay",
            S_PRINCIPAL_UNKNOWN | NOT_US => {
                "the service name or the host name is wrong; sasl.kerberos.service.name and the server's address must match its principal"
            }
            BADKEYVER | NOKEY | BAD_INTEGRITY | PREAUTH_FAILED => {
                "a keytab is outdated, or the ticket is older than the keytab; compare the key versions with `klist -k` and `kvno`"
            }
            C_PRINCIPAL_UNKNOWN => "check the principal in sasl.jaas.config",
            _ if SYSTEM_ERRORS.contains(&minor) => {
                "a file of Kerberos cannot be used; a server needs a readable keytab, and a writable KRB5RCACHEDIR (/var/tmp)"
            }
            _ => return Self::new(detail),
        };
        Self {
            detail,
            advice: Some(advice),
        }
    }

    /// Adds advice to an error that has none.
    pub(super) fn or_advise(mut self, advice: &'static str) -> Self {
        self.advice.get_or_insert(advice);
        self
    }
}

impl fmt::Display for GssError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A peer chooses the names in its ticket.
        write!(f, "Kerberos: {}", self.detail.replace(char::is_control, "?"))?;
        self.advice.map_or(Ok(()), |advice| write!(f, ": {advice}"))
    }
}
