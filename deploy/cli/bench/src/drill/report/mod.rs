//! The results of a drill, and their output as text, JSON or an HTML page with plots.

mod baseline;
mod html;
mod plot;
mod results;
#[cfg(test)]
mod tests;
mod text;

use std::path::{Path, PathBuf};

use host::{Disk as _, OsDisk, replace_file};

pub use self::baseline::Baseline;
pub use self::results::{DrillParams, Phase, Report, StepResult, ThroughputSample, TimelineEvent, millis};
use cli_io::error::CliError;
use cli_io::terminal::{Style, print_json, print_lines};

/// The destination of the HTML report.
pub enum HtmlOutput {
    File(PathBuf),
    /// Replaces the text report.
    Stdout,
}

impl HtmlOutput {
    /// Validates the destination before the drill runs, so that a typo does not waste a run.
    pub fn from_path(path: &Path, style: Style) -> Result<Self, CliError> {
        let invalid = |reason: &str| Err(CliError::usage(format!("--html {}: {reason}", path.display())));
        let folder = path
            .parent()
            .filter(|parent| *parent != Path::new(""))
            .unwrap_or(Path::new("."));
        match (path == Path::new("-"), style) {
            (true, Style::Json) => invalid("the HTML report and --json cannot both go to standard output"),
            (true, Style::Text) => Ok(Self::Stdout),
            _ if OsDisk.list(path).is_ok() => invalid("this is a directory; specify a file"),
            _ if rustix::fs::access(folder, rustix::fs::Access::WRITE_OK).is_err() => {
                invalid("the parent directory is not writable")
            }
            _ => Ok(Self::File(folder.join(path.file_name().unwrap_or_default()))),
        }
    }
}

impl Report {
    /// Prints the report, whether the drill passed or not.
    ///
    /// # Errors
    /// Returns the reasons why the drill failed.
    pub fn print(&self, style: Style, page: Option<HtmlOutput>) -> Result<(), CliError> {
        match (style, &page) {
            (Style::Json, _) => print_json(self),
            (Style::Text, Some(HtmlOutput::Stdout)) => cli_io::terminal::print_verbatim(&html::page(self)),
            (Style::Text, _) => print_lines(text::lines(self)),
        }
        if let Some(HtmlOutput::File(path)) = page {
            let written = replace_file(&OsDisk, &path, html::page(self).as_bytes());
            written.map_err(|error| CliError::at_path(&path, &error))?;
        }
        if self.failures.is_empty() {
            Ok(())
        } else {
            Err(CliError::Failed(self.failures.join("\n")))
        }
    }
}
