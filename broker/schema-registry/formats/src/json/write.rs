//! Prints JSON in the layouts of `serde_json`, which cannot print a long number.

use std::fmt::{self, Formatter, Write};

use super::value::Json;

/// Prints one line, or with `{:#}` indented lines.
impl fmt::Display for Json {
    fn fmt(&self, out: &mut Formatter<'_>) -> fmt::Result {
        write_value(self, 0, out)
    }
}

fn write_value(json: &Json, depth: usize, out: &mut Formatter<'_>) -> fmt::Result {
    match json {
        Json::Null => out.write_str("null"),
        Json::Bool(value) => write!(out, "{value}"),
        Json::Number(number) => write!(out, "{number}"),
        Json::String(text) => write_string(text, out),
        Json::Array(items) => {
            out.write_char('[')?;
            write_entries(items.iter().map(|item| (None, item)), depth, out)?;
            out.write_char(']')
        }
        Json::Object(members) => {
            out.write_char('{')?;
            write_entries(
                members.iter().map(|(name, value)| (Some(name), value)),
                depth,
                out,
            )?;
            out.write_char('}')
        }
    }
}

fn write_entries<'a>(
    entries: impl ExactSizeIterator<Item = (Option<&'a String>, &'a Json)>,
    depth: usize,
    out: &mut Formatter<'_>,
) -> fmt::Result {
    if entries.len() == 0 {
        return Ok(());
    }
    for (index, (name, value)) in entries.enumerate() {
        if index > 0 {
            out.write_char(',')?;
        }
        start_line(depth + 1, out)?;
        if let Some(name) = name {
            write_string(name, out)?;
            out.write_str(if out.alternate() { ": " } else { ":" })?;
        }
        write_value(value, depth + 1, out)?;
    }
    start_line(depth, out)
}

fn start_line(depth: usize, out: &mut Formatter<'_>) -> fmt::Result {
    if out.alternate() {
        write!(out, "\n{}", "  ".repeat(depth))?;
    }
    Ok(())
}

fn write_string(text: &str, out: &mut Formatter<'_>) -> fmt::Result {
    out.write_str(&serde_json::to_string(text).map_err(|_| fmt::Error)?)
}
