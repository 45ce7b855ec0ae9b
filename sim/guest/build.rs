//! Reports missing compiler flags. A `compile_error!` would be lost among the errors that follow.

use std::env::var_os;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let has_flags =
        var_os("CARGO_CFG_MADSIM").is_some() && var_os("CARGO_CFG_TOKIO_UNSTABLE").is_some();
    if cfg!(feature = "madsim") && !has_flags {
        for line in [
            "guests need two compiler flags. Add this line to .cargo/config.toml:",
            r#"target.'cfg(all())'.rustflags = ["--cfg", "madsim", "--cfg", "tokio_unstable"]"#,
            "If the line is already there, unset RUSTFLAGS, which overrides it.",
        ] {
            println!("cargo::error={line}");
        }
    }
}
