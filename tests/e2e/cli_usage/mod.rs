//! Files, arguments and answers as people meet them, and the command while something is wrong with the cluster.

mod files;
mod managing;
mod reading;
mod session;
mod tool_output;
mod transactions;
mod writing;
