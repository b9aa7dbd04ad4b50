//! What `cluster init` prints: the machines, and the operator's next steps.

use cli_io::terminal::table::{or_dash, table};
use cli_io::terminal::{Style, eprint, print, print_json, print_lines};
use serde::Serialize;

/// The result of a run.
#[derive(Debug, Serialize)]
pub struct InitOutput {
    pub cluster_id: String,
    pub profile: Option<String>,
    pub hosts: Vec<HostView>,
    pub warnings: Vec<String>,
    pub next: Vec<String>,
    pub dry_run: bool,
}

/// A machine and its folder.
#[derive(Debug, Serialize)]
pub struct HostView {
    pub host: String,
    pub rack: Option<String>,
    pub nodes: Vec<String>,
    pub folder: String,
    /// This run has written a file in the folder.
    pub changed: bool,
}

impl InitOutput {
    /// Prints the result.
    pub fn print(&self, style: Style) {
        if style == Style::Json {
            return print_json(self);
        }
        let changed = if self.dry_run {
            "would be written"
        } else {
            "written"
        };
        let row = |host: &HostView| {
            vec![
                host.host.clone(),
                or_dash(host.rack.as_ref()),
                host.nodes.join(", "),
                (if host.changed { changed } else { "unchanged" }).to_owned(),
            ]
        };
        let rows: Vec<_> = self.hosts.iter().map(row).collect();
        print_lines(table(&["host", "rack", "nodes", "files"], &rows));
        for warning in &self.warnings {
            eprint(&format!("warning: {warning}"));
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
