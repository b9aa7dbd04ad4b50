//! CLI usability: real-world files and arguments, tool output, and commands against an unhealthy cluster.

mod diagnosis;
mod tool_output;
mod transactions;
