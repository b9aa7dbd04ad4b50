//! The output of a `certificates` command: what it did and what the operator must do next.

use cli_io::terminal::{Style, print, print_json};
use serde::Serialize;

use super::certificate::format_timestamp;
use super::pki_dir::{PkiDir, SyncChanges};
use super::subject::Subject;

/// The output of a command that changes files.
#[derive(Debug, Default, Serialize)]
pub struct CommandOutput {
    /// New keys and certificates.
    made: Vec<CreatedView>,
    /// Requested subjects that already existed.
    kept: Vec<String>,
    /// The folders whose files changed.
    changed: Vec<String>,
    /// The operator's next steps, in order.
    next: Vec<String>,
    dry_run: bool,
}

#[derive(Debug, Serialize)]
struct CreatedView {
    name: String,
    ends: String,
}

impl CommandOutput {
    /// Creates the output for changes to this directory.
    pub fn new(pki: &PkiDir) -> Self {
        Self {
            dry_run: !pki.is_writable(),
            ..Self::default()
        }
    }

    /// Records a new key and certificate.
    pub fn record_created(&mut self, pki: &PkiDir, subject: &Subject) {
        let issued = pki
            .find(subject)
            .expect("the certificate must exist, because it was just issued");
        self.made.push(CreatedView {
            name: issued.subject.to_string(),
            ends: format_timestamp(issued.certificate.not_after),
        });
        self.record_changed(std::slice::from_ref(&issued.subject));
    }

    /// Records a subject that already existed.
    pub fn record_kept(&mut self, subject: &Subject) {
        self.kept.push(subject.to_string());
    }

    /// Records the derived files that changed.
    pub fn record_synced(&mut self, changed: &SyncChanges) {
        self.record_changed(&changed.truststores);
        self.record_changed(&changed.properties);
    }

    fn record_changed(&mut self, subjects: &[Subject]) {
        for name in subjects.iter().map(ToString::to_string) {
            if !self.changed.contains(&name) {
                self.changed.push(name);
            }
        }
    }

    /// Appends a next step for the operator.
    pub fn add_next_step(&mut self, what: impl Into<String>) {
        if !self.dry_run {
            self.next.push(what.into());
        }
    }

    /// Prints the output.
    pub fn print(&self, style: Style) {
        if style == Style::Json {
            return print_json(self);
        }
        let (created, changed) = if self.dry_run {
            ("would be created", "Would also change")
        } else {
            ("created", "Also changed")
        };
        for item in &self.made {
            let day = item.ends.split('T').next().unwrap_or_default();
            print(&format!("{}: {created}, expires {day}", item.name));
        }
        for name in &self.kept {
            print(&format!("{name}: already exists, unchanged"));
        }
        let others: Vec<&str> = (self.changed.iter())
            .filter(|name| !self.made.iter().any(|created| created.name == **name))
            .map(String::as_str)
            .collect();
        if !others.is_empty() {
            print(&format!("{changed}: {}", others.join(", ")));
        }
        if self.dry_run {
            print("Nothing was changed.");
        }
        if !self.next.is_empty() {
            print("Next:");
        }
        for (number, line) in (1..).zip(&self.next) {
            print(&format!("  {number}. {line}"));
        }
    }
}

/// Joins the subjects' names with commas.
pub fn join_names<'a>(subjects: impl IntoIterator<Item = &'a Subject>) -> String {
    let names: Vec<&str> = subjects.into_iter().map(Subject::name).collect();
    names.join(", ")
}
