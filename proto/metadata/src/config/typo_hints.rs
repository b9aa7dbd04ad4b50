//! What people write and do not mean: habits from shells, spreadsheets and other formats.

use super::value::ValueType;

/// Whether a variable gives a value. Service managers hand on what is not filled in as an empty text; only the check of host
/// names is switched off by one, and by nothing else.
pub fn is_env_var_set(variable: &str, value: &str) -> bool {
    !value.trim().is_empty() || variable.ends_with("_SSL_ENDPOINT_IDENTIFICATION_ALGORITHM")
}

/// What counts as a part of the value here, and would not in a shell.
pub(super) fn quote_or_comment_hint(text: &str) -> Option<&'static str> {
    const QUOTES: [char; 7] = ['"', '\'', '“', '”', '„', '‘', '’'];
    let text = text.trim();
    if text.starts_with(QUOTES) && text.ends_with(QUOTES) {
        return Some("quotes count as part of the value");
    }
    let has_comment = text.contains(" #") || text.contains("\t#");
    has_comment.then_some("put a comment on a line of its own, otherwise it counts as part of the value")
}

/// How it is written, where a text is meant as a number and is none of its type.
pub(super) fn number_format_hint(text: &str, value_type: ValueType) -> Option<&'static str> {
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

/// However large.
pub(super) fn is_integer(text: &str) -> bool {
    let text = text.trim_ascii();
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
}

/// What is allowed, and the slip behind it where there is one.
pub(super) fn append_hint(allowed: &str, hint: Option<&str>) -> String {
    hint.map_or_else(|| allowed.to_owned(), |hint| format!("{allowed}; {hint}"))
}
