//! Paths in the metadata tree, such as `/topics/orders/config/retention.ms`.

use std::cmp::Ordering;
use std::convert::Infallible;
use std::fmt::{self, Display, Write as _};

/// A path in the metadata tree. The default is the root. Numeric segments sort numerically.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Path(String);

impl Path {
    /// Appends a segment. `/`, `%` and control characters are percent-encoded.
    #[must_use]
    pub fn join(&self, name: impl Display) -> Self {
        let mut text = format!("{}/", self.0);
        for ch in name.to_string().chars() {
            if ch == '/' || ch == '%' || ch.is_control() {
                for byte in ch.encode_utf8(&mut [0; 4]).bytes() {
                    write!(text, "%{byte:02X}").expect("writing to a string cannot fail");
                }
            } else {
                text.push(ch);
            }
        }
        Self(text)
    }

    /// Returns true if this path is `ancestor` or is below it.
    #[must_use]
    pub fn starts_with(&self, ancestor: &Self) -> bool {
        let rest = self.0.strip_prefix(&ancestor.0);
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    }

    /// Returns true if either path is a prefix of the other.
    #[must_use]
    pub fn overlaps(&self, other: &Self) -> bool {
        self.starts_with(other) || other.starts_with(self)
    }

    /// Returns the first segment, or `None` for the root.
    #[must_use]
    pub fn first_segment(&self) -> Option<&str> {
        self.names().next()
    }

    /// Returns the segments, percent-encoded as in the path.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.split('/').skip(1)
    }

    fn segments(&self) -> impl Iterator<Item = (Option<u64>, &str)> {
        self.0.split('/').map(|name| (name.parse().ok(), name))
    }
}

impl Ord for Path {
    fn cmp(&self, other: &Self) -> Ordering {
        self.segments().cmp(other.segments())
    }
}

impl PartialOrd for Path {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Display for Path {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(if self.0.is_empty() { "/" } else { &self.0 })
    }
}

impl std::str::FromStr for Path {
    type Err = Infallible;

    /// Leading and trailing slashes are optional.
    fn from_str(text: &str) -> Result<Self, Infallible> {
        let names = text.split('/').filter(|name| !name.is_empty());
        Ok(Self(names.flat_map(|name| ["/", name]).collect()))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn path(text: &str) -> Path {
        let Ok(path) = text.parse();
        path
    }

    #[test]
    fn prefixes_match_whole_segments_and_numbers_sort_numerically() {
        assert!(path("/topics/orders/id").starts_with(&path("topics/orders/")));
        assert!(!path("/topics/orders2").starts_with(&path("/topics/orders")));
        assert!(path("/a").starts_with(&path("/")));
        assert!(path("/a/2/z") < path("/a/10/b"));
    }

    proptest! {
        #[test]
        fn any_name_is_one_segment_and_round_trips(name in "(?s).+", other in "(?s).+") {
            let (ancestor, display) = (path("/groups"), path("/groups").join(&name).to_string());
            prop_assert_eq!(path(&display), ancestor.join(&name));
            prop_assert!(!display.contains(char::is_control));
            prop_assert_eq!(ancestor.join(&name).overlaps(&ancestor.join(&other)), name == other);
        }
    }
}
