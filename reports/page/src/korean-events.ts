// The texts that the simulator writes, in Korean: events, their rules, steps, interruptions and
// failed checks. They arrive as finished English, so they are matched against the templates of
// `korean-events.txt`. A text can come from a link, so the matching never backtracks.

const LENGTH_MAX = 600;
const PLACEHOLDER = /\{\w+\}/g;

/** `literals` are the English before, between and after the placeholders. */
type Template = { literals: string[]; placeholders: string[]; korean: string };

/** Returns a function that translates by this table. It leaves what it does not know as it is. */
export function translatorOf(table: string): (text: string) => string {
  const templates = compile(table);
  const known = new Map<string, string>();
  const translate = (text: string): string => {
    if (text.length > LENGTH_MAX) return text;
    if (!known.has(text)) known.set(text, fill(text));
    return known.get(text)!;
  };
  const fill = (text: string): string => {
    for (const { literals, placeholders, korean } of templates) {
      const values = match(literals, text);
      if (!values) continue;
      return korean.replace(PLACEHOLDER, (name) => translate(values[placeholders.indexOf(name)]!));
    }
    return text;
  };
  return translate;
}

/** The templates, those with the most literal text first. */
function compile(table: string): Template[] {
  const lines = table.split(/\r?\n/).filter((line) => line && !line.startsWith("#"));
  const all: Template[] = [];
  for (let index = 0; index + 1 < lines.length; index += 2) {
    const english = lines[index]!;
    const placeholders = english.match(PLACEHOLDER) ?? [];
    all.push({ literals: english.split(PLACEHOLDER), placeholders, korean: lines[index + 1]! });
  }
  return all.sort((a, b) => b.literals.join("").length - a.literals.join("").length);
}

/** What stands between the literals, if the text begins with the first and ends with the last. */
function match(literals: string[], text: string): string[] | undefined {
  const first = literals[0]!;
  if (literals.length === 1) return text === first ? [] : undefined;
  if (!text.startsWith(first) || !text.endsWith(literals.at(-1)!)) return undefined;
  const values: string[] = [];
  let from = first.length;
  for (const [index, literal] of literals.slice(1).entries()) {
    const isLast = index === literals.length - 2;
    const to = isLast ? text.length - literal.length : text.indexOf(literal, from + 1);
    if (to <= from) return undefined;
    values.push(text.slice(from, to));
    from = to + literal.length;
  }
  return values;
}
