//! Files, arguments and answers as people meet them, and the command while something is wrong with the cluster.

mod answers;
mod files;
mod managing;
mod reading;
mod session;
mod transactions;
mod writing;
