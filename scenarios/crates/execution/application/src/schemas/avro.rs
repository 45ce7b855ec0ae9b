//! Parses Avro schemas and writes Avro's binary encoding.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{MAX_DEPTH, Result, error, mismatch, missing, one_of, put_zigzag, qualify, split_name};

/// Limits the values visited per sample: nested unions and defaults can take exponential time.
const MAX_STEPS: usize = 1_000_000;

/// Record, enum and fixed definitions by full name.
pub type Names = BTreeMap<String, Type>;

#[derive(Clone, Debug)]
pub enum Type {
    Primitive(String),
    Named(String),
    /// `fixed` if `size` is set, and a decimal if `scale` is set.
    Bytes {
        size: Option<u64>,
        scale: Option<u64>,
    },
    Enum(Vec<Value>),
    Record(Vec<Field>),
    Array(Box<Type>),
    Map(Box<Type>),
    Union(Vec<Type>),
}

#[derive(Clone, Debug)]
pub struct Field {
    name: String,
    kind: Type,
    default: Option<Value>,
}

impl Type {
    fn name(&self) -> &str {
        match self {
            Type::Primitive(name) | Type::Named(name) => name,
            Type::Bytes { .. } => "bytes",
            Type::Enum(_) => "enum",
            Type::Record(_) => "record",
            Type::Array(_) => "array",
            Type::Map(_) => "map",
            Type::Union(_) => "union",
        }
    }
}

/// Parses the type at field path `at`, and adds its definitions to `names`.
pub fn parse(json: &Value, namespace: &str, at: &str, names: &mut Names) -> Result<Type> {
    if let Some(branches) = json.as_array() {
        let branches = branches.iter().map(|branch| parse(branch, namespace, at, names));
        return branches.collect::<Result<_>>().map(Type::Union);
    }
    let invalid = |key| error(format!("{at}: missing or invalid `{key}`"), "fix the declaration");
    let list = |key| json[key].as_array().ok_or_else(|| invalid(key));
    let scale = (json["logicalType"] == "decimal").then(|| json["scale"].as_u64().unwrap_or(0));
    let kind = json.as_str().or(json["type"].as_str()).ok_or_else(|| invalid("type"))?;
    Ok(match kind {
        "null" | "boolean" | "int" | "long" | "float" | "double" | "string" => {
            Type::Primitive(kind.into())
        }
        "bytes" => Type::Bytes { size: None, scale },
        "array" => Type::Array(parse(&json["items"], namespace, at, names)?.into()),
        "map" => Type::Map(parse(&json["values"], namespace, at, names)?.into()),
        "record" | "error" | "enum" | "fixed" => {
            let name = json["name"].as_str().ok_or_else(|| invalid("name"))?;
            let namespace = json["namespace"].as_str().unwrap_or(namespace);
            let name = qualify(if name.contains('.') { "" } else { namespace }, name);
            // The placeholder lets a record refer to itself.
            if names.insert(name.clone(), Type::Record(Vec::new())).is_some() {
                return Err(error(format!("{at}: `{name}` is redefined"), "refer to it by name"));
            }
            let parse_field = |field: &Value| {
                let key = field["name"].as_str().ok_or_else(|| invalid("name"))?;
                let kind = parse(&field["type"], split_name(&name).0, &qualify(at, key), names)?;
                Ok(Field { name: key.into(), kind, default: field.get("default").cloned() })
            };
            let size = json["size"].as_u64().ok_or_else(|| invalid("size"));
            let definition = match kind {
                "enum" => Type::Enum(list("symbols")?.clone()),
                "fixed" => Type::Bytes { size: Some(size?), scale },
                _ => Type::Record(list("fields")?.iter().map(parse_field).collect::<Result<_>>()?),
            };
            names.insert(name.clone(), definition);
            Type::Named(name)
        }
        _ => {
            let candidates = [qualify(namespace, kind), kind.into()];
            let name = candidates.into_iter().find(|name| names.contains_key(name));
            let hint = "define the type in this file before its first use";
            Type::Named(name.ok_or_else(|| error(format!("{at}: unknown type `{kind}`"), hint))?)
        }
    })
}

pub fn encode(out: &mut Vec<u8>, names: &Names, root: &Type, value: &Value) -> Result<()> {
    Encoder { out, names, steps: 0, in_default: false }.put(root, value, "$", 0)
}

struct Encoder<'a> {
    out: &'a mut Vec<u8>,
    names: &'a Names,
    steps: usize,
    /// A decimal's default is raw bytes, even if those bytes are ASCII digits.
    in_default: bool,
}

