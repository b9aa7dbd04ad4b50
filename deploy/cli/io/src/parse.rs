//! Parses lists on the command line.

use std::fmt::Display;
use std::str::FromStr;

/// A non-empty list, with any number of commas and spaces between and around its items.
#[derive(Debug, Clone)]
pub struct CommaList<T>(pub Vec<T>);

impl<T: FromStr<Err: Display>> FromStr for CommaList<T> {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        // Docker passes on the quotes in an environment file.
        let words = text.split(|ch: char| matches!(ch, ',' | '"' | '\'') || ch.is_whitespace());
        let read: Result<Vec<T>, _> = words.filter(|word| !word.is_empty()).map(str::parse).collect();
        match read.map_err(|error| error.to_string())? {
            empty if empty.is_empty() => Err("the list is empty".to_owned()),
            items => Ok(Self(items)),
        }
    }
}

/// Flattens the lists of a repeated option.
pub fn flatten_lists<T: Clone>(lists: &[CommaList<T>]) -> Vec<T> {
    lists.iter().flat_map(|list| list.0.clone()).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn comma_list_parses_to_its_entries(entries in proptest::collection::vec((any::<i32>(), "[, \r\n]{1,3}"), 0..5), before in "[, ]?") {
            let text = entries.iter().fold(before, |text, (entry, after)| format!("{text}{entry}{after}"));
            let expected: Vec<i32> = entries.iter().map(|entry| entry.0).collect();
            prop_assert_eq!(text.parse::<CommaList<i32>>().ok().map(|list| list.0), Some(expected).filter(|expected| !expected.is_empty()));
        }
    }
}
