//! Checks a record against the constraints of a JSON Schema.

use std::error::Error;
use std::fmt;

use cli_client::schemas::ResolvedSchema;
use schema_formats::ParsedSchema;
use serde_json::{Value, json};

use super::stand_ins::StandIns;

/// The base against which a JSON Schema's references are resolved. Nothing is fetched from it.
const ROOT_URL: &str = "http://registry.invalid/schema";

/// The validator recurses once for each subschema, without a limit of its own. A level takes up to 15 KB in an unoptimised
/// build, and the main thread has 8 MiB.
const RECURSION_MAX: usize = 500;
/// The longest chain of subschemas for one value. It leaves ten levels to a record.
const CHAIN_MAX: usize = RECURSION_MAX / 10;

/// A compiled JSON Schema.
pub struct Constraints {
    schemas: boon::Schemas,
    root: boon::SchemaIndex,
    stand_ins: StandIns,
    /// The levels that a record may have, including its innermost value.
    levels_max: usize,
}

impl Constraints {
    /// Compiles a schema, and warns about the parts that it leaves out.
    ///
    /// # Errors
    /// The reason why no record can be checked.
    pub fn compile(
        resolved: &ResolvedSchema,
        parsed: &ParsedSchema,
        warn: &mut dyn FnMut(&str),
    ) -> Result<Self, String> {
        let texts = resolved.imports.iter().map(|(_, text)| text.as_str());
        let stand_ins = StandIns::new(texts.chain([resolved.schema.text.as_str()]), warn);
        let mut read = |text: &str| {
            let mut document = stand_ins.read_schema(text)?;
            remove_unsupported(&mut document, warn);
            Ok::<_, String>(document)
        };
        let mut imports = Vec::new();
        for (name, text) in &resolved.imports {
            imports.push((name.clone(), read(text)?));
        }
        let (schemas, root) =
            compile(read(&resolved.schema.text)?, imports).map_err(|error| one_line(&error))?;
        let chain = parsed.longest_chain().unwrap_or(schemas.size());
        if chain > CHAIN_MAX {
            return Err(format!(
                "it may nest {chain} subschemas for one value, and the limit is {CHAIN_MAX}"
            ));
        }
        Ok(Self {
            schemas,
            root,
            stand_ins,
            levels_max: RECURSION_MAX / chain,
        })
    }

    /// Checks a key or a value, which must be valid JSON.
    ///
    /// # Errors
    /// The constraints that it violates, or that it is too deep to check.
    pub fn check(&self, text: &str) -> Result<(), String> {
        let (value, originals) = self.stand_ins.read_record(text)?;
        if levels(&value) > self.levels_max {
            return Err(format!(
                "it has more than the {} levels that can be checked against this schema; flatten the record or the schema",
                self.levels_max
            ));
        }
        self.schemas.validate(&value, self.root).map_err(|error| {
            let message = Vec::from_iter(error.causes.iter().map(one_line)).join("; ");
            self.stand_ins.restore(&message, &originals)
        })
    }
}

fn levels(value: &Value) -> usize {
    let deepest = match value {
        Value::Array(items) => items.iter().map(levels).max(),
        Value::Object(members) => members.values().map(levels).max(),
        _ => None,
    };
    1 + deepest.unwrap_or(0)
}

fn one_line(error: &impl fmt::Display) -> String {
    Vec::from_iter(format!("{error:#}").split_whitespace()).join(" ")
}

/// One pattern with a look-ahead, say, must not turn off all other checks.
fn remove_unsupported(document: &mut Value, warn: &mut dyn FnMut(&str)) {
    match document {
        Value::Array(items) => items.iter_mut().for_each(|item| remove_unsupported(item, warn)),
        Value::Object(members) => {
            if let Some(pattern @ Value::String(_)) = members.get("pattern")
                && compile(json!({ "pattern": pattern }), Vec::new()).is_err()
            {
                warn(&format!(
                    "the records are not checked against the pattern {pattern}, whose syntax is not supported"
                ));
                members.remove("pattern");
            }
            if members.get("multipleOf").is_some_and(Value::is_null) {
                members.remove("multipleOf");
            }
            members
                .values_mut()
                .for_each(|member| remove_unsupported(member, warn));
        }
        _ => {}
    }
}

fn compile(
    root: Value,
    imports: Vec<(String, Value)>,
) -> Result<(boon::Schemas, boon::SchemaIndex), Box<dyn Error>> {
    let mut compiler = boon::Compiler::new();
    // Drafts before 2020-12 allow more spellings, and the registry of Confluent assumes this one.
    compiler.set_default_draft(boon::Draft::V7);
    compiler.use_loader(Box::new(Imports(imports)));
    compiler.add_resource(ROOT_URL, root)?;
    let mut schemas = boon::Schemas::new();
    let index = compiler.compile(ROOT_URL, &mut schemas)?;
    Ok((schemas, index))
}

/// Takes the place of the library's loader, which would open files.
struct Imports(Vec<(String, Value)>);

impl boon::UrlLoader for Imports {
    fn load(&self, url: &str) -> Result<Value, Box<dyn Error>> {
        let mut by_name: Option<(usize, &Value)> = None;
        for (name, document) in &self.0 {
            if name == url || document["$id"] == url {
                return Ok(document.clone());
            }
            let is_closer = by_name.as_ref().is_none_or(|(length, _)| *length < name.len());
            if is_closer && url.ends_with(&format!("/{}", name.trim_start_matches(['.', '/']))) {
                by_name = Some((name.len(), document));
            }
        }
        Ok(by_name.ok_or("the schema has no such reference")?.1.clone())
    }
}

