//! Reads JSON with `serde_json`, which would round or reject a long number. So those are taken out of the text first.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{DeserializeSeed, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};

use super::number::Number;
use super::value::{Json, Members};
use crate::comments::{Region, regions};
use crate::decimal::DIGITS_MAX;

impl Json {
    /// Parses a text with at most 127 levels.
    ///
    /// # Errors
    /// The reason, with its line and column.
    pub fn parse(text: &str) -> Result<Json, String> {
        parse(text).map_err(|reason| format!("invalid JSON: {reason}"))
    }
}

fn parse(text: &str) -> Result<Json, String> {
    let mut reader = Reader::default();
    let blanked = reader.take_long_numbers(text)?;
    let mut input = serde_json::Deserializer::from_str(&blanked);
    let json = reader.deserialize(&mut input);
    json.and_then(|json| input.end().map(|()| json)).map_err(|error| {
        error
            .to_string()
            .replace("recursion limit exceeded", "more than 127 levels are nested")
    })
}

/// A number beyond 64 bits arrives rounded. Only [`Json::parse`] keeps it.
impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Json, D::Error> {
        Reader::default().deserialize(input)
    }
}

#[derive(Default)]
struct Reader {
    /// By their index among all numbers of the text.
    long_numbers: BTreeMap<usize, Number>,
    numbers_read: usize,
}

impl Reader {
    /// Returns the text with a zero for each long number. Blanks fill the rest, so that errors keep their columns.
    fn take_long_numbers(&mut self, text: &str) -> Result<String, String> {
        let is_separator = |ch: char| ch.is_ascii_whitespace() || ",:[]{}".contains(ch);
        let mut blanked = String::with_capacity(text.len());
        let mut index = 0;
        for (region, part) in regions(text) {
            if region != Region::Code {
                blanked.push_str(part);
                continue;
            }
            for piece in part.split_inclusive(is_separator) {
                let token = piece.trim_end_matches(is_separator);
                if !is_number(token) {
                    blanked.push_str(piece);
                    continue;
                }
                let number = Number::from_token(token).ok_or_else(|| {
                    format!("the number {token:.20}… has more than {DIGITS_MAX} digits, or an exponent beyond 32 bits")
                })?;
                if number.short().is_some() {
                    blanked.push_str(piece);
                } else {
                    blanked.push_str(&format!("{:<1$}{2}", 0, token.len(), &piece[token.len()..]));
                    self.long_numbers.insert(index, number);
                }
                index += 1;
            }
        }
        Ok(blanked)
    }

    fn number(&mut self, short: Number) -> Json {
        let long = self.long_numbers.remove(&self.numbers_read);
        self.numbers_read += 1;
        Json::Number(long.unwrap_or(short))
    }
}

fn is_number(token: &str) -> bool {
    token.starts_with(|ch: char| ch == '-' || ch.is_ascii_digit())
        && serde_json::from_str::<IgnoredAny>(token).is_ok()
}

impl<'de> DeserializeSeed<'de> for &mut Reader {
    type Value = Json;

    fn deserialize<D: Deserializer<'de>>(self, input: D) -> Result<Json, D::Error> {
        input.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut Reader {
    type Value = Json;

    fn expecting(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("a JSON value")
    }

    fn visit_unit<E>(self) -> Result<Json, E> {
        Ok(Json::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Json, E> {
        Ok(Json::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Json, E> {
        Ok(self.number(value.into()))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Json, E> {
        Ok(self.number(value.into()))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Json, E> {
        Ok(Number::from_f64(value).map_or(Json::Null, |number| self.number(number)))
    }

    fn visit_str<E>(self, text: &str) -> Result<Json, E> {
        Ok(text.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut input: A) -> Result<Json, A::Error> {
        let mut items = Vec::new();
        while let Some(item) = input.next_element_seed(&mut *self)? {
            items.push(item);
        }
        Ok(Json::Array(items))
    }

    /// The last value of a repeated name wins, as in Java and Python.
    fn visit_map<A: MapAccess<'de>>(self, mut input: A) -> Result<Json, A::Error> {
        let mut members = Members::new();
        let mut positions = BTreeMap::new();
        while let Some(name) = input.next_key::<String>()? {
            let value = input.next_value_seed(&mut *self)?;
            let position = *positions.entry(name.clone()).or_insert(members.len());
            match members.get_mut(position) {
                Some((_, earlier)) => *earlier = value,
                None => members.push((name, value)),
            }
        }
        Ok(Json::Object(members))
    }
}
