//! Runs the target that `FUZZ_TARGET` names under libFuzzer, after writing its seeds to the directory `FUZZ_CORPUS`.
#![no_main]

use std::path::Path;
use std::sync::LazyLock;
use std::time::{Duration, Instant};
use std::{env, fs};

use fuzz::{TARGETS, Target};

/// The CPU time for one input of at most 64 KiB, in a build that is instrumented and hardly optimised.
const CPU_TIME_MAX: Duration = Duration::from_millis(500);

static TARGET: LazyLock<&Target> = LazyLock::new(|| {
    let name = env::var("FUZZ_TARGET").expect("FUZZ_TARGET must be set");
    let target = TARGETS.iter().find(|target| target.name == name);
    target.expect("FUZZ_TARGET must name a file in src/targets")
});

fn write_seeds() {
    let Some(corpus) = env::var_os("FUZZ_CORPUS") else {
        return;
    };
    for (index, seed) in (TARGET.seeds)().iter().enumerate() {
        fs::write(Path::new(&corpus).join(format!("seed-{index}")), seed).expect("cannot write a seed");
    }
}

fn thread_cpu_time() -> Duration {
    let text = fs::read_to_string("/proc/thread-self/schedstat").expect("cannot read the CPU time");
    let nanos = text.split(' ').next().and_then(|nanos| nanos.parse().ok());
    Duration::from_nanos(nanos.expect("the first field must be a number"))
}

libfuzzer_sys::fuzz_target!(init: write_seeds(), |input: &[u8]| {
    let started_at = Instant::now();
    TARGET.check(input);
    // The elapsed time is cheap to read, but includes the load of the machine.
    if started_at.elapsed() > CPU_TIME_MAX {
        let before = thread_cpu_time();
        TARGET.check(input);
        let used = thread_cpu_time() - before;
        assert!(used <= CPU_TIME_MAX, "{} bytes took {used:?}", input.len());
    }
});
