//! Converts a record to Protobuf's JSON form, with the field names of the schema and with its default values.
//!
//! The library's conversion is not used, because it drops unknown fields, turns some numbers into `null`, and fails on an `Any`
//! of an unknown type.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::{DynamicMessage, Kind, MapKey, MessageDescriptor, ReflectMessage as _, Value};

use super::indexes;
use super::link::enum_name;
use super::schema::ProtobufSchema;
use super::well_known::{BYTES_MEMBER, Form, TYPE_MEMBER, UNKNOWN_MEMBER, form, packed_type, to_text};
use crate::framing::Framed;

/// The library limits the depth of a message, but starts again in each `Any`. A deeper one keeps its bytes.
const ANY_DEPTH_MAX: usize = 32;

/// Returns the JSON of the message that a record names, and the name of that message unless it is the first.
pub fn decode(schema: &ProtobufSchema, framed: Framed<'_>) -> Result<(String, Option<String>), String> {
    let mut data = framed.data;
    let candidates = match framed.header_rest {
        Some(mut indexes) => indexes::read(schema, &mut indexes)?,
        None => indexes::read(schema, &mut data)?,
    };
    let decode_as = |kind: &MessageDescriptor| {
        let message = DynamicMessage::decode(kind.clone(), data).map_err(|error| error.to_string())?;
        let mut writer = Writer {
            schema,
            text: String::new(),
            depth: 0,
            has_unknown_fields: false,
        };
        writer.message(&message)?;
        Ok::<_, String>((writer.text, writer.has_unknown_fields))
    };
    let named = |text, kind: &MessageDescriptor| {
        if schema.file.messages().next().as_ref() == Some(kind) {
            return (text, None);
        }
        (text, Some(kind.full_name().to_owned()))
    };
    let [one, other] = &candidates[..] else {
        return decode_as(&candidates[0]).map(|(text, _)| named(text, &candidates[0]));
    };
    match [decode_as(one), decode_as(other)] {
        [Ok((text, _)), Ok((same, _))] if text == same => Ok(named(text, one)),
        [Ok((text, false)), Ok((_, true)) | Err(_)] => Ok(named(text, one)),
        [Ok((_, true)) | Err(_), Ok((text, false))] => Ok(named(text, other)),
        _ => Err(format!(
            "the record is a {} if a Java client wrote it, and otherwise a {}, since the schema has a map or a group before them",
            one.full_name(),
            other.full_name()
        )),
    }
}

struct Writer<'a> {
    schema: &'a ProtobufSchema,
    text: String,
    depth: usize,
    has_unknown_fields: bool,
}

