//! Formats lists, and shortens those that can grow with the cluster.

use std::fmt::Display;

/// Joins the items with a separator.
pub fn join(items: impl IntoIterator<Item = impl Display>, separator: &str) -> String {
    let texts: Vec<String> = items.into_iter().map(|item| item.to_string()).collect();
    texts.join(separator)
}

/// Names the first `limit` items and counts the others: `a, b and 3 more`.
pub fn join_first(items: impl IntoIterator<Item = impl Display>, limit: usize) -> String {
    let mut items = items.into_iter();
    let first = join(items.by_ref().take(limit), ", ");
    match items.count() {
        0 => first,
        rest => format!("{first} and {rest} more"),
    }
}

/// Returns the first `limit` lines. If there are others, a last line counts them: `and 3 more`, then `suffix`.
pub fn first_lines(lines: impl IntoIterator<Item = String>, limit: usize, suffix: &str) -> Vec<String> {
    let mut lines = lines.into_iter();
    let mut first: Vec<String> = lines.by_ref().take(limit).collect();
    let rest = lines.count();
    if rest > 0 {
        first.push(format!("and {rest} more{suffix}"));
    }
    first
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_items_beyond_the_limit_are_counted() {
        assert_eq!(join_first(1..1, 2), "");
        assert_eq!(join_first(1..=2, 2), "1, 2");
        assert_eq!(join_first(1..=5, 2), "1, 2 and 3 more");
    }

    #[test]
    fn only_lines_beyond_the_limit_are_counted() {
        let lines = ["a", "b"].map(str::to_owned);
        assert_eq!(first_lines(lines.clone(), 2, " lines"), ["a", "b"]);
        assert_eq!(first_lines(lines, 1, " lines"), ["a", "and 1 more lines"]);
    }
}
