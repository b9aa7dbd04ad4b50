//! Hints for common mistakes in values, such as habits from shells, spreadsheets and other file formats.

use crate::value::ValueType;

/// Returns true if an environment variable counts as set. Service managers pass unset values as empty strings, so those
/// are ignored. The exception is host name verification, which only an empty value disables.
pub fn is_env_var_set(variable: &str, value: &str) -> bool {
    !value.trim().is_empty() || variable.ends_with("_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM")
}

/// Returns a hint if the value includes quotes, a placeholder or a trailing comment, which a shell would have removed.
pub(crate) fn quote_or_comment_hint(text: &str) -> Option<&'static str> {
    const QUOTES: [char; 7] = ['"', '\'', '“', '”', '„', '‘', '’'];
    let text = text.trim();
    if text.starts_with(QUOTES) && text.ends_with(QUOTES) {
        return Some("quotes count as part of the value");
    }
    if text.contains("${") && text.contains(':') && text.contains('}') {
        return Some(
            "the placeholder counts as part of the value, because config.providers does not name its provider",
        );
    }
    let has_comment = text.contains(" #") || text.contains("\t#");
    has_comment.then_some("put a comment on a line of its own, otherwise it counts as part of the value")
}

/// Returns a hint if the value looks like a number but does not parse as the key's type.
pub(crate) fn number_format_hint(text: &str, value_type: ValueType) -> Option<&'static str> {
    if !text.contains(char::is_numeric) || value_type.parse(text).is_some() || is_integer(text) {
        return None;
    }
    match value_type {
        ValueType::Double => Some("use a decimal point, as in 0.5"),
        _ => value_type
            .bounds()
            .map(|_| "use the digits 0 to 9 only, without separators, decimal point, exponent or unit"),
    }
}

/// Returns true for an integer of any magnitude.
pub(crate) fn is_integer(text: &str) -> bool {
    let text = text.trim_ascii();
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
}

/// Appends the hint, if there is one, to the description of the allowed values.
pub(crate) fn append_hint(allowed: &str, hint: Option<&str>) -> String {
    hint.map_or_else(|| allowed.to_owned(), |hint| format!("{allowed}; {hint}"))
}
