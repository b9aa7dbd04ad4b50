//! Takes the options and the comments out of a schema's text, before the library parses the rest.
//!
//! Confluent's registry stores options without looking at them, in spellings that the library rejects.

use crate::comments::{Region, regions};

/// The parser of option values has no limit of its own on its recursion.
pub const DEPTH_MAX: usize = 64;

/// An option as it is written, without its layout.
#[derive(Clone, Debug)]
pub struct Assignment {
    pub name: String,
    pub value: String,
}

/// Returns the text in which each option is `o=INDEX`, and the options. All else stays on its line.
pub fn extract(text: &str) -> Result<(String, Vec<Assignment>), String> {
    let mut scanner = Scanner {
        text,
        end: 0,
        brackets: 0,
        dots: 0,
    };
    let mut rest = String::with_capacity(text.len());
    let mut assignments = Vec::new();
    let mut recent = [""; 3];
    let mut oneof_start = None;
    let mut is_in_list = false;
    loop {
        let gap = scanner.end;
        let token = scanner.next()?;
        blank(&text[gap..scanner.end - token.len()], &mut rest);
        if token.is_empty() {
            return Ok((rest, assignments));
        }
        if let ([_, "extensions" | ",", number], "[") = (recent, token) {
            // The library expects the options of extensions only after a range.
            rest.extend([" to ", number]);
        }
        let is_first = matches!(recent[2], "" | ";" | "{" | "}");
        if token == "oneof" && is_first {
            oneof_start = Some(rest.len());
        }
        if let (["oneof", _, "{"], "}", Some(start)) = (recent, token, oneof_start) {
            // Old Java serializers left an empty oneof for each `optional` field.
            blank(&rest.split_off(start), &mut rest);
        } else {
            rest.push_str(token);
        }
        if matches!(token, ";" | "}") {
            oneof_start = None;
        }
        recent = [recent[1], recent[2], token];
        is_in_list = token == "[" || (is_in_list && token == ",");
        if is_in_list || (token == "option" && is_first && scanner.peek()? != "=") {
            let start = scanner.end;
            let assignment = scanner.assignment()?;
            let placeholder = placeholder(&assignment, assignments.len());
            let mut space = String::new();
            blank(&text[start..scanner.end], &mut space);
            let indent = space.len() - space.trim_start_matches(' ').len();
            rest.extend([&placeholder, &space[indent.min(placeholder.len())..]]);
            assignments.push(assignment);
        }
    }
}

/// Splits the name of an option at the dots outside parentheses. The name of an extension keeps its parentheses.
pub fn name_parts(mut name: &str) -> Option<Vec<&str>> {
    let mut parts = Vec::new();
    loop {
        let (end, dotted) = match name.strip_prefix('(') {
            Some(inner) => {
                let (inner, _) = inner.split_once(')')?;
                (inner.len() + 2, inner.strip_prefix('.').unwrap_or(inner))
            }
            None => {
                let word = name.split('.').next()?;
                (word.len(), word)
            }
        };
        if !dotted.split('.').all(is_identifier) {
            return None;
        }
        parts.push(&name[..end]);
        if end == name.len() {
            return Some(parts);
        }
        name = name[end..].strip_prefix('.')?;
    }
}

/// Returns true for a name without dots.
pub fn is_identifier(word: &str) -> bool {
    word.starts_with(|first: char| !first.is_ascii_digit())
        && word
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

fn placeholder(assignment: &Assignment, index: usize) -> String {
    // The library must see this option, since it changes the meaning of `max`.
    if assignment.name == "message_set_wire_format" && assignment.value == "true" {
        return format!(" o={index}; option message_set_wire_format=true");
    }
    format!(" o={index}")
}

/// Appends blanks, and the line breaks of the text in the one form that the library counts.
fn blank(text: &str, out: &mut String) {
    let mut chars = text.chars().peekable();
    while let Some(ch) = chars.next() {
        let is_break = ch == '\n' || (ch == '\r' && chars.peek() != Some(&'\n'));
        out.push(if is_break { '\n' } else { ' ' });
    }
}

fn is_word(ch: char) -> bool {
    ch.is_ascii_alphanumeric() || "_.+-".contains(ch)
}

#[derive(Clone, Copy)]
struct Scanner<'a> {
    text: &'a str,
    /// Where the last token ends.
    end: usize,
    brackets: usize,
    /// Each part of an option's name nests a message.
    dots: usize,
}

