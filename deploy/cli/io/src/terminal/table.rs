//! Formats aligned text tables and their values.

use std::fmt::Display;

use super::escape::escape_control;
use super::list::join;

/// Formats a heading and rows, with two spaces between columns and no trailing spaces.
pub fn table(heading: &[&str], rows: &[Vec<String>]) -> Vec<String> {
    let heading: Vec<String> = heading.iter().map(|cell| (*cell).to_owned()).collect();
    // Escaping changes the width of a cell.
    let escape = |row: &Vec<String>| row.iter().map(|cell| escape_control(cell)).collect();
    let all: Vec<Vec<String>> = std::iter::once(&heading).chain(rows).map(escape).collect();
    let width = |column: usize| {
        all.iter()
            .map(|row| row[column].chars().count())
            .max()
            .unwrap_or(0)
    };
    let widths: Vec<usize> = (0..heading.len()).map(width).collect();
    let line = |row: &Vec<String>| {
        let cells = row
            .iter()
            .zip(&widths)
            .map(|(cell, width)| format!("{cell:<width$}"));
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
    };
    all.iter().map(line).collect()
}

/// Joins ids with commas, or returns a dash for an empty list.
pub fn format_ids(list: &[i32]) -> String {
    if list.is_empty() {
        return "-".to_owned();
    }
    join(list, ",")
}

/// Formats a value, or a dash if there is none.
pub fn or_dash(value: Option<impl Display>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// Formats a value that could not always be queried.
pub fn or_unknown(value: Option<impl Display>) -> String {
    value.map_or_else(|| "unknown".to_owned(), |value| value.to_string())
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
    fn columns_align_without_trailing_spaces() {
        let rows = [
            vec!["1".to_owned(), "long cell".to_owned()],
            vec!["12345".to_owned(), String::new()],
        ];
        assert_eq!(
            table(&["id", "what"], &rows),
            ["id     what", "1      long cell", "12345"]
        );
    }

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
