//! Gives the JSON Schema validator, which computes with doubles, numbers on which it reaches the exact verdict.
//!
//! A schema can ask only how numbers are ordered, whether one is an integer, and whether it is a multiple of a divisor. So each
//! number is replaced by a stand-in that has the same answers and fits a double:
//!
//! ```text
//! stand-in = (slot × period + factors) / 2
//! ```
//!
//! The slots are in the order of the numbers. Each divisor has an odd prime, and its own stand-in is half that prime. `factors`
//! is the product of the primes of the number's divisors, times 2 for an integer, and `period` is the product of them all.
//! Stand-ins are never written to a topic.

use std::collections::BTreeMap;

use schema_formats::decimal::{DIGITS_MAX, Decimal};
use serde_json::Value;

use crate::raw_json;

const PRIMES: [u64; 8] = [3, 5, 7, 11, 13, 17, 19, 23];
/// The doubled stand-ins lie between this and twice this. There, a double has room for the fraction of each quotient, and no
/// count in a message looks like a stand-in.
const BASE: u64 = 1 << 50;
const MULTIPLE_OF: &str = "multipleOf";
/// The keywords whose numbers are not compared with those of a record.
const COUNTS: [&str; 8] = [
    "minLength",
    "maxLength",
    "minItems",
    "maxItems",
    "minProperties",
    "maxProperties",
    "minContains",
    "maxContains",
];

/// The text of a record's numbers, by their doubled stand-ins.
pub type Originals<'a> = BTreeMap<u64, &'a str>;

/// The numbers of one schema and of those that it references.
pub struct StandIns {
    /// In ascending order, each with its text.
    constants: Vec<(Decimal, String)>,
    /// In the order of [`PRIMES`], each with its text.
    divisors: Vec<(Decimal, String)>,
}

