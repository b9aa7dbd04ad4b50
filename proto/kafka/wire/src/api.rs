//! API keys and their versions. This module does not describe what the APIs do.

use std::fmt;
use std::ops::RangeInclusive;

/// Confluent's own keys start at 10000, Redpanda's at 15000, and AutoMQ's near 500.
const FIRST_PRIVATE_KEY: i16 = 18000;

/// A version of one API's messages.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ApiVersion(pub i16);

/// The ID that matches a response to its request on a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CorrelationId(pub i32);

impl fmt::Display for ApiVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "v{}", self.0)
    }
}

impl fmt::Display for CorrelationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// The version range and the first flexible version of an API.
struct ApiSpec {
    versions: RangeInclusive<ApiVersion>,
    flexible: Option<i16>,
}

macro_rules! api_keys {
    ($($name:ident = $key:literal, $first:literal..=$last:literal, $flexible:expr;)*) => {
        /// An API that a broker listener can serve.
        ///
        /// Kafka's controller-only APIs and APIs with no remaining versions are omitted, because a broker listener
        /// treats them as unknown.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(i16)]
        pub enum ApiKey {
            $(#[doc = concat!(stringify!($name), ", versions ", $first, " to ", $last, ".")] $name = $key,)*
        }

        impl ApiKey {
            /// All APIs, ordered by key.
            pub const ALL: &'static [ApiKey] = &[$(ApiKey::$name,)*];

            /// Returns the API with this key, if there is one.
            pub fn from_code(code: i16) -> Option<ApiKey> {
                match code {
                    $($key => Some(ApiKey::$name),)*
                    _ => None,
                }
            }

            /// Returns the position in [`Self::ALL`].
            pub fn index(self) -> usize {
                enum Position { $($name,)* }
                match self { $(ApiKey::$name => Position::$name as usize,)* }
            }

            /// Returns Kafka's name for the API.
            pub fn name(self) -> &'static str {
                match self { $(ApiKey::$name => stringify!($name),)* }
            }

            fn row(self) -> ApiSpec {
                match self {
                    $(ApiKey::$name => ApiSpec {
                        versions: ApiVersion($first)..=ApiVersion($last),
                        flexible: $flexible,
                    },)*
                }
            }
        }
    };
}

include!(concat!(env!("OUT_DIR"), "/api_keys.rs"));

impl ApiKey {
    /// Returns the key on the wire.
    pub fn code(self) -> i16 {
        self as i16
    }

    /// Returns true for Millrace's own APIs.
    pub fn is_private(self) -> bool {
        self.code() >= FIRST_PRIVATE_KEY
    }

    /// Returns the versions that have a schema, as in Kafka 4.4. A broker advertises Produce from version 0.
    pub fn versions(self) -> RangeInclusive<ApiVersion> {
        self.row().versions
    }

    /// Returns the versions without any unstable one, which a broker serves only with `unstable.api.versions.enable`.
    pub fn stable_versions(self) -> RangeInclusive<ApiVersion> {
        let (first, last) = self.versions().into_inner();
        match self {
            ApiKey::InitProducerId => first..=ApiVersion(last.0.saturating_sub(1)),
            _ => first..=last,
        }
    }

    /// Returns true if this version uses compact lengths and tagged fields.
    pub fn is_flexible(self, version: ApiVersion) -> bool {
        self.row().flexible.is_some_and(|first| version.0 >= first)
    }

    /// Returns 1 or 2. It is defined for any version, because the header of an unsupported request must be read too
    ///
    pub fn request_header_version(self, version: ApiVersion) -> i16 {
        if self.is_flexible(version) { 2 } else { 1 }
    }

    /// Returns 0 or 1. It is always 0 for ApiVersions, because the client does not yet know the broker's versions
    ///
    pub fn response_header_version(self, version: ApiVersion) -> i16 {
        if self.is_flexible(version) && self != ApiKey::ApiVersions {
            1
        } else {
            0
        }
    }
}

impl fmt::Display for ApiKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
