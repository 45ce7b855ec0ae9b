//! Compiles this crate a second time, as the shared object that the regular build embeds.

use std::env;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=src");
    println!("cargo::rustc-check-cfg=cfg(shared_object)");
    let variable = |name| env::var(name).expect("Cargo sets the variable");
    let target = variable("TARGET");
    if target != "x86_64-unknown-linux-gnu" {
        return;
    }
    let mut rustc = Command::new(variable("RUSTC"));
    rustc.args(["src/lib.rs", "--crate-name=preload", "--crate-type=cdylib", "--edition=2024"]);
    rustc.args(["--cfg=shared_object", "--target", &target, "--out-dir", &variable("OUT_DIR")]);
    rustc.args(["-Copt-level=2", "-Cpanic=abort", "-Clto", "-Cstrip=debuginfo"]);
    // The constructors of other libraries may start threads, so ours has to run before them.
    rustc.arg("-Clink-arg=-Wl,-z,initfirst");
    if let Ok(linker) = env::var("RUSTC_LINKER") {
        rustc.arg(format!("-Clinker={linker}"));
    }
    assert!(rustc.status().expect("rustc starts").success(), "the shared object does not compile");
}