impl<'a> Scanner<'a> {
    /// Returns a word, a string literal or one character, or nothing at the end.
    fn next(&mut self) -> Result<&'a str, String> {
        loop {
            let rest = self.text[self.end..].trim_start_matches([' ', '\t', '\n', '\r', '\x0b', '\x0c']);
            self.end = self.text.len() - rest.len();
            let length = match rest.chars().next() {
                None => 0,
                Some('/' | '"' | '\'') => match regions(rest).next() {
                    Some((Region::Comment, comment)) => {
                        self.end += comment.len();
                        continue;
                    }
                    Some((Region::Literal, literal)) if literal[1..].ends_with(&literal[..1]) => {
                        literal.len()
                    }
                    _ if rest.starts_with('/') && !rest.starts_with("/*") => 1,
                    _ => return Err(self.error("this string or comment does not end")),
                },
                Some(first) if is_word(first) => rest.find(|ch| !is_word(ch)).unwrap_or(rest.len()),
                Some(first) => first.len_utf8(),
            };
            self.end += length;
            return self.count(&rest[..length]);
        }
    }

    fn count(&mut self, token: &'a str) -> Result<&'a str, String> {
        match token {
            "{" | "<" | "[" => self.brackets += 1,
            "}" | ">" | "]" => self.brackets = self.brackets.saturating_sub(1),
            ";" | "=" | "," | ":" => self.dots = 0,
            _ if token.starts_with(is_word) => self.dots += token.matches('.').count(),
            _ => {}
        }
        if self.brackets.max(self.dots) > DEPTH_MAX {
            return Err(format!("more than {DEPTH_MAX} levels are nested"));
        }
        Ok(token)
    }

    fn peek(mut self) -> Result<&'a str, String> {
        self.next()
    }

    fn error(&self, reason: &str) -> String {
        let mut before = String::new();
        blank(&self.text[..self.end], &mut before);
        let column = before.len() - before.rfind('\n').map_or(0, |at| at + 1);
        format!(
            "line {}:{}: {reason}",
            before.matches('\n').count() + 1,
            column + 1
        )
    }

    fn assignment(&mut self) -> Result<Assignment, String> {
        let mut name = String::new();
        let is_letter = |ch: char| ch != '.' && is_word(ch);
        let mut token = self.next()?;
        while (token.starts_with(is_word) || matches!(token, "(" | ")"))
            && !(name.ends_with(is_letter) && token.starts_with(is_letter))
        {
            name.push_str(token);
            token = self.next()?;
        }
        if token != "=" || name_parts(&name).is_none() {
            return Err(self.error("expected the name of an option, and '='"));
        }
        let mut value = self.next()?.to_owned();
        match value.as_str() {
            "{" | "[" => value = self.aggregate(value)?,
            "-" if self.peek()?.starts_with(is_word) => value.push_str(self.next()?),
            _ if value.starts_with(['"', '\'']) => {
                while self.peek()?.starts_with(['"', '\'']) {
                    value.extend([" ", self.next()?]);
                }
            }
            _ if value.starts_with(is_word) => {}
            _ => return Err(self.error("expected the value of an option")),
        }
        Ok(Assignment { name, value })
    }

    /// Reads up to the bracket that closes `value`.
    fn aggregate(&mut self, mut value: String) -> Result<String, String> {
        let mut closers = vec![if value == "{" { "}" } else { "]" }];
        while let Some(closer) = closers.last() {
            let token = self.next()?;
            match token {
                "#" => {
                    let rest = &self.text[self.end..];
                    self.end += rest.find(['\n', '\r']).unwrap_or(rest.len());
                    continue;
                }
                "{" => closers.push("}"),
                "[" => closers.push("]"),
                "<" => closers.push(">"),
                ":" | "," | ";" | "/" | "(" | ")" | "=" => {}
                _ if token == *closer => closers.truncate(closers.len() - 1),
                _ if token.starts_with(is_word) || token.starts_with(['"', '\'']) => {}
                _ => return Err(self.error(&format!("expected '{closer}' in the value of an option"))),
            }
            value.extend([if matches!(token, ":" | ",") { "" } else { " " }, token]);
        }
        Ok(value)
    }
}
