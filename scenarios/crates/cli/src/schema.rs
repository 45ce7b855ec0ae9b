//! `rehearsal schema`: the JSON Schema of scenario files, for editors.

use clap::Args;

use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  rehearsal schema > scenario.schema.json
      for editors that read TOML with a schema (Taplo, Even Better TOML): write
      `#:schema scenario.schema.json` into the first line of a scenario";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct SchemaArgs {}

pub fn print(_: &SchemaArgs) -> Exit {
    terminal::print(&scenario::schema::to_json_text());
    Exit::Pass
}
