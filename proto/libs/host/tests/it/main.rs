//! Tests of the real and the simulated disk.

mod disks;
mod moved;
