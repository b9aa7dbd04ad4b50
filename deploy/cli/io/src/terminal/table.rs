//! Formats aligned text tables and their values.

use std::fmt::Display;

pub use text::amounts::{format_bytes, format_ids, pluralize};
use text::escape::escape_control;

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

/// Formats a value, or a dash if there is none.
pub fn or_dash(value: Option<impl Display>) -> String {
    value.map_or_else(|| "-".to_owned(), |value| value.to_string())
}

/// Formats a value that could not always be queried.
pub fn or_unknown(value: Option<impl Display>) -> String {
    value.map_or_else(|| "unknown".to_owned(), |value| value.to_string())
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
}
