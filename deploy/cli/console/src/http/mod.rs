//! The HTTP server: `server` accepts connections, `routes` maps paths to pages, `guard` rejects requests from other
//! sites, `authentication` finds or opens the session, and `response` renders a page.

mod authentication;
mod guard;
mod response;
mod routes;
mod server;

pub use server::serve;
