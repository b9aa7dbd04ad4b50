//! Forms.

use askama::Template;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};

use super::markup::{self, Markup};

/// A parameter with this suffix has the percent-encoded value of the field without it.
pub const ENCODED_SUFFIX: &str = ".encoded";

/// The kind of a field.
#[derive(Debug)]
pub enum Control {
    /// An `input` element of this type.
    Input(&'static str),
    Lines,
    /// The value and the label of each option.
    Select(Vec<(String, String)>),
    Hidden,
}

/// A field with its current value.
#[derive(Debug)]
pub struct Field {
    name: &'static str,
    label: &'static str,
    value: String,
    control: Control,
    placeholder: &'static str,
    hint: &'static str,
    is_required: bool,
}

impl Field {
    /// Creates a field for one line of text.
    pub fn new(name: &'static str, label: &'static str, value: &str) -> Self {
        Self {
            name,
            label,
            value: value.to_owned(),
            control: Control::Input("text"),
            placeholder: "",
            hint: "",
            is_required: false,
        }
    }

    /// Creates a field that the user does not see.
    pub fn hidden(name: &'static str, value: &str) -> Self {
        Self::new(name, "", value).control(Control::Hidden)
    }

    /// Keeps the value of a field without showing it.
    pub fn hide(self) -> Self {
        Self {
            label: "",
            control: Control::Hidden,
            ..self
        }
    }

    /// Encodes a value that a browser would change. A name without its line break belongs to another resource.
    fn encoded_value(&self) -> Option<String> {
        const ESCAPED: &AsciiSet = &CONTROLS.add(b'%');
        let is_changed = match self.control {
            Control::Lines | Control::Hidden => self.value.contains(['\r', '\0']),
            _ => self.value.contains(char::is_control),
        };
        is_changed.then(|| utf8_percent_encode(&self.value, ESCAPED).to_string())
    }

    /// Sets the kind of the field.
    pub fn control(self, control: Control) -> Self {
        Self { control, ..self }
    }

    /// Makes the field a list of options, each with a value and a label.
    pub fn options(self, options: impl IntoIterator<Item = (impl ToString, impl ToString)>) -> Self {
        self.control(Control::Select(
            options
                .into_iter()
                .map(|(value, label)| (value.to_string(), label.to_string()))
                .collect(),
        ))
    }

    /// Sets the text that an empty field shows.
    pub fn placeholder(self, placeholder: &'static str) -> Self {
        Self { placeholder, ..self }
    }

    /// Sets the help text below the field.
    pub fn hint(self, hint: &'static str) -> Self {
        Self { hint, ..self }
    }

    /// Makes the browser ask for a value.
    pub fn required(self) -> Self {
        Self {
            is_required: true,
            ..self
        }
    }
}

#[derive(Template)]
#[template(path = "form.html")]
struct Form<'a> {
    method: &'a str,
    /// The style of the button.
    class: &'a str,
    action: &'a str,
    fields: Vec<Field>,
    submit: &'a str,
}

/// Renders a row of fields that select what a page shows.
pub fn filter_form(action: &str, fields: Vec<Field>, submit: &str) -> Markup {
    Markup::of(&Form {
        method: "get",
        class: "get",
        action,
        fields,
        submit,
    })
}

/// Renders a form that is posted with the session's CSRF token.
pub fn post_form(action: &str, csrf_token: &str, fields: Vec<Field>, submit: &str) -> Markup {
    posted("post", action, csrf_token, fields, submit)
}

/// Like [`post_form`], with a red button.
pub fn deletion_form(action: &str, csrf_token: &str, fields: Vec<Field>, submit: &str) -> Markup {
    posted("post deletion", action, csrf_token, fields, submit)
}

fn posted(class: &str, action: &str, csrf_token: &str, mut fields: Vec<Field>, submit: &str) -> Markup {
    fields.push(Field::hidden("csrf", csrf_token));
    Markup::of(&Form {
        method: "post",
        class,
        action,
        fields,
        submit,
    })
}
