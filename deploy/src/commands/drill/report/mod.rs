//! What a drill found, and how it is told: as text, as JSON, and as a page with plots.

mod baseline;
mod figures;
mod html;
mod plot;
#[cfg(test)]
mod tests;
mod text;

use std::path::{Path, PathBuf};

use host::{Disk as _, OsDisk, replace_file};

pub use self::baseline::Baseline;
pub use self::figures::{Event, Phase, Played, Point, Report, Setting, millis};
use crate::outcome::Failure;
use crate::terminal::{Style, say, say_json};

/// Where the page goes.
pub enum Page {
    File(PathBuf),
    /// In place of the text.
    Answer,
}

impl Page {
    /// Looked at before the drill, which is not played twice for a slip here.
    pub fn at(path: &Path, style: Style) -> Result<Self, Failure> {
        let wrong = |why: &str| Err(Failure::Usage(vec![format!("--html {}: {why}", path.display())]));
        let folder = path
            .parent()
            .filter(|it| *it != Path::new(""))
            .unwrap_or(Path::new("."));
        match (path == Path::new("-"), style) {
            (true, Style::Json) => wrong("only one of the page and --json can be printed"),
            (true, Style::Text) => Ok(Self::Answer),
            _ if OsDisk.list(path).is_ok() => wrong("this is a directory; name a file"),
            _ if rustix::fs::access(folder, rustix::fs::Access::WRITE_OK).is_err() => {
                wrong("its directory cannot be written")
            }
            _ => Ok(Self::File(folder.join(path.file_name().unwrap_or_default()))),
        }
    }
}

impl Report {
    /// Tells it, whatever it says.
    ///
    /// # Errors
    /// Why the drill has failed.
    pub fn tell(&self, style: Style, page: Option<Page>) -> Result<(), Failure> {
        match (style, &page) {
            (Style::Json, _) => say_json(self),
            (Style::Text, Some(Page::Answer)) => say(&html::page(self)),
            (Style::Text, _) => text::lines(self).iter().for_each(|line| say(line)),
        }
        if let Some(Page::File(path)) = page {
            let written = replace_file(&OsDisk, &path, html::page(self).as_bytes());
            written.map_err(|error| Failure::machine(&path.display().to_string(), &error))?;
        }
        match self.failures.is_empty() {
            true => Ok(()),
            false => Err(Failure::Refused(self.failures.join("\n"))),
        }
    }
}
