//! Checks that the TypeScript types of the HTML report's data match the Rust types. As with
//! snapshots, `INSTA_UPDATE=always` regenerates them.

#![cfg(feature = "typescript")]

use std::collections::BTreeMap;
use std::fs;

use render::html::PageData;
use ts_rs::{Config, TS, TypeVisitor};

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../page/src/generated/report-types.ts");
const HEADER: &str = "// Generated from the Rust types by `reports/render/tests/typescript.rs`.\n";
const LOCALIZABLE: &str = "
/** `locales::Message`: plain text, an id of `simulator.ftl` with arguments, or a sequence. */
export type Localizable =
  string | { id: string, args?: { [name: string]: Localizable } } | Array<Localizable>;
";

/// Collects the declarations of a type and of all types that it contains.
struct Declarations {
    config: Config,
    by_name: BTreeMap<String, String>,
}

impl TypeVisitor for Declarations {
    fn visit<T: TS + ?Sized + 'static>(&mut self) {
        // Built-in types have no declaration.
        if T::output_path().is_none() {
            return;
        }
        let text = format!("\n{}export {}\n", T::docs().unwrap_or_default(), T::decl(&self.config));
        if self.by_name.insert(T::ident(&self.config), text).is_none() {
            T::visit_dependencies(self);
        }
    }
}

#[test]
fn the_typescript_types_are_current() {
    // JSON has no bigint.
    let config = Config::new().with_large_int("number");
    let mut declarations = Declarations { config, by_name: BTreeMap::new() };
    declarations.visit::<PageData<'static>>();
    let text =
        HEADER.to_owned() + LOCALIZABLE + &String::from_iter(declarations.by_name.into_values());
    if std::env::var("INSTA_UPDATE").is_ok_and(|update| update == "always") {
        fs::write(FILE, &text).expect("the workspace can be written");
    }
    let committed = fs::read_to_string(FILE).unwrap_or_default();
    assert!(committed == text, "{FILE} is outdated: run this test with INSTA_UPDATE=always");
}
