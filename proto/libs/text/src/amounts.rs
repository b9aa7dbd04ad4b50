//! Formats counts, sizes and lists of IDs.

use std::fmt::Display;

use crate::list::join;

/// Joins ids with commas, or returns a dash for an empty list.
pub fn format_ids(list: &[i32]) -> String {
    if list.is_empty() {
        return "-".to_owned();
    }
    join(list, ",")
}

/// Formats a size, such as `12.3 GiB`.
pub fn format_bytes(bytes: u64) -> String {
    const UNITS: [&str; 5] = ["KiB", "MiB", "GiB", "TiB", "PiB"];
    if bytes < 1024 {
        return format!("{bytes} B");
    }
    let mut size = bytes as f64 / 1024.0;
    let mut units = UNITS.iter();
    let mut unit = units.next().unwrap_or(&"");
    while size >= 1024.0
        && let Some(next) = units.next()
    {
        size /= 1024.0;
        unit = next;
    }
    format!("{size:.1} {unit}")
}

/// Formats a count with its noun: `1 partition`, `2 partitions`.
pub fn pluralize<N: Display + PartialEq + From<u8>>(count: N, what: &str) -> String {
    let plural = if count == N::from(1) { "" } else { "s" };
    format!("{count} {what}{plural}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_id_list_is_a_dash() {
        assert_eq!(
            (format_ids(&[]), format_ids(&[3, 1])),
            ("-".to_owned(), "3,1".to_owned())
        );
    }

    #[test]
    fn pluralize_uses_the_singular_only_for_one() {
        let texts = [0_usize, 1, 2].map(|count| pluralize(count, "partition"));
        assert_eq!(texts, ["0 partitions", "1 partition", "2 partitions"]);
    }
}
