//! Escaped HTML, and the inline elements.

use std::fmt;

use askama::Template;
use cli_io::terminal::escape_control;
use findings::explain::Health;

use super::href::Href;

/// HTML that a template has produced. There is no other way to create it.
#[derive(Clone, Debug, Default)]
pub struct Markup(String);

impl Markup {
    /// Renders a template.
    pub fn of(template: &impl Template) -> Self {
        Self(
            template
                .render()
                .expect("a template only formats strings and numbers"),
        )
    }
}

impl askama::filters::HtmlSafe for Markup {}

impl fmt::Display for Markup {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.0)
    }
}

/// Joins the parts with spaces.
impl FromIterator<Markup> for Markup {
    fn from_iter<T: IntoIterator<Item = Markup>>(parts: T) -> Self {
        Self(
            Vec::from_iter(
                parts
                    .into_iter()
                    .map(|part| part.0)
                    .filter(|html| !html.is_empty()),
            )
            .join(" "),
        )
    }
}

/// The meaning of a colour.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    Neutral,
    Good,
    Warning,
    Bad,
}

impl Tone {
    /// Returns the CSS class.
    pub const fn class(self) -> &'static str {
        match self {
            Self::Neutral => "neutral",
            Self::Good => "good",
            Self::Warning => "warning",
            Self::Bad => "bad",
        }
    }
}

impl From<Health> for Tone {
    fn from(health: Health) -> Self {
        match health {
            Health::Healthy => Self::Good,
            Health::Degraded => Self::Warning,
            Health::ReadOnly | Health::Down => Self::Bad,
        }
    }
}

/// A link with its label.
#[derive(Clone, Debug)]
pub struct Link {
    pub label: String,
    pub href: Href,
}

impl Link {
    /// Creates a link.
    pub fn new(label: impl AsRef<str>, href: Href) -> Self {
        Self {
            label: escape_control(label.as_ref()),
            href,
        }
    }
}

#[derive(Template)]
#[template(path = "inline.html")]
enum Inline<'a> {
    #[template(block = "text")]
    Text { text: &'a str },
    #[template(block = "span")]
    Span { class: &'a str, text: &'a str },
    #[template(block = "code")]
    Code { text: &'a str },
    #[template(block = "link")]
    Link { link: Link },
    #[template(block = "prose")]
    Prose { parts: Vec<&'a str> },
    #[template(block = "meter")]
    Meter { percent: u64, label: &'a str },
    #[template(block = "progress")]
    Progress { percent: u64 },
}

/// Returns plain text, with its control characters made visible.
pub fn text(value: impl ToString) -> Markup {
    Markup::of(&Inline::Text {
        text: &escape_control(&value.to_string()),
    })
}

fn span(class: &str, text: &str) -> Markup {
    Markup::of(&Inline::Span {
        class,
        text: &escape_control(text),
    })
}

/// Returns text of little importance.
pub fn muted(text: &str) -> Markup {
    span("muted", text)
}

/// Returns a remark on a line of its own.
pub fn caption(text: &str) -> Markup {
    span("muted caption", text)
}

/// Returns a remark that only a phone shows, in place of a column.
pub fn narrow_caption(text: &str) -> Markup {
    span("muted caption narrow", text)
}

/// Returns the text, or a dash if there is none.
pub fn or_dash(value: Option<impl ToString>) -> Markup {
    value.map_or_else(|| muted("–"), text)
}

/// Returns a short coloured label.
pub fn badge(tone: Tone, text: &str) -> Markup {
    span(&format!("badge {}", tone.class()), text)
}

/// Returns text in a fixed-width font.
pub fn code(text: &str) -> Markup {
    Markup::of(&Inline::Code {
        text: &escape_control(text),
    })
}

/// Returns a link.
pub fn link(label: impl AsRef<str>, href: Href) -> Markup {
    Markup::of(&Inline::Link {
        link: Link::new(label, href),
    })
}

/// Returns a message of the CLI, with the parts between backticks as code.
pub fn prose(message: &str) -> Markup {
    let message = escape_control(&message.replace('\n', "; "));
    let is_balanced = message.matches('`').count().is_multiple_of(2);
    Markup::of(&Inline::Prose {
        parts: if is_balanced {
            message.split('`').collect()
        } else {
            vec![&message]
        },
    })
}

/// Returns a bar that shows how full something is.
pub fn meter(used: u64, total: u64, label: &str) -> Markup {
    let percent = (u128::from(used) * 100 / u128::from(total.max(1))).min(100) as u64;
    Markup::of(&Inline::Meter { percent, label })
}

/// Returns a progress bar with its percentage.
pub fn progress(percent: u64) -> Markup {
    Markup::of(&Inline::Progress { percent })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_inline_element_escapes_its_text() {
        let name = "\"><img src=x>`<b>`\u{202e}";
        let all = [
            text(name),
            muted(name),
            badge(Tone::Bad, name),
            code(name),
            link(name, Href::group(name)),
            prose(name),
        ];
        for html in all.map(|part| part.to_string()) {
            assert!(
                !html.contains("<img") && !html.contains("<b>") && !html.contains('\u{202e}'),
                "{html}"
            );
            assert!(html.contains("img src=x"), "{html}");
        }
    }
}
