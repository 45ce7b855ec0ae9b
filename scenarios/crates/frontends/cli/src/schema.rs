//! `rehearsal schema`: prints the JSON Schema for scenario files or for `--json` output.

use clap::Args;

use crate::json;
use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  # Write the schema for a TOML editor plugin, such as Taplo or Even Better TOML
  rehearsal schema > scenario.schema.json

To use it, put `#:schema scenario.schema.json` on the first line of a scenario.";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct SchemaArgs {
    /// Print the schema for `--json` output instead
    #[arg(long)]
    output: bool,
}

pub fn print(args: &SchemaArgs) -> Exit {
    terminal::print(&if args.output {
        json::SCHEMA.to_owned()
    } else {
        scenario::schema::to_json_text()
    });
    Exit::Pass
}
