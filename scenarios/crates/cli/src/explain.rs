//! `rehearsal explain-code`: explains a check, a known behaviour, or a diagnostic code with a wrong
//! and a right example.

use clap::Args;
use clap_complete::{CompletionCandidate, engine::ArgValueCandidates};
use cluster::diagnostic::codes::{self, Rule};
use rehearsal::check_list::{self, CheckDescription, KnownBehaviour};
use reports::style::{Paint, Style};

use crate::terminal::{self, Exit};

const EXAMPLES: &str = "\
Examples:
  rehearsal explain-code E0504
      why a scenario cannot be used
  rehearsal explain-code Z02
      what a finding about a cluster's files means
  rehearsal explain-code committed-record-lost
      what a check demands, and why
  rehearsal explain-code hanging-transaction
      a known behaviour of Kafka: its source, and what avoids it
  rehearsal explain-code
      all codes, checks and known behaviours";

#[derive(Args, Debug)]
#[command(after_help = EXAMPLES)]
pub struct ExplainArgs {
    /// Names of checks or known behaviours, or codes of errors, warnings or findings; without one,
    /// all are listed
    #[arg(value_name = "CODE", add = ArgValueCandidates::new(all_codes))]
    codes: Vec<String>,
}

fn all_codes() -> Vec<CompletionCandidate> {
    let candidate = |rule: Rule| CompletionCandidate::new(rule.code).help(Some(rule.title.into()));
    let of_check = |check: &CheckDescription| {
        CompletionCandidate::new(check.name).help(Some(check.rule.into()))
    };
    let known = KnownBehaviour::ALL.iter().map(|it| CompletionCandidate::new(it.name()));
    codes::all_rules().map(candidate).chain(check_list::all().map(of_check)).chain(known).collect()
}

pub fn explain(args: &ExplainArgs) -> Exit {
    let style = terminal::stdout_style();
    if args.codes.is_empty() {
        let line = |rule: Rule| style.wrap_after(&format!("{:7}", rule.code), rule.title);
        terminal::print(&codes::all_rules().map(line).collect::<String>());
        let line =
            |check: &CheckDescription| style.wrap_after(&format!("{:34}", check.name), check.rule);
        terminal::print(&format!("\n{}", check_list::all().map(line).collect::<String>()));
        let line = |behaviour: &KnownBehaviour| {
            let known = behaviour.description();
            let about = format!("A known behaviour of {} ({}).", known.affects, known.source);
            style.wrap_after(&format!("{:34}", known.name), &about)
        };
        terminal::print(&format!("\n{}", KnownBehaviour::ALL.iter().map(line).collect::<String>()));
        return Exit::Pass;
    }
    let mut exit = Exit::Pass;
    let mut texts = Vec::new();
    for code in &args.codes {
        match codes::find_rule(code) {
            Some(rule) => texts.push(render_rule(&rule, &style)),
            None if let Some(check) = check_list::find(code) => {
                texts.push(render_check(check, &style))
            }
            None if let Some(behaviour) = KnownBehaviour::named(code) => {
                texts.push(render_known(behaviour, &style));
            }
            None => {
                let mut similar = codes::similar_codes(code);
                let checks = check_list::all().map(|check| check.name);
                let names = checks.chain(KnownBehaviour::ALL.iter().map(|known| known.name()));
                similar.extend(names.filter(|name| name.contains(code.as_str())).take(3));
                let help = terminal::did_you_mean(&similar)
                    .unwrap_or_else(|| "`rehearsal explain-code` lists all codes".to_owned());
                terminal::print_error(&format!("there is no code `{code}`"), Some(&help));
                exit = Exit::Unusable;
            }
        }
    }
    terminal::print(&texts.join("\n"));
    exit
}

fn render_check(check: &CheckDescription, style: &Style) -> String {
    let heading = style.paint(Paint::Bold, &format!("{} (check)", check.name));
    let mut text = format!("{heading}\n{}", style.wrap_after("", check.rule));
    for paragraph in check.paragraphs() {
        text.push_str(&format!("\n{}", style.wrap_after("", &paragraph)));
    }
    if !check.exemptions.is_empty() {
        text.push_str("\nIt does not apply to a node, a partition or the cluster if\n");
    }
    for exemption in check.exemptions {
        text.push_str(&style.wrap_after("  - ", exemption.reason()));
    }
    text
}

fn render_known(behaviour: KnownBehaviour, style: &Style) -> String {
    let known = check_list::describe_known(behaviour);
    let heading = style.paint(Paint::Bold, &format!("{} (known behaviour)", known.name));
    let about = known.render("", style);
    let accept = style.wrap_after("", &known.how_to_accept());
    format!("{heading}\n{about}\n{accept}")
}

fn render_rule(rule: &Rule, style: &Style) -> String {
    let heading = format!("{} ({}): {}", rule.code, rule.severity, rule.title);
    let mut text = style.paint(Paint::Bold, &heading) + "\n";
    for paragraph in rule.explanation.split("\n\n") {
        text.push_str(&format!("\n{}", style.wrap_after("", paragraph)));
    }
    for (word, paint, example) in
        [("Wrong:", Paint::Failure, rule.wrong), ("Right:", Paint::Success, rule.right)]
    {
        text.push_str(&format!("\n{}\n\n{example}\n", style.paint(paint, word)));
    }
    text
}
