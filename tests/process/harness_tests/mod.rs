//! Tests of the harness itself.

mod installed_tools;
mod output_parsers;