impl Writer<'_> {
    fn string(&mut self, text: &str) {
        self.text.push_str(&serde_json::Value::from(text).to_string());
    }

    /// Starts an item of the array or the object that is open.
    fn separate(&mut self) {
        if !self.text.ends_with(['{', '[']) {
            self.text.push(',');
        }
    }

    fn member(&mut self, name: &str) {
        self.separate();
        self.string(name);
        self.text.push(':');
    }

    fn message(&mut self, message: &DynamicMessage) -> Result<(), String> {
        self.depth += 1;
        let kind = message.descriptor();
        let is_known = message.unknown_fields().next().is_none();
        let result = match (form(&kind), kind.get_field(1)) {
            (Form::Wrapper | Form::Collection, Some(field)) if is_known => {
                self.value(&message.get_field(&field), &field.kind())
            }
            (Form::Value | Form::Collection, _) => self.json_value(message),
            (Form::Any, _) if is_known => self.any(message),
            (Form::Text, _) => match to_text(message) {
                Some(text) => self.value(&Value::String(text), &Kind::String),
                None => self.object(message),
            },
            _ => self.object(message),
        };
        self.depth -= 1;
        result
    }

    fn object(&mut self, message: &DynamicMessage) -> Result<(), String> {
        self.text.push('{');
        self.fields(message)?;
        self.text.push('}');
        Ok(())
    }

    fn fields(&mut self, message: &DynamicMessage) -> Result<(), String> {
        for field in message.descriptor().fields() {
            if message.has_field(&field) || !self.schema.has_presence(&field) {
                self.member(field.name());
                self.value(&message.get_field(&field), &field.kind())?;
            }
        }
        for (extension, value) in message.extensions() {
            self.member(extension.json_name());
            self.value(value, &extension.kind())?;
        }
        let mut unknown = Vec::new();
        message
            .unknown_fields()
            .for_each(|field| field.encode(&mut unknown));
        if !unknown.is_empty() {
            self.has_unknown_fields = true;
            self.member(UNKNOWN_MEMBER);
            self.string(&STANDARD.encode(unknown));
        }
        Ok(())
    }

    /// Writes a `google.protobuf.Value`. Every JSON text stands for a regular one, so an irregular one has no form left.
    fn json_value(&mut self, message: &DynamicMessage) -> Result<(), String> {
        let is_regular = |value: &Value| match value {
            Value::F64(number) => number.is_finite(),
            Value::EnumNumber(number) => *number == 0,
            _ => true,
        };
        match message.fields().next() {
            Some((field, value)) if is_regular(value) && message.unknown_fields().next().is_none() => {
                self.value(value, &field.kind())
            }
            _ => Err(format!(
                "a {} is empty, is not finite or has unknown fields, and JSON cannot show that",
                message.descriptor().full_name()
            )),
        }
    }

    fn any(&mut self, any: &DynamicMessage) -> Result<(), String> {
        let [url, bytes] = [1, 2].map(|number| any.get_field_by_number(number));
        let url = url.as_deref().and_then(Value::as_str).unwrap_or_default();
        let bytes = bytes
            .as_deref()
            .and_then(Value::as_bytes)
            .cloned()
            .unwrap_or_default();
        self.text.push('{');
        if !url.is_empty() || !bytes.is_empty() {
            self.member(TYPE_MEMBER);
            self.string(url);
            let start = self.text.len();
            let kind = if self.depth <= ANY_DEPTH_MAX {
                packed_type(self.schema.file.parent_pool(), url)
            } else {
                None
            };
            let packed = kind.and_then(|kind| DynamicMessage::decode(kind, bytes.clone()).ok());
            if packed.is_none_or(|packed| self.packed(&packed).is_err()) {
                self.text.truncate(start);
                self.member(BYTES_MEMBER);
                self.string(&STANDARD.encode(bytes));
            }
        }
        self.text.push('}');
        Ok(())
    }

    fn packed(&mut self, message: &DynamicMessage) -> Result<(), String> {
        if form(&message.descriptor()) == Form::Object {
            return self.fields(message);
        }
        self.member("value");
        self.message(message)
    }

    fn value(&mut self, value: &Value, kind: &Kind) -> Result<(), String> {
        match value {
            Value::Bool(value) => self.text.push_str(&value.to_string()),
            Value::I32(number) => self.text.push_str(&number.to_string()),
            Value::U32(number) => self.text.push_str(&number.to_string()),
            Value::I64(number) => self.string(&number.to_string()),
            Value::U64(number) => self.string(&number.to_string()),
            Value::F32(number) => self.float(*number)?,
            Value::F64(number) => self.float(*number)?,
            Value::String(text) => self.string(text),
            Value::Bytes(bytes) => self.string(&STANDARD.encode(bytes)),
            Value::EnumNumber(number) => self.enum_value(*number, kind),
            Value::Message(message) => self.message(message)?,
            Value::List(items) => {
                self.text.push('[');
                for item in items {
                    self.separate();
                    self.value(item, kind)?;
                }
                self.text.push(']');
            }
            Value::Map(map) => {
                let value_kind = kind
                    .as_message()
                    .map_or(Kind::String, |entry| entry.map_entry_value_field().kind());
                let mut entries: Vec<(&MapKey, &Value)> = map.iter().collect();
                entries.sort_by_key(|(key, _)| *key);
                self.text.push('{');
                for (key, value) in entries {
                    self.member(&key_text(key));
                    self.value(value, &value_kind)?;
                }
                self.text.push('}');
            }
        }
        Ok(())
    }

    fn enum_value(&mut self, number: i32, kind: &Kind) {
        let values = kind.as_enum();
        match values.and_then(|values| Some((values.full_name(), enum_name(values, number)?))) {
            Some(("google.protobuf.NullValue", _)) if number == 0 => self.text.push_str("null"),
            Some((_, name)) => self.string(&name),
            None => self.text.push_str(&number.to_string()),
        }
    }

    fn float(&mut self, number: impl Copy + Into<f64> + serde::Serialize) -> Result<(), String> {
        match number.into() {
            f64::INFINITY => self.string("Infinity"),
            f64::NEG_INFINITY => self.string("-Infinity"),
            other if other.is_nan() => self.string("NaN"),
            _ => self
                .text
                .push_str(&serde_json::to_string(&number).map_err(|error| error.to_string())?),
        }
        Ok(())
    }
}

fn key_text(key: &MapKey) -> String {
    match key {
        MapKey::Bool(value) => value.to_string(),
        MapKey::I32(number) => number.to_string(),
        MapKey::I64(number) => number.to_string(),
        MapKey::U32(number) => number.to_string(),
        MapKey::U64(number) => number.to_string(),
        MapKey::String(text) => text.clone(),
    }
}
