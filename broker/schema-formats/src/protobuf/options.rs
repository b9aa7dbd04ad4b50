//! Prints the options of a Protobuf declaration. The library's text format is not used, because it prints maps in a random order.

use prost_reflect::{DynamicMessage, Kind, Value};

/// Returns `name = value` for each option.
pub fn assignments(options: &DynamicMessage) -> Vec<String> {
    let entries = entries(options, |extension| format!("({extension})"));
    entries
        .into_iter()
        .map(|(name, value)| format!("{name} = {value}"))
        .collect()
}

/// Returns a string literal.
pub fn quoted(bytes: &[u8]) -> String {
    let mut literal = String::from('"');
    for chunk in bytes.utf8_chunks() {
        for ch in chunk.valid().chars() {
            match ch {
                '"' | '\\' => literal.extend(['\\', ch]),
                _ if ch.is_ascii_control() => literal.push_str(&format!("\\{:03o}", ch as u8)),
                _ => literal.push(ch),
            }
        }
        literal.extend(chunk.invalid().iter().map(|byte| format!("\\{byte:03o}")));
    }
    literal + "\""
}

/// Returns the name and the value of each field that is set, and of each item of a repeated one.
fn entries(message: &DynamicMessage, extension_name: fn(&str) -> String) -> Vec<(String, String)> {
    let fields = message
        .fields()
        .map(|(field, value)| (field.name().to_owned(), field.kind(), value));
    let extensions = message
        .extensions()
        .map(|(field, value)| (extension_name(field.full_name()), field.kind(), value));
    let mut entries = Vec::new();
    for (name, kind, value) in fields.chain(extensions) {
        entries.extend(
            literals(value, &kind)
                .into_iter()
                .map(|literal| (name.clone(), literal)),
        );
    }
    entries
}

fn literals(value: &Value, kind: &Kind) -> Vec<String> {
    let literal = match value {
        Value::List(items) => return items.iter().flat_map(|item| literals(item, kind)).collect(),
        Value::Map(map) => {
            let value_kind = kind
                .as_message()
                .map_or(Kind::String, |entry| entry.map_entry_value_field().kind());
            let entry = |(key, value): (&prost_reflect::MapKey, &Value)| {
                let key = literals(&key.clone().into(), kind).concat();
                format!(
                    "{{ key: {key} value: {} }}",
                    literals(value, &value_kind).concat()
                )
            };
            let mut sorted: Vec<String> = map.iter().map(entry).collect();
            sorted.sort();
            return sorted;
        }
        Value::Message(message) => {
            let entries = entries(message, |extension| format!("[{extension}]"));
            let body: String = entries
                .iter()
                .map(|(name, value)| format!("{name}: {value} "))
                .collect();
            format!("{{ {body}}}")
        }
        Value::EnumNumber(number) => {
            let known = kind.as_enum().and_then(|values| values.get_value(*number));
            known.map_or_else(|| number.to_string(), |value| value.name().to_owned())
        }
        Value::String(text) => quoted(text.as_bytes()),
        Value::Bytes(bytes) => quoted(bytes),
        Value::Bool(value) => value.to_string(),
        Value::I32(number) => number.to_string(),
        Value::I64(number) => number.to_string(),
        Value::U32(number) => number.to_string(),
        Value::U64(number) => number.to_string(),
        Value::F32(number) => format!("{number:?}").to_lowercase(),
        Value::F64(number) => format!("{number:?}").to_lowercase(),
    };
    vec![literal]
}
