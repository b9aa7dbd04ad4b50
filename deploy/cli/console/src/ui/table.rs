//! Tables, with sortable columns and pages.

use askama::Template;

use super::href::Href;
use super::markup::{Link, Markup, text};

/// The number of rows on a page.
const PAGE_ROWS: usize = 100;

#[derive(Debug)]
struct Column {
    label: String,
    is_numeric: bool,
    sort: Option<Href>,
    is_sorted: bool,
    is_wide_only: bool,
}

impl Column {
    fn class(&self) -> Option<&'static str> {
        match (self.is_numeric, self.is_wide_only) {
            (true, true) => Some("number wide"),
            (true, false) => Some("number"),
            (false, true) => Some("wide"),
            (false, false) => None,
        }
    }
}

/// The position in a list that has several pages.
#[derive(Debug, Template)]
#[template(path = "pager.html")]
pub struct Pager {
    pub summary: String,
    pub links: Vec<Link>,
}

/// A table.
#[derive(Debug, Template)]
#[template(path = "table.html")]
pub struct Table {
    columns: Vec<Column>,
    rows: Vec<Vec<Markup>>,
    empty: Markup,
    pager: Markup,
}

impl Table {
    /// Creates a table that shows `empty` instead of no rows.
    pub fn new(labels: &[&str], empty: Markup) -> Self {
        let column = |label: &&str| Column {
            label: super::format::sentence(label),
            is_numeric: false,
            sort: None,
            is_sorted: false,
            is_wide_only: false,
        };
        Self {
            columns: labels.iter().map(column).collect(),
            rows: Vec::new(),
            empty,
            pager: Markup::default(),
        }
    }

    /// Renders a message in place of a list.
    pub fn empty(message: &str) -> Markup {
        Self::new(&[], text(message)).rows([])
    }

    /// Aligns these columns to the right.
    pub fn numeric(mut self, indexes: impl IntoIterator<Item = usize>) -> Self {
        indexes
            .into_iter()
            .for_each(|index| self.columns[index].is_numeric = true);
        self
    }

    /// Leaves these columns out on a phone, so that the others fit.
    pub fn wide_only(mut self, indexes: impl IntoIterator<Item = usize>) -> Self {
        indexes
            .into_iter()
            .for_each(|index| self.columns[index].is_wide_only = true);
        self
    }

    /// Makes these columns set the parameter `sort` of `here` to their keys.
    pub fn sortable(mut self, here: &Href, current: &str, keys: &[(usize, &str)]) -> Self {
        for (index, key) in keys {
            let column = &mut self.columns[*index];
            column.sort = Some(here.clone().with("page", "").with("sort", key));
            column.is_sorted = *key == current;
        }
        self
    }

    /// Renders the table with all of these rows.
    pub fn rows(mut self, rows: impl IntoIterator<Item = Vec<Markup>>) -> Markup {
        self.rows = rows.into_iter().collect();
        Markup::of(&self)
    }

    /// Renders one page of the items. Only its rows are built.
    pub fn page<T>(
        mut self,
        position: PagePosition,
        items: &[T],
        row: impl FnMut(&T) -> Vec<Markup>,
    ) -> Markup {
        let last = items.len().div_ceil(PAGE_ROWS).max(1);
        let number = position.number.clamp(1, last);
        let range = (number - 1) * PAGE_ROWS..items.len().min(number * PAGE_ROWS);
        let links = [("Previous", number - 1), ("Next", number + 1)]
            .into_iter()
            .filter(|(_, to)| (1..=last).contains(to));
        if last > 1 {
            self.pager = Markup::of(&Pager {
                summary: format!(
                    "{} to {} of {}",
                    range.start + 1,
                    range.end,
                    super::format::count(items.len())
                ),
                links: links
                    .map(|(label, to)| Link::new(label, position.here.clone().with(position.param, to)))
                    .collect(),
            });
        }
        self.rows(items[range].iter().map(row))
    }
}

/// The requested page of a table, and how to link to another.
#[derive(Debug)]
pub struct PagePosition {
    pub here: Href,
    pub param: &'static str,
    pub number: usize,
}