impl Encoder<'_> {
    fn put(&mut self, kind: &Type, value: &Value, at: &str, depth: usize) -> Result<()> {
        self.steps += 1;
        if depth > MAX_DEPTH || self.steps > MAX_STEPS {
            self.steps = MAX_STEPS;
            let hint = "simplify the sample and check for recursive defaults";
            return Err(error(format!("{at:.60}: value is too large or too deep"), hint));
        }
        match (kind, value) {
            (Type::Named(name), _) => self.put(&self.names[name], value, at, depth)?,
            (Type::Union(branches), _) => self.put_union(branches, value, at, depth + 1)?,
            (Type::Primitive(name), _) => {
                put_primitive(self.out, name, value).ok_or_else(|| mismatch(at, value, name))?
            }
            (&Type::Bytes { size, scale }, _) => {
                let scale = scale.filter(|_| !(self.in_default && value.is_string()));
                put_bytes(self.out, value, size, scale).ok_or_else(|| {
                    let base = size.map_or("bytes".into(), |size| format!("fixed({size})"));
                    let form = scale.map_or("a Latin-1 string".into(), |scale| {
                        format!("a decimal of scale {scale}")
                    });
                    mismatch(at, value, &format!("{base}, written as {form}"))
                })?;
            }
            (Type::Enum(symbols), _) => match symbols.iter().position(|symbol| symbol == value) {
                Some(index) => put_zigzag(self.out, index as i64),
                None => return Err(one_of(format!("{at}: unknown symbol {value}"), symbols)),
            },
            (Type::Record(fields), Value::Object(object)) => {
                let known = || fields.iter().map(|field| &field.name);
                if let Some(key) = object.keys().find(|key| !known().any(|name| name == *key)) {
                    return Err(one_of(format!("{at}.{key}: unknown field"), known()));
                }
                let in_default = self.in_default;
                for field in fields {
                    let at = qualify(at, &field.name);
                    let given = object.get(&field.name);
                    let value = given.or(field.default.as_ref()).ok_or_else(|| missing(&at))?;
                    self.in_default |= given.is_none();
                    let result = self.put(&field.kind, value, &at, depth + 1);
                    self.in_default = in_default;
                    result?;
                }
            }
            (Type::Array(kind), Value::Array(items)) => {
                put_zigzag(self.out, items.len() as i64);
                for (index, item) in items.iter().enumerate() {
                    self.put(kind, item, &format!("{at}[{index}]"), depth + 1)?;
                }
                self.out.extend((!items.is_empty()).then_some(0));
            }
            (Type::Map(kind), Value::Object(entries)) => {
                put_zigzag(self.out, entries.len() as i64);
                for (key, item) in entries {
                    put_string(self.out, key);
                    self.put(kind, item, &qualify(at, key), depth + 1)?;
                }
                self.out.extend((!entries.is_empty()).then_some(0));
            }
            _ => return Err(mismatch(at, value, kind.name())),
        }
        Ok(())
    }

    /// Tries the branch that `{"type": value}` names, then every branch in order.
    fn put_union(
        &mut self,
        branches: &[Type],
        value: &Value,
        at: &str,
        depth: usize,
    ) -> Result<()> {
        let wrapper = value.as_object().filter(|object| object.len() == 1 && !self.in_default);
        let tagged = branches.iter().map(Type::name).enumerate().filter_map(|(index, name)| {
            Some((index, wrapper?.get(name).or(wrapper?.get(split_name(name).1))?))
        });
        let start = self.out.len();
        let mut first_error = None;
        for (index, value) in tagged.chain((0..branches.len()).map(|index| (index, value))) {
            if branches[index].name() == "null" && !value.is_null() {
                continue;
            }
            put_zigzag(self.out, index as i64);
            match self.put(&branches[index], value, at, depth) {
                Err(error) if self.steps < MAX_STEPS => first_error.get_or_insert(error),
                result => return result,
            };
            self.out.truncate(start);
        }
        let mut error = first_error.unwrap_or_else(|| mismatch(at, value, "null"));
        let names: Vec<_> = branches.iter().map(Type::name).collect();
        error.hint += &format!(" ({at} is a union of {})", names.join(", "));
        Err(error)
    }
}

fn put_primitive(out: &mut Vec<u8>, name: &str, value: &Value) -> Option<()> {
    match name {
        "null" => value.as_null()?,
        "boolean" => out.push(value.as_bool()?.into()),
        "int" => put_zigzag(out, i32::try_from(value.as_i64()?).ok()?.into()),
        "long" => put_zigzag(out, value.as_i64()?),
        "float" => out.extend((value.as_f64()? as f32).to_le_bytes()),
        "double" => out.extend(value.as_f64()?.to_le_bytes()),
        _ => put_string(out, value.as_str()?),
    }
    Some(())
}

fn put_string(out: &mut Vec<u8>, text: &str) {
    put_zigzag(out, text.len() as i64);
    out.extend(text.bytes());
}

fn put_bytes(
    out: &mut Vec<u8>,
    value: &Value,
    size: Option<u64>,
    scale: Option<u64>,
) -> Option<()> {
    let text = value.as_str().map_or_else(|| value.to_string(), String::from);
    let bytes = match scale {
        Some(scale) if text.parse::<f64>().is_ok() => decimal(&text, size, scale)?,
        _ => value.as_str()?.chars().map(|c| u8::try_from(c).ok()).collect::<Option<_>>()?,
    };
    match size {
        None => put_zigzag(out, bytes.len() as i64),
        Some(size) if size != bytes.len() as u64 => return None,
        Some(_) => {}
    }
    out.extend(bytes);
    Some(())
}

/// Returns the unscaled value in big-endian two's complement, or `None` if digits would be lost.
fn decimal(text: &str, size: Option<u64>, scale: u64) -> Option<Vec<u8>> {
    let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let fraction = fraction.trim_end_matches('0');
    let shift = scale as i128 + exponent.parse::<i32>().ok()? as i128 - fraction.len() as i128;
    let digits: i128 = format!("{whole}{fraction}").parse().ok()?;
    let unscaled = digits.checked_mul(10i128.checked_pow(shift.try_into().ok()?)?)?;
    let needed = (128 - unscaled.max(!unscaled).leading_zeros()) / 8 + 1;
    let length = needed.max(u8::try_from(size.unwrap_or(0)).ok()?.into());
    Some((0..length).rev().map(|index| (unscaled >> (8 * index).min(127)) as u8).collect())
}
