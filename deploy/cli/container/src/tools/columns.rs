//! The tables of Kafka's tools. Scripts cut them at fixed positions, so the widths matter.

use cli_io::terminal::{escape_control, print_verbatim};

/// A heading and the least width of its column. A column of width 0 is not padded.
pub type Column = (&'static str, usize);

/// Prints the headings and the rows, with `separator` between the cells.
pub fn print_table(columns: &[Column], rows: &[Vec<String>], separator: &str) {
    let mut lines = vec![Vec::new(); 1 + rows.len()];
    for (index, (heading, least)) in columns.iter().enumerate() {
        let mut cells = vec![(*heading).to_owned()];
        cells.extend(
            rows.iter()
                .map(|row| escape_control(row.get(index).map_or("", String::as_str))),
        );
        let longest = cells
            .iter()
            .map(|cell| cell.chars().count())
            .fold(*least, usize::max);
        let width = if *least == 0 { 0 } else { longest };
        for (line, cell) in lines.iter_mut().zip(cells) {
            let padding = " ".repeat(width.saturating_sub(cell.chars().count()));
            line.push(cell + &padding);
        }
    }
    for line in lines {
        print_verbatim(&line.join(separator));
    }
}

/// Formats a value, or a dash for none.
pub fn or_dash(value: Option<impl ToString>) -> String {
    let text = value.map(|value| value.to_string()).unwrap_or_default();
    if text.is_empty() { "-".to_owned() } else { text }
}
