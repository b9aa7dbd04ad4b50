//! Visits the declarations of a descriptor.

use prost_reflect::prost_types::field_descriptor_proto::Type;
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
};

/// Names a declaration by alternating a field of `descriptor.proto` and an index in that field.
pub type Path = Vec<i32>;

pub const FILE_IMPORT: i32 = 3;
pub const FILE_SERVICE: i32 = 6;
pub const MESSAGE_FIELD: i32 = 2;
pub const MESSAGE_EXTENSION_RANGE: i32 = 5;
pub const MESSAGE_ONEOF: i32 = 8;
pub const ENUM_VALUE: i32 = 2;
pub const SERVICE_METHOD: i32 = 2;

/// A file or a message.
pub struct Scope<'a> {
    pub path: Path,
    /// The full name with a dot before each part, as a field refers to it.
    pub name: String,
    pub messages: &'a [DescriptorProto],
    pub enums: &'a [EnumDescriptorProto],
    pub fields: &'a [FieldDescriptorProto],
    pub extensions: &'a [FieldDescriptorProto],
}

/// The fields in which a file or a message has its declarations.
pub struct Tags {
    pub message: i32,
    pub enumeration: i32,
    pub extension: i32,
}

/// The parts of a file or a message that can be changed.
pub struct ScopeMut<'a> {
    pub path: &'a [i32],
    pub name: &'a str,
    pub messages: &'a mut [DescriptorProto],
    pub enums: &'a mut [EnumDescriptorProto],
    pub fields: &'a mut [FieldDescriptorProto],
    pub extensions: &'a mut [FieldDescriptorProto],
}

impl<'a> Scope<'a> {
    /// Returns the top level of a file.
    pub fn of_file(file: &'a FileDescriptorProto) -> Self {
        Scope {
            path: Path::new(),
            name: package_scope(file),
            messages: &file.message_type,
            enums: &file.enum_type,
            fields: &[],
            extensions: &file.extension,
        }
    }

    /// Returns one of its messages.
    pub fn nested(&self, index: usize) -> Self {
        let message = &self.messages[index];
        Scope {
            path: child(&self.path, tags(&self.path).message, index),
            name: self.name_of(message.name()),
            messages: &message.nested_type,
            enums: &message.enum_type,
            fields: &message.field,
            extensions: &message.extension,
        }
    }

    /// Returns the full name of one of its declarations.
    pub fn name_of(&self, member: &str) -> String {
        format!("{}.{member}", self.name)
    }
}

/// Returns the file and all of its messages.
pub fn scopes(file: &FileDescriptorProto) -> Vec<Scope<'_>> {
    let mut pending = vec![Scope::of_file(file)];
    let mut scopes = Vec::new();
    while let Some(scope) = pending.pop() {
        pending.extend((0..scope.messages.len()).map(|index| scope.nested(index)));
        scopes.push(scope);
    }
    scopes
}

/// Returns the path of a declaration in another.
pub fn child(parent: &[i32], tag: i32, index: usize) -> Path {
    [parent, &[tag, index as i32]].concat()
}

/// Returns the tags for the scope at a path.
pub fn tags(scope: &[i32]) -> Tags {
    let [message, enumeration, extension] = if scope.is_empty() { [4, 5, 7] } else { [3, 4, 6] };
    Tags {
        message,
        enumeration,
        extension,
    }
}

/// Visits the file, and each message before its nested ones.
pub fn for_each_scope(file: &mut FileDescriptorProto, mut visit: impl FnMut(&mut ScopeMut<'_>)) {
    let scope = ScopeMut {
        path: &[],
        name: &package_scope(file),
        messages: &mut file.message_type,
        enums: &mut file.enum_type,
        fields: &mut [],
        extensions: &mut file.extension,
    };
    descend(scope, &mut visit);
}

/// Visits each field and extension, with its path and the name of its scope.
pub fn for_each_field(
    file: &mut FileDescriptorProto,
    mut visit: impl FnMut(Path, &str, &mut FieldDescriptorProto),
) {
    for_each_scope(file, |scope| {
        for (index, field) in scope.fields.iter_mut().enumerate() {
            visit(child(scope.path, MESSAGE_FIELD, index), scope.name, field);
        }
        for (index, field) in scope.extensions.iter_mut().enumerate() {
            visit(
                child(scope.path, tags(scope.path).extension, index),
                scope.name,
                field,
            );
        }
    });
}

/// Returns the full names that a name can stand for, from the innermost scope outwards.
pub fn candidates<'a>(scope: &'a str, name: &'a str) -> impl Iterator<Item = String> + 'a {
    let scope = if name.starts_with('.') { "" } else { scope };
    let ends = std::iter::once(scope.len()).chain(scope.rmatch_indices('.').map(|(end, _)| end));
    ends.map(move |end| format!("{}.{}", &scope[..end], name.trim_start_matches('.')))
}

/// Returns the name of a field's type, as a schema has it.
pub fn type_name(field: &FieldDescriptorProto) -> String {
    match field.r#type() {
        Type::Message | Type::Enum | Type::Group => field.type_name().to_owned(),
        scalar => scalar.as_str_name().trim_start_matches("TYPE_").to_lowercase(),
    }
}

/// Returns the name that a field has in JSON, unless it declares one.
pub fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let mut camel = words.next().unwrap_or_default().to_owned();
    for word in words {
        let mut chars = word.chars();
        camel.extend(chars.next().map(|first| first.to_ascii_uppercase()));
        camel.extend(chars);
    }
    camel
}

/// Returns the package with a dot before each part.
pub fn package_scope(file: &FileDescriptorProto) -> String {
    match file.package() {
        "" => String::new(),
        package => format!(".{package}"),
    }
}

fn descend(mut scope: ScopeMut<'_>, visit: &mut impl FnMut(&mut ScopeMut<'_>)) {
    visit(&mut scope);
    for (index, message) in scope.messages.iter_mut().enumerate() {
        let nested = ScopeMut {
            path: &child(scope.path, tags(scope.path).message, index),
            name: &format!("{}.{}", scope.name, message.name()),
            messages: &mut message.nested_type,
            enums: &mut message.enum_type,
            fields: &mut message.field,
            extensions: &mut message.extension,
        };
        descend(nested, visit);
    }
}
