//! The building blocks of the pages. Each has a template in `templates/` that escapes its text, and they combine only
//! as [`markup::Markup`], so a name or a record can never become HTML.

pub mod chart;
pub mod form;
pub mod format;
pub mod href;
pub mod markup;
pub mod page;
pub mod panels;
pub mod table;
