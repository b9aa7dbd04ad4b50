//! Random valid messages as bytes, generated from the schema files without using the crate under test.

use crate::rng::Rng;
use crate::schema::{Field, Item, Message, Versions};

/// The bytes of a body in the given version.
pub fn body(message: &Message, version: i16, rng: &mut Rng) -> Vec<u8> {
    let mut sampler = Sampler::new(message, version, rng);
    sampler.fields(&message.fields, Choice::Random);
    sampler.out
}

/// The bytes of a body in which one field has this encoded value. `path` has the fields that lead to it, and ends with it.
pub fn body_with_value(message: &Message, version: i16, path: &[&Field], value: &[u8]) -> Vec<u8> {
    let rng = &mut Rng::new(0);
    let mut sampler = Sampler::new(message, version, rng);
    sampler.fields_with_value(&message.fields, path, value);
    sampler.out
}

/// The bytes of an array that announces `announced` elements, and has `count` with default values.
pub fn array(message: &Message, version: i16, field: &Field, announced: usize, count: usize) -> Vec<u8> {
    let rng = &mut Rng::new(0);
    let mut sampler = Sampler::new(message, version, rng);
    sampler.length(Some(announced));
    for _ in 0..count {
        sampler.item(field, Choice::Default);
    }
    sampler.out
}

/// The bytes of the length of an array, of bytes or of a compact string.
pub fn length(message: &Message, version: i16, length: usize) -> Vec<u8> {
    let rng = &mut Rng::new(0);
    let mut sampler = Sampler::new(message, version, rng);
    sampler.length(Some(length));
    sampler.out
}

/// The kind of values to generate for fields.
#[derive(Clone, Copy, PartialEq)]
enum Choice {
    Random,
    Default,
}

struct Sampler<'a> {
    message: &'a Message,
    version: i16,
    flex: bool,
    rng: &'a mut Rng,
    out: Vec<u8>,
}

impl<'a> Sampler<'a> {
    fn new(message: &'a Message, version: i16, rng: &'a mut Rng) -> Self {
        Self {
            message,
            version,
            flex: message.flexible.is_some_and(|first| version >= first),
            rng,
            out: Vec::new(),
        }
    }

    fn fields_with_value(&mut self, fields: &[Field], path: &[&Field], value: &[u8]) {
        let chosen = path[0];
        let before = std::mem::take(&mut self.out);
        self.value(chosen, Choice::Default);
        let default = std::mem::take(&mut self.out);
        self.value_on_path(path, value);
        let encoded = std::mem::replace(&mut self.out, before);
        for field in fields.iter().filter(|field| field.tag.is_none()) {
            if field.name == chosen.name {
                self.out.extend(&encoded);
            } else if self.in_version(field.versions) {
                self.value(field, Choice::Default);
            }
        }
        if let Some(tag) = chosen.tag
            && encoded != default
        {
            self.tagged_fields(vec![(tag, encoded)]);
        } else if self.flex {
            self.tagged_fields(Vec::new());
        }
    }

    fn value_on_path(&mut self, path: &[&Field], value: &[u8]) {
        let (field, rest) = (path[0], &path[1..]);
        let (Item::Struct(name), [_, ..]) = (&field.item, rest) else {
            return self.out.extend(value);
        };
        if field.array {
            self.length(Some(1));
        } else if field.nullable.is_some_and(|range| self.in_version(range)) {
            self.out.push(1);
        }
        let message = self.message;
        self.fields_with_value(&message.structs[name], rest, value);
    }

    fn in_version(&self, range: Versions) -> bool {
        (range.first..=range.last).contains(&self.version)
    }

