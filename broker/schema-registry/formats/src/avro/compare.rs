//! Decides whether Avro's schema resolution can read all data of a writer.

use std::collections::{BTreeMap, BTreeSet};

use super::types::{AvroSchema, Field, Kind, Name, Primitive, TypeId, split_name};
use crate::incompatibility::{Comparison, Differences, incompatible, within};
use crate::limits::Budget;

/// Compares the root types.
pub fn compare(reader: &AvroSchema, writer: &AvroSchema, budget: &mut Budget) -> Comparison {
    let mut resolver = Resolver {
        reader,
        writer,
        budget,
        records: BTreeMap::new(),
    };
    resolver.types(reader.root, writer.root, 0)
}

struct Resolver<'a> {
    reader: &'a AvroSchema,
    writer: &'a AvroSchema,
    budget: &'a mut Budget,
    /// The results for pairs of records. A pair counts as compatible while it is being compared, which ends a recursion.
    records: BTreeMap<(TypeId, TypeId), Comparison>,
}

impl Resolver<'_> {
    fn types(&mut self, reader_id: TypeId, writer_id: TypeId, depth: usize) -> Comparison {
        self.budget.descend(depth)?;
        let reader = &self.reader.types[reader_id].kind;
        let writer = &self.writer.types[writer_id].kind;
        match (reader, writer) {
            (_, Kind::Union(branches)) => branches
                .iter()
                .try_for_each(|branch| self.types(reader_id, *branch, depth + 1)),
            (Kind::Union(branches), _) => self.any_branch(branches, writer_id, depth + 1),
            _ if !matches(reader, writer) => incompatible(mismatch(reader, writer)),
            (Kind::Array(reader), Kind::Array(writer)) => {
                within("items", self.types(*reader, *writer, depth + 1))
            }
            (Kind::Map(reader), Kind::Map(writer)) => {
                within("values", self.types(*reader, *writer, depth + 1))
            }
            (Kind::Fixed { size, .. }, Kind::Fixed { size: written, .. }) if size != written => incompatible(
                format!("the reader has the size {size}, and the writer {written}"),
            ),
            (Kind::Enum { symbols, default, .. }, Kind::Enum { symbols: written, .. }) => {
                self.budget.spend(symbols.len() + written.len())?;
                compare_symbols(symbols, default.as_ref(), written)
            }
            (Kind::Record { fields, .. }, Kind::Record { fields: written, .. }) => {
                if let Some(known) = self.records.get(&(reader_id, writer_id)) {
                    return known.clone();
                }
                self.records.insert((reader_id, writer_id), Ok(()));
                let result = self.fields(fields, written, depth + 1);
                self.records.insert((reader_id, writer_id), result.clone());
                result
            }
            _ => Ok(()),
        }
    }

    fn any_branch(&mut self, branches: &[TypeId], writer_id: TypeId, depth: usize) -> Comparison {
        self.budget.spend(branches.len() / 4)?;
        let writer = &self.writer.types[writer_id].kind;
        let mut result = incompatible(format!(
            "the reader's union has no branch for the writer's {}",
            writer.label()
        ));
        for branch in branches {
            if result.is_err() && matches(&self.reader.types[*branch].kind, writer) {
                result = self.types(*branch, writer_id, depth);
            }
        }
        result
    }

    fn fields(&mut self, fields: &[Field], written: &[Field], depth: usize) -> Comparison {
        self.budget.spend(written.len())?;
        let written: BTreeMap<&String, TypeId> =
            written.iter().map(|field| (&field.name, field.type_id)).collect();
        let mut differences = Differences::new(self.budget);
        for field in fields {
            self.budget.spend(1 + field.aliases.len())?;
            let aliases: BTreeSet<&String> = field.aliases.iter().collect();
            let mut sources = aliases
                .into_iter()
                .chain([&field.name])
                .filter_map(|name| written.get(name));
            let result = match (sources.next(), sources.next()) {
                (Some(source), None) => self.types(field.type_id, *source, depth),
                (Some(_), Some(_)) => {
                    incompatible("the field's name and aliases match several fields of the writer")
                }
                (None, _) if field.default.is_some() => Ok(()),
                (None, _) => {
                    incompatible("the writer lacks this field, and the reader has no default for it")
                }
            };
            differences.add(within(&field.name, result))?;
        }
        differences.finish()
    }
}

/// Returns true if the reader's type may stand for the writer's, provided that their parts agree.
fn matches(reader: &Kind, writer: &Kind) -> bool {
    match (reader, writer) {
        (Kind::Primitive(reader), Kind::Primitive(writer)) => {
            reader == writer || is_promotion(*reader, *writer)
        }
        _ if std::mem::discriminant(reader) != std::mem::discriminant(writer) => false,
        _ => reader
            .name()
            .zip(writer.name())
            .is_none_or(|(reader, writer)| names_match(reader, writer)),
    }
}

fn is_promotion(reader: Primitive, writer: Primitive) -> bool {
    use Primitive::{Bytes, Double, Float, Int, Long, String};
    matches!(
        (reader, writer),
        (Long, Int) | (Float, Int | Long) | (Double, Int | Long | Float) | (Bytes, String) | (String, Bytes)
    )
}

fn names_match(reader: &Name, writer: &Name) -> bool {
    split_name(&reader.full).1 == split_name(&writer.full).1 || reader.aliases.contains(&writer.full)
}

fn mismatch(reader: &Kind, writer: &Kind) -> String {
    let is_renamed =
        reader.name().is_some() && std::mem::discriminant(reader) == std::mem::discriminant(writer);
    let advice = if is_renamed {
        "; keep the name, or give the reader an alias"
    } else {
        ""
    };
    format!(
        "the reader's {} cannot read the writer's {}{advice}",
        reader.label(),
        writer.label()
    )
}

fn compare_symbols(symbols: &[String], default: Option<&String>, written: &[String]) -> Comparison {
    let symbols: BTreeSet<&String> = symbols.iter().collect();
    match written.iter().find(|symbol| !symbols.contains(symbol)) {
        Some(missing) if !default.is_some_and(|default| symbols.contains(default)) => incompatible(format!(
            "the reader's enum lacks the symbol {missing}, and has no default"
        )),
        _ => Ok(()),
    }
}
