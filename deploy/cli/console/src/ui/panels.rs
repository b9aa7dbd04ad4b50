//! The larger blocks of a page.

use askama::Template;

use super::href::Href;
use super::markup::{Link, Markup, Tone, prose};

/// A titled box.
#[derive(Debug)]
pub struct Card {
    id: &'static str,
    title: String,
    note: Markup,
    link: Option<Link>,
}

#[derive(Template)]
#[template(path = "panels.html")]
enum Panel<'a> {
    #[template(block = "card")]
    Card { card: &'a Card, body: Markup },
    #[template(block = "notice")]
    Notice { tone: Tone, text: Markup },
    #[template(block = "error")]
    Error { text: Markup, details: Vec<Markup> },
    #[template(block = "ranges")]
    Ranges { links: Vec<(Link, bool)> },
    #[template(block = "banner")]
    Banner {
        tone: Tone,
        title: &'a str,
        text: Markup,
    },
    #[template(block = "stats")]
    Stats { items: Vec<(&'a str, Markup)> },
    #[template(block = "columns")]
    Columns { items: Vec<Markup> },
    #[template(block = "buttons")]
    Buttons { forms: Markup },
    #[template(block = "paragraph")]
    Paragraph { text: Markup },
    #[template(block = "command")]
    Command { command: &'a str },
    #[template(block = "loading")]
    Loading { text: &'a str },
}

impl Card {
    /// Creates a card. `id` is its anchor.
    pub fn new(id: &'static str, title: impl Into<String>) -> Self {
        Self {
            id,
            title: title.into(),
            note: Markup::default(),
            link: None,
        }
    }

    /// Adds a remark next to the title.
    pub fn note(self, note: &str) -> Self {
        Self {
            note: prose(note),
            ..self
        }
    }

    /// Adds a link next to the title.
    pub fn link(mut self, label: &str, href: Href) -> Self {
        self.link = Some(Link::new(label, href));
        self
    }

    /// Renders the card.
    pub fn around(self, body: impl IntoIterator<Item = Markup>) -> Markup {
        Markup::of(&Panel::Card {
            card: &self,
            body: body.into_iter().collect(),
        })
    }
}

/// Renders a message that stands out.
pub fn notice(tone: Tone, message: &str) -> Markup {
    Markup::of(&Panel::Notice {
        tone,
        text: prose(message),
    })
}

/// Renders an error, with its further lines as a list.
pub fn error_notice(message: &str) -> Markup {
    match message.split_once('\n') {
        Some((first, rest)) => Markup::of(&Panel::Error {
            text: prose(first),
            details: rest.lines().map(prose).collect(),
        }),
        None => notice(Tone::Bad, message),
    }
}

/// Renders the links that choose the time range of a page's charts, each with whether it is the current one.
pub fn ranges(links: Vec<(Link, bool)>) -> Markup {
    Markup::of(&Panel::Ranges { links })
}

/// Renders the one statement that a page makes about its subject.
pub fn banner(tone: Tone, title: &str, message: &str) -> Markup {
    Markup::of(&Panel::Banner {
        tone,
        title,
        text: prose(message),
    })
}

/// Renders a row of labelled values.
pub fn stats(items: Vec<(&str, Markup)>) -> Markup {
    Markup::of(&Panel::Stats { items })
}

/// Places blocks side by side if there is room.
pub fn columns(items: impl IntoIterator<Item = Markup>) -> Markup {
    Markup::of(&Panel::Columns {
        items: items.into_iter().collect(),
    })
}

/// Places forms that are only buttons in a row. The first is the main one.
pub fn buttons(forms: impl IntoIterator<Item = Markup>) -> Markup {
    Markup::of(&Panel::Buttons {
        forms: forms.into_iter().collect(),
    })
}

/// Renders a paragraph inside a card.
pub fn paragraph(text: Markup) -> Markup {
    Markup::of(&Panel::Paragraph { text })
}

/// Renders a shell command with a button that copies it.
pub fn command(command: &str) -> Markup {
    Markup::of(&Panel::Command { command })
}

/// Renders the placeholder for something that has not arrived yet.
pub fn loading(text: &str) -> Markup {
    Markup::of(&Panel::Loading { text })
}

/// A state with its causes and the next step.
#[derive(Debug, Template)]
#[template(path = "diagnosis.html")]
pub struct Diagnosis {
    pub tone: Tone,
    pub state: Fact,
    pub causes: Vec<Fact>,
    /// The code of a finding.
    pub code: Option<&'static str>,
    pub steps: Vec<Markup>,
    /// The label of every step but the first.
    pub further_step: &'static str,
}

impl Diagnosis {
    /// Creates one without causes and steps.
    pub const fn new(tone: Tone, state: Fact) -> Self {
        Self {
            tone,
            state,
            causes: Vec::new(),
            code: None,
            steps: Vec::new(),
            further_step: "Or",
        }
    }
}

/// A statement, and the link to the metadata change that made it true.
#[derive(Debug)]
pub struct Fact {
    pub text: Markup,
    pub since: Option<Link>,
}
