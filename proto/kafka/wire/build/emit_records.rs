//! Generates the record code for internal topics: one module per record kind, with its key and value.

use std::fmt::Write;

use crate::emit::{emit_struct, versions_text};
use crate::names;
use crate::schema::{Message, RecordKind};

/// Generates `internal_topics.rs`, with all record kinds.
pub fn records(kinds: &[RecordKind]) -> String {
    let mut out = String::new();
    for kind in kinds {
        let name = &kind.name;
        let module = names::snake(&kind.name);
        // Writing to a String cannot fail.
        let _ = writeln!(
            out,
            "/// The key and the value of {name}, kind {}.\npub mod {module} {{\nuse super::generated::*;",
            kind.kind
        );
        part(&mut out, &format!("{name}Key"), &kind.key);
        part(&mut out, &format!("{name}Value"), &kind.value);
        let _ = writeln!(
            out,
            "impl RecordKey for {name}Key {{\n const KIND: i16 = {};\n type Value = {name}Value;\n}}\n}}\n\
             pub use {module}::{{{name}Key, {name}Value}};",
            kind.kind
        );
    }
    out + &visitor(kinds)
}

/// Generates a macro that visits all record kinds.
fn visitor(kinds: &[RecordKind]) -> String {
    let call = |kind: &RecordKind| format!("$visit!($crate::internal_topics::{}Key);\n", kind.name);
    let calls: String = kinds.iter().map(call).collect();
    format!(
        "/// Calls the macro `$visit` once for every record kind, with the type of its key.\n\
         #[macro_export]\nmacro_rules! for_each_record {{\n($visit:ident) => {{\n{calls}}};\n}}\n"
    )
}

fn part(out: &mut String, name: &str, message: &Message) {
    let doc = format!("A part of a record, {}.", versions_text(message.versions));
    emit_struct(out, name, &doc, &message.fields, message);
    let _ = writeln!(
        out,
        "impl RecordPart for {name} {{\n const NAME: &'static str = \"{name}\";\n\
         const VERSIONS: std::ops::RangeInclusive<i16> = {}..={};\n\
         #[inline] fn read_fields(version: i16, r: &mut Reader) -> Result<Self, DecodeError> {{ Self::read(version, r) }}\n\
         #[inline] fn write_fields(&self, version: i16, w: &mut Writer) {{ self.write(version, w); }}\n}}",
        message.versions.first, message.versions.last
    );
    for nested in &message.defined {
        let doc = format!("A part of [`{name}`].");
        emit_struct(out, nested, &doc, &message.structs[nested], message);
    }
}
