//! Parses a Protobuf schema from its text, or from a descriptor in base64. It opens no file.

use std::cell::RefCell;
use std::rc::Rc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use prost_reflect::prost::Message as _;
use prost_reflect::prost_types::FileDescriptorProto;
use prost_reflect::{
    DynamicMessage, FieldDescriptor, FileDescriptor, OneofDescriptor, ReflectMessage as _, Value,
};
use protox::file::{File, FileResolver, GoogleFileResolver};

use super::builtin;
use crate::comments::{Region, regions};
use crate::limits::{SchemaError, invalid};
use crate::source::Import;

/// The file name of the schema itself. Clients replace it.
const ROOT_NAME: &str = "default";
/// The parser of option values has no limit of its own on its recursion.
const DEPTH_MAX: usize = 64;

/// A file whose imports and names are resolved.
#[derive(Debug)]
pub struct ProtobufSchema {
    pub(super) file: FileDescriptor,
}

impl ProtobufSchema {
    /// Returns the descriptor in base64.
    pub fn descriptor(&self) -> Option<String> {
        let mut descriptor = decode_descriptor(&self.file.encode_to_vec()).ok()?;
        descriptor.clear_field_by_name("source_code_info");
        Some(STANDARD.encode(descriptor.encode_to_vec()))
    }
}

/// Parses a schema and the files that it imports, each of which comes after its own imports.
pub fn parse(text: &str, imports: &[Import<'_>]) -> Result<ProtobufSchema, SchemaError> {
    let current = Rc::default();
    let mut compiler = protox::Compiler::with_file_resolver(Resolver(Rc::clone(&current)));
    // The compiler opens an import by recursion, so a long chain would overflow the stack if it could see all files at once.
    let imports = imports.iter().filter(|import| import.name != ROOT_NAME);
    for file in imports.chain([&Import {
        name: ROOT_NAME,
        text,
    }]) {
        *current.borrow_mut() = (file.name.to_owned(), file.text.to_owned());
        if let Err(error) = compiler.open_file(file.name) {
            return invalid(describe(&error));
        }
    }
    let file = compiler.descriptor_pool().get_file_by_name(ROOT_NAME);
    Ok(ProtobufSchema {
        file: file.expect("the file was opened under this name"),
    })
}

fn describe(error: &protox::Error) -> String {
    // Only this form has the position.
    let located = format!("{error:?}");
    let reason = match located
        .strip_prefix(ROOT_NAME)
        .and_then(|rest| rest.strip_prefix(':'))
    {
        Some(rest) if rest.starts_with(|ch: char| ch.is_ascii_digit()) => format!("line {rest}"),
        Some(rest) => rest.trim_start().to_owned(),
        None if error.file().is_some() => located,
        None => error.to_string(),
    };
    if error.is_file_not_found() {
        format!("{reason}; add a reference with that name")
    } else if reason.contains("edition") {
        format!("{reason}; editions are not supported, so use the syntax proto2 or proto3")
    } else {
        reason
    }
}

/// Knows the built-in files, and the name and the text of the file that is being opened.
struct Resolver(Rc<RefCell<(String, String)>>);

impl FileResolver for Resolver {
    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        let (current, text) = &*self.0.borrow();
        if current != name {
            return match builtin::source(name) {
                Some(text) => File::from_source(name, &text),
                None => GoogleFileResolver::new().open_file(name),
            };
        }
        match STANDARD.decode(text.trim()) {
            Ok(descriptor) => from_descriptor(name, &descriptor).map_err(protox::Error::new),
            Err(_) => {
                check_depth(text).map_err(protox::Error::new)?;
                File::from_source(name, text)
            }
        }
    }
}

/// The dynamic form keeps the custom options, which the generated type would drop.
fn decode_descriptor(bytes: &[u8]) -> Result<DynamicMessage, String> {
    let decoded = DynamicMessage::decode(FileDescriptorProto::default().descriptor(), bytes);
    decoded
        .map_err(|error| format!("the schema is neither Protobuf text nor a descriptor in base64: {error}"))
}

fn from_descriptor(name: &str, bytes: &[u8]) -> Result<File, String> {
    let mut descriptor = decode_descriptor(bytes)?;
    if has_unparsed_option(&descriptor) {
        return Err(
            "the descriptor has options that were not interpreted; send the schema as text".to_owned(),
        );
    }
    descriptor.set_field_by_name("name", Value::String(name.to_owned()));
    File::decode_file_descriptor_proto(descriptor.encode_to_vec().as_slice())
        .map_err(|error| error.to_string())
}

/// Such an option is text that [`check_depth`] has not seen.
fn has_unparsed_option(message: &DynamicMessage) -> bool {
    message.fields().any(|(field, value)| {
        let items = value.as_list().unwrap_or(std::slice::from_ref(value));
        field.name() == "uninterpreted_option"
            || items
                .iter()
                .filter_map(Value::as_message)
                .any(has_unparsed_option)
    })
}

/// Counts the open brackets, and the parts of a dotted name, since each part of an option's name nests a message.
fn check_depth(text: &str) -> Result<(), String> {
    let code = regions(text).filter(|(region, _)| *region == Region::Code);
    let mut brackets = 0_usize;
    let mut dots = 0;
    for byte in code.flat_map(|(_, part)| part.bytes()) {
        match byte {
            b'{' | b'<' | b'[' => brackets += 1,
            b'}' | b'>' | b']' => brackets = brackets.saturating_sub(1),
            b'.' => dots += 1,
            b';' | b'=' | b',' | b':' => dots = 0,
            _ => {}
        }
        if brackets.max(dots) > DEPTH_MAX {
            return Err(format!("more than {DEPTH_MAX} levels are nested"));
        }
    }
    Ok(())
}

/// Returns the oneof of a field, unless it is the one that `optional` makes in proto3, which the schema does not declare.
pub fn declared_oneof(field: &FieldDescriptor) -> Option<OneofDescriptor> {
    if field.field_descriptor_proto().proto3_optional() {
        return None;
    }
    field.containing_oneof()
}
