//! Recovery from crashes, lost metadata and lost objects deletes nothing that is intact.

mod crashes;
mod object_store;
mod retention;