impl StandIns {
    /// Collects the numbers of the schemas, and warns about divisors that cannot be checked.
    pub fn new<'a>(schemas: impl Iterator<Item = &'a str>, warn: &mut dyn FnMut(&str)) -> Self {
        let mut constants = BTreeMap::new();
        let mut divisors: Vec<(Decimal, String)> = Vec::new();
        for schema in schemas {
            for (name, place) in raw_json::numbers(schema) {
                let text = &schema[place];
                let number = Decimal::parse(text);
                if name != Some(MULTIPLE_OF) {
                    constants.extend(number.map(|number| (number, text.to_owned())));
                    continue;
                }
                match number.filter(is_divisor) {
                    Some(divisor) if divisors.iter().any(|(known, _)| *known == divisor) => {}
                    Some(divisor) if divisors.len() < PRIMES.len() => {
                        divisors.push((divisor, text.to_owned()))
                    }
                    _ => warn(&format!(
                        "the records are not checked against multipleOf {text}; a schema may have {} positive divisors of \
                         up to 19 digits",
                        PRIMES.len()
                    )),
                }
            }
        }
        Self {
            constants: constants.into_iter().collect(),
            divisors,
        }
    }

    /// Parses one of the schemas. A `multipleOf` that cannot be checked becomes null.
    ///
    /// # Errors
    /// It is not JSON, or an exponent is too large.
    pub fn read_schema(&self, text: &str) -> Result<Value, String> {
        replace_numbers(text, |name, text| {
            if name.is_some_and(|name| COUNTS.contains(&name)) {
                return Ok(text.to_owned());
            }
            let number = parse(text)?;
            if name == Some(MULTIPLE_OF) {
                let mut primes = self.divisors.iter().zip(PRIMES);
                let found = primes.find(|((divisor, _), _)| number == *divisor);
                return Ok(found.map_or_else(|| "null".to_owned(), |(_, prime)| halve(prime)));
            }
            let index = self.constants.partition_point(|(constant, _)| *constant < number);
            Ok(halve(self.doubled_constant(index)))
        })
    }

    /// Parses a key or a value.
    ///
    /// # Errors
    /// An exponent is too large, or the record has too many different numbers.
    pub fn read_record<'a>(&self, text: &'a str) -> Result<(Value, Originals<'a>), String> {
        let mut numbers = BTreeMap::new();
        for (_, place) in raw_json::numbers(text) {
            numbers.insert(parse(&text[place.clone()])?, &text[place]);
        }
        // Each constant has the last slot of a span, and the record's numbers below it take the others from the start.
        let mut stand_ins = BTreeMap::new();
        let mut originals = Originals::new();
        let mut next_slot = 0;
        for (number, text) in numbers {
            let doubled = match self
                .constants
                .binary_search_by(|(constant, _)| constant.cmp(&number))
            {
                Ok(index) => self.doubled_constant(index),
                Err(index) => {
                    let slot = next_slot.max(index as u64 * self.span());
                    next_slot = slot + 1;
                    if (index as u64 + 1) * self.span() <= next_slot {
                        return Err("it has too many different numbers to check them exactly".to_owned());
                    }
                    self.doubled(slot, &number)
                }
            };
            stand_ins.insert(number, doubled);
            originals.insert(doubled, text);
        }
        let value = replace_numbers(text, |_, text| Ok(halve(stand_ins[&parse(text)?])))?;
        Ok((value, originals))
    }

    /// Puts the numbers back into a message of the validator.
    pub fn restore(&self, message: &str, originals: &Originals<'_>) -> String {
        let constants = self.constants.iter().enumerate();
        let mut texts: Originals<'_> = constants
            .map(|(index, (_, text))| (self.doubled_constant(index), text.as_str()))
            .collect();
        texts.extend(originals);
        let divisors: Originals<'_> = PRIMES
            .into_iter()
            .zip(self.divisors.iter().map(|(_, text)| text.as_str()))
            .collect();
        let mut words = Vec::new();
        let mut previous = "";
        for word in message.split(' ') {
            let number = word.trim_matches(['<', '>', '=', ',', ';']);
            let known = if previous == MULTIPLE_OF {
                &divisors
            } else {
                &texts
            };
            let doubled = number.parse().map(|stand_in: f64| (2.0 * stand_in) as u64);
            words.push(match doubled.ok().and_then(|doubled| known.get(&doubled)) {
                Some(text) => word.replace(number, text),
                None => word.to_owned(),
            });
            previous = word;
        }
        words.join(" ")
    }

    fn period(&self) -> u64 {
        2 * PRIMES[..self.divisors.len()].iter().product::<u64>()
    }

    /// Returns the number of slots from one constant to the next.
    fn span(&self) -> u64 {
        (BASE / self.period() / (self.constants.len() as u64 + 1)).max(1)
    }

    fn doubled_constant(&self, index: usize) -> u64 {
        self.doubled((index as u64 + 1) * self.span() - 1, &self.constants[index].0)
    }

    fn doubled(&self, slot: u64, number: &Decimal) -> u64 {
        let mut factors = if number.is_integer() { 2 } else { 1 };
        for ((divisor, _), prime) in self.divisors.iter().zip(PRIMES) {
            if number.is_multiple_of(divisor) {
                factors *= prime;
            }
        }
        (BASE / self.period() + slot) * self.period() + factors
    }
}

fn parse(text: &str) -> Result<Decimal, String> {
    Decimal::parse(text).ok_or_else(|| {
        format!("a number has more than {DIGITS_MAX} digits, or an exponent of more than 32 bits")
    })
}

/// A longer divisor would make the check of each number slow.
fn is_divisor(number: &Decimal) -> bool {
    !number.is_negative && (1..=19).contains(&number.significant_digits())
}

fn halve(doubled: u64) -> String {
    format!("{}.{}", doubled / 2, 5 * (doubled % 2))
}

/// Parses JSON with other numbers. `replace` gets a number's keyword, and its text.
fn replace_numbers(
    text: &str,
    replace: impl Fn(Option<&str>, &str) -> Result<String, String>,
) -> Result<Value, String> {
    let mut replaced = String::with_capacity(text.len());
    let mut copied = 0;
    for (name, place) in raw_json::numbers(text) {
        replaced += &text[copied..place.start];
        copied = place.end;
        replaced += &replace(name, &text[place])?;
    }
    replaced += &text[copied..];
    serde_json::from_str(&replaced).map_err(|error| error.to_string())
}