    fn fields(&mut self, fields: &[Field], choice: Choice) {
        for field in fields {
            if field.tag.is_none() && self.in_version(field.versions) {
                self.value(field, choice);
            }
        }
        if !self.flex {
            return;
        }
        let mut tagged: Vec<&Field> = match choice {
            Choice::Random => fields
                .iter()
                .filter(|f| f.tag.is_some() && self.in_version(f.versions))
                .collect(),
            Choice::Default => Vec::new(),
        };
        tagged.sort_by_key(|field| field.tag);
        let mut values = Vec::new();
        for field in tagged {
            let before = std::mem::take(&mut self.out);
            self.value(field, Choice::Random);
            let value = std::mem::take(&mut self.out);
            self.value(field, Choice::Default);
            // A tagged field with its default is left out of the canonical form.
            if std::mem::replace(&mut self.out, before) != value {
                values.push((field.tag.expect("a tagged field"), value));
            }
        }
        self.tagged_fields(values);
    }

    fn tagged_fields(&mut self, values: Vec<(u32, Vec<u8>)>) {
        self.varint(values.len() as u64);
        for (tag, value) in values {
            self.varint(u64::from(tag));
            self.varint(value.len() as u64);
            self.out.extend(value);
        }
    }

    fn value(&mut self, field: &Field, choice: Choice) {
        let may_be_null = field.nullable.is_some_and(|range| self.in_version(range));
        let null = may_be_null
            && match choice {
                Choice::Random => self.rng.one_in(4),
                Choice::Default => field.default.as_deref() == Some("null"),
            };
        if field.array {
            let count = match choice {
                _ if null => None,
                Choice::Random => Some(self.rng.below(4)),
                Choice::Default => Some(0),
            };
            self.length(count);
            for _ in 0..count.unwrap_or(0) {
                self.item(field, choice);
            }
            return;
        }
        match &field.item {
            Item::Struct(_) if null => self.out.push(if field.tag.is_some() { 0 } else { 0xff }),
            Item::String if null && !self.flex => self.out.extend([0xff, 0xff]),
            Item::String | Item::Bytes | Item::Records if null => self.length(None),
            Item::Struct(_) if may_be_null => {
                self.out.push(1);
                self.item(field, choice);
            }
            _ => self.item(field, choice),
        }
    }

    fn item(&mut self, field: &Field, choice: Choice) {
        let random = choice == Choice::Random;
        let default = field.default.as_deref();
        let number = match default {
            _ if random => self.rng.integer() as i64,
            Some(text) if text != "null" && !field.array => text.parse().unwrap_or(0),
            _ => 0,
        };
        match &field.item {
            Item::Bool if random => self.out.push(u8::from(self.rng.one_in(2))),
            Item::Bool => self.out.push(u8::from(default == Some("true"))),
            Item::Int8 => self.out.push(number as u8),
            Item::Int16 | Item::Uint16 | Item::Error => self.out.extend((number as i16).to_be_bytes()),
            Item::Int32 => self.out.extend((number as i32).to_be_bytes()),
            Item::Int64 => self.out.extend(number.to_be_bytes()),
            Item::Float64 => self.out.extend((number as f64 / 3.0).to_be_bytes()),
            Item::Uuid if random => self.out.extend(self.rng.bytes(16)),
            Item::Uuid => self.out.extend([0; 16]),
            Item::String => {
                let text = if random { self.rng.text() } else { String::new() };
                if self.flex {
                    self.length(Some(text.len()))
                } else {
                    self.out.extend((text.len() as i16).to_be_bytes())
                }
                self.out.extend(text.as_bytes());
            }
            Item::Bytes | Item::Records => {
                let size = if random {
                    self.rng.below(3) * self.rng.below(700)
                } else {
                    0
                };
                self.length(Some(size));
                let bytes = self.rng.bytes(size);
                self.out.extend(bytes);
            }
            Item::Struct(name) => {
                let message = self.message;
                self.fields(&message.structs[name], choice);
            }
        }
    }

    fn length(&mut self, length: Option<usize>) {
        if self.flex {
            self.varint(length.map_or(0, |length| length as u64 + 1))
        } else {
            self.out
                .extend(length.map_or(-1, |length| length as i32).to_be_bytes())
        }
    }

    fn varint(&mut self, mut value: u64) {
        while value > 0x7f {
            self.out.push(value as u8 | 0x80);
            value >>= 7;
        }
        self.out.push(value as u8);
    }
}