#[cfg(test)]
mod tests {
    use cli_client::schemas::Schema;
    use proptest::prelude::*;
    use schema_formats::SchemaType;

    use super::*;

    fn constraints(schema: &str) -> Result<Constraints, String> {
        let schema = Schema {
            schema_type: SchemaType::Json,
            text: schema.to_owned(),
            ..Schema::default()
        };
        let resolved = ResolvedSchema {
            schema,
            imports: Vec::new(),
        };
        Constraints::compile(&resolved, &resolved.parse().unwrap(), &mut |_| {})
    }

    fn check(schema: &str, record: &str) -> Result<(), String> {
        constraints(schema).unwrap().check(record)
    }

    /// Returns a schema of nested arrays, each of which it reaches through `links` references.
    fn chained_schema(keyword: &str, links: usize) -> String {
        let reference = |link: usize| json!({ keyword: format!("#/$defs/d{link}") });
        let mut schema = reference(0);
        schema["$schema"] = json!("https://json-schema.org/draft/2020-12/schema");
        for link in 0..links {
            schema["$defs"][format!("d{link}")] = json!({ "allOf": [reference(link + 1)] });
        }
        schema["$defs"][format!("d{links}")] = json!({ "type": "array", "items": reference(0) });
        schema.to_string()
    }

    #[test]
    fn chains_of_references_do_not_overflow_the_stack() {
        let nested = |levels: usize, innermost: &str| {
            format!("{}{innermost}{}", "[".repeat(levels - 1), "]".repeat(levels - 1))
        };
        let test = move || {
            for keyword in ["$ref", "$dynamicRef"] {
                let result = constraints(&chained_schema(keyword, 600)).and_then(|long| long.check("[]"));
                assert!(result.unwrap_err().contains("the limit is 50"), "{keyword}");
            }
            let longest = constraints(&chained_schema("$ref", 24)).unwrap();
            assert_eq!(longest.check(&nested(10, "[]")), Ok(()));
            assert!(
                longest
                    .check(&nested(10, "1"))
                    .unwrap_err()
                    .contains("want array")
            );
            for levels in [11, 127] {
                let message = longest.check(&nested(levels, "[]")).unwrap_err();
                assert!(message.contains("more than the 10 levels"), "{message}");
            }
            assert_eq!(check(&chained_schema("$ref", 0), &nested(127, "[]")), Ok(()));
        };
        let like_main = std::thread::Builder::new().stack_size(8 << 20);
        task::spawn_thread_with(like_main, test).unwrap().join().unwrap();
    }

    #[test]
    fn numbers_are_checked_with_all_their_digits() {
        for (schema, valid, invalid) in [
            (
                r#"{"maximum":9007199254740992}"#,
                "9007199254740992.0",
                "9007199254740993",
            ),
            (r#"{"exclusiveMinimum":0.1}"#, "0.10000000000000000001", "0.1"),
            (r#"{"not":{"minimum":0}}"#, "-1e-400", "-0"),
            (r#"{"type":"integer"}"#, "1e400", "1.0000000000000000001"),
            (r#"{"multipleOf":0.01}"#, "19.99", "19.990000000000000001"),
            (
                r#"{"enum":[[123456789012345678901234]]}"#,
                "[123456789012345678901234]",
                "[123456789012345678901235]",
            ),
            (
                r#"{"uniqueItems":true,"maxItems":2}"#,
                "[1e30,1000000000000000000000000000001]",
                "[1,1.0]",
            ),
            (r#"{"maxLength":2}"#, r#""12""#, r#""123""#),
            (
                r#"{"enum":[{"maxLength":5,"multipleOf":2}]}"#,
                r#"{"maxLength":5,"multipleOf":2}"#,
                r#"{"maxLength":5,"multipleOf":4}"#,
            ),
            (
                r#"{"properties":{"enum":{"maxLength":1}}}"#,
                r#"{"enum":"a"}"#,
                r#"{"enum":"ab"}"#,
            ),
            (
                r#"{"multipleOf":0.123456789012345678901234,"maximum":1}"#,
                "1",
                "2",
            ),
        ] {
            assert_eq!(check(schema, valid), Ok(()), "{schema}");
            assert!(check(schema, invalid).is_err(), "{schema}");
        }
    }

    #[test]
    fn a_violation_names_the_numbers_as_they_are_written() {
        let message = check(
            r#"{"maximum":1.50,"multipleOf":0.5}"#,
            "123456789012345678901234.1",
        )
        .unwrap_err();
        assert!(
            message.contains("must be <=1.50, but got 123456789012345678901234.1")
                && message.contains("123456789012345678901234.1 is not multipleOf 0.5"),
            "{message}"
        );
    }

    proptest! {
        #[test]
        fn verdicts_are_those_of_integer_arithmetic(
            low in -40_i32..10, divisors in (1_i32..7, 1_i32..7), tenths in prop::collection::vec(-40_i32..40, 1..3),
        ) {
            let schema = format!(
                r#"{{"items":{{"minimum":{low}e-1,"anyOf":[{{"multipleOf":0.{}}},{{"type":"integer"}}],"not":{{"multipleOf":{}}}}}}}"#,
                divisors.0, divisors.1
            );
            let record = Vec::from_iter(tenths.iter().map(|tenth| format!("{tenth}e-1"))).join(",");
            let is_valid = tenths.iter().all(|tenth| {
                low <= *tenth && (tenth % divisors.0 == 0 || tenth % 10 == 0) && tenth % (10 * divisors.1) != 0
            });
            prop_assert_eq!(check(&schema, &format!("[{record}]")).is_ok(), is_valid);
        }
    }
}
