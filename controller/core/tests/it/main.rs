//! The controller from outside: transcripts, the rows of the rules, laws over random histories.

mod access;
mod beginning;
mod directories;
mod driver;
mod laws;
mod mutations;
mod registration;
mod rights;
mod script;
mod topics;
mod world;
