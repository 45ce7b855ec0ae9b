//! Converts between JSON and the values that `apache-avro` encodes and decodes. The library's own
//! conversion has no decimals, cannot name a union's branch, and does not say which field is wrong.

use std::path::Path;

use apache_avro::reader::datum::GenericDatumReader;
use apache_avro::schema::{InnerDecimalSchema, ResolvedSchema, SchemaKind};
use apache_avro::types::Value as Datum;
use apache_avro::writer::datum::GenericDatumWriter;
use apache_avro::{BigDecimal, Decimal, Schema};
use serde_json::{Map, Value, json};

use super::{MAX_DEPTH, References, Result, SchemaError};
use super::{avro_file, error, missing, one_of, parse_json};

/// Limits the values visited per sample: nested unions and defaults can take exponential time.
const MAX_STEPS: usize = 1_000_000;
/// Limits the memory of a decoded value: a few bytes can announce billions of nulls.
const MAX_DECODED_BYTES: usize = 16 << 20;
/// Printing a decimal takes quadratic time.
const MAX_DECIMAL_BYTES: usize = 512;

#[derive(Clone, Debug)]
pub struct Avro {
    schema: Box<Schema>,
    text: String,
}

impl Avro {
    pub fn load(path: &Path, text: &str) -> Result<Avro> {
        Self::new(text, avro_file::siblings(path).iter().map(String::as_str))
    }

    pub fn parse(text: &str, references: &References) -> Option<Avro> {
        Self::new(text, references.values().copied()).ok()
    }

    fn new<'a>(text: &str, others: impl Iterator<Item = &'a str>) -> Result<Avro> {
        let others: Vec<Value> = others.filter_map(|text| text.parse().ok()).collect();
        let mut json = parse_json(text.as_bytes(), "schema")?;
        avro_file::inline(&mut json, &others)?;
        let text = json.to_string();
        avro_file::relax(&mut json)?;
        let schema = Schema::parse_str(&json.to_string())?;
        ResolvedSchema::new(&schema)?;
        Ok(Avro { schema: schema.into(), text })
    }

    /// The schema, including the types that it uses from other files.
    pub fn text(&self) -> &str {
        &self.text
    }

    pub fn type_name(&self) -> Option<String> {
        Some(self.schema.name()?.fullname(None))
    }

    pub fn encode(&self, sample: &Value) -> Result<Vec<u8>> {
        let names = ResolvedSchema::new(&self.schema)?;
        let mut converter = SampleConverter { names: &names, steps: 0, in_default: false };
        write(&names, &self.schema, converter.convert(&self.schema, sample, "$", 0)?)
    }

    pub fn decode(&self, mut bytes: &[u8]) -> Option<Value> {
        // This setting is process-wide. The library limits the nesting by default.
        apache_avro::util::max_allocation_bytes(MAX_DECODED_BYTES);
        let reader = GenericDatumReader::builder(&self.schema).build().ok()?;
        let datum = reader.read_value(&mut bytes).ok()?;
        if !bytes.is_empty() {
            return None;
        }
        to_json(&ResolvedSchema::new(&self.schema).ok()?, &self.schema, datum)
    }
}

impl From<apache_avro::Error> for SchemaError {
    fn from(cause: apache_avro::Error) -> Self {
        error(format!("invalid schema: {cause}"), "fix the declaration")
    }
}

fn write(names: &ResolvedSchema, schema: &Schema, datum: Datum) -> Result<Vec<u8>> {
    let writer = GenericDatumWriter::builder(schema).resolved_schemata(names.clone());
    Ok(writer.validate(false).build()?.write_value_to_vec(datum)?)
}

fn to_json(names: &ResolvedSchema, schema: &Schema, datum: Datum) -> Option<Value> {
    match (schema, datum) {
        (Schema::Ref { name }, datum) => to_json(names, names.get_names().get(name)?, datum),
        (Schema::Union(union), Datum::Union(index, datum)) => {
            let branch = union.variants().get(index as usize)?;
            let value = to_json(names, branch, *datum)?;
            // Values of different branches can have the same JSON form.
            let choices = union.variants().len() - usize::from(union.is_nullable());
            Some(if choices == 1 || value.is_null() { value } else { json!({name(branch): value}) })
        }
        (Schema::Record(record), Datum::Record(values)) => (record.fields.iter().zip(values))
            .map(|(field, (key, datum))| Some((key, to_json(names, &field.schema, datum)?)))
            .collect(),
        (Schema::Array(array), Datum::Array(items)) => {
            items.into_iter().map(|item| to_json(names, &array.items, item)).collect()
        }
        (Schema::Map(map), Datum::Map(entries)) => (entries.into_iter())
            .map(|(key, datum)| Some((key, to_json(names, &map.types, datum)?)))
            .collect(),
        (Schema::Decimal(schema), Datum::Decimal(unscaled)) => {
            if Vec::<u8>::try_from(&unscaled).ok()?.len() > MAX_DECIMAL_BYTES {
                return None;
            }
            let scale = u8::try_from(schema.scale).ok()?;
            Some(json!(BigDecimal::new(unscaled.into(), scale.into()).to_plain_string()))
        }
        (_, Datum::Bytes(bytes) | Datum::Fixed(_, bytes)) => {
            Some(Value::String(bytes.into_iter().map(char::from).collect()))
        }
        (_, Datum::Float(number)) if !number.is_finite() => Some(json!(number.to_string())),
        (_, Datum::Double(number)) if !number.is_finite() => Some(json!(number.to_string())),
        (_, datum) => datum.try_into().ok(),
    }
}

/// The name that identifies a type in a union.
fn name(schema: &Schema) -> String {
    match schema.name() {
        Some(name) => name.fullname(None),
        None if matches!(schema, Schema::Decimal(_)) => "bytes".into(),
        None => format!("{:?}", SchemaKind::from(schema)).to_lowercase(),
    }
}

struct SampleConverter<'a> {
    names: &'a ResolvedSchema<'a>,
    steps: usize,
    /// A decimal's default is raw bytes, even if those bytes are ASCII digits.
    in_default: bool,
}

impl SampleConverter<'_> {
    /// Converts the value at field path `at`.
    fn convert(&mut self, schema: &Schema, value: &Value, at: &str, depth: usize) -> Result<Datum> {
        self.steps += 1;
        if depth > MAX_DEPTH || self.steps > MAX_STEPS {
            self.steps = MAX_STEPS;
            let hint = "simplify the sample and check for recursive defaults";
            return Err(error(format!("{at:.60}: value is too large or too deep"), hint));
        }
        match (schema, value) {
            (Schema::Ref { name }, _) => match self.names.get_names().get(name) {
                Some(schema) => self.convert(schema, value, at, depth),
                None => Err(error(format!("{at}: unknown type `{name}`"), "use its full name")),
            },
            (Schema::Union(union), _) => self.union(union.variants(), value, at, depth + 1),
            (Schema::Enum(schema), _) => match schema.symbols.iter().find(|name| value == *name) {
                Some(symbol) => Ok(Datum::String(symbol.clone())),
                None => Err(one_of(format!("{at}: unknown symbol {value}"), &schema.symbols)),
            },
            (Schema::Record(record), Value::Object(object)) => {
                let known = || record.fields.iter().map(|field| &field.name);
                if let Some(key) = object.keys().find(|key| !known().any(|name| name == *key)) {
                    return Err(one_of(format!("{at}.{key}: unknown field"), known()));
                }
                let in_default = self.in_default;
                let mut fields = Vec::new();
                for field in &record.fields {
                    let at = format!("{at}.{}", field.name);
                    let given = object.get(&field.name);
                    let default = field.custom_attributes.get(avro_file::DEFAULT);
                    let value = given.or(default).ok_or_else(|| missing(&at))?;
                    self.in_default |= given.is_none();
                    let result = self.convert(&field.schema, value, &at, depth + 1);
                    self.in_default = in_default;
                    fields.push((field.name.clone(), result?));
                }
                Ok(Datum::Record(fields))
            }
            (Schema::Array(array), Value::Array(items)) => {
                let items = items.iter().enumerate().map(|(index, item)| {
                    self.convert(&array.items, item, &format!("{at}[{index}]"), depth + 1)
                });
                items.collect::<Result<_>>().map(Datum::Array)
            }
            (Schema::Map(map), Value::Object(object)) => {
                self.map(&map.types, object, at, depth + 1)
            }
            _ => self.scalar(schema, value).ok_or_else(|| mismatch(at, value, schema)),
        }
    }

    /// The library writes a `Datum::Map` in hash order, so this has it write one entry at a time,
    /// and returns a `Datum::Fixed`, which it copies unchanged.
    fn map(
        &mut self,
        schema: &Schema,
        entries: &Map<String, Value>,
        at: &str,
        depth: usize,
    ) -> Result<Datum> {
        let mut bytes = write(self.names, &Schema::Long, Datum::Long(entries.len() as i64))?;
        for (key, value) in entries {
            let datum = self.convert(schema, value, &format!("{at}.{key}"), depth)?;
            bytes.extend(write(self.names, &Schema::String, key.as_str().into())?);
            bytes.extend(write(self.names, schema, datum)?);
        }
        if !entries.is_empty() {
            bytes.push(0);
        }
        Ok(Datum::Fixed(bytes.len(), bytes))
    }

    /// Tries the branch that `{"type": value}` names, then every branch in order.
    fn union(
        &mut self,
        branches: &[Schema],
        value: &Value,
        at: &str,
        depth: usize,
    ) -> Result<Datum> {
        let names: Vec<_> = branches.iter().map(name).collect();
        let wrapper = value.as_object().filter(|object| object.len() == 1 && !self.in_default);
        let tagged = names.iter().enumerate().filter_map(|(index, name)| {
            Some((index, wrapper?.get(name).or(wrapper?.get(name.rsplit('.').next()?))?))
        });
        let mut first_error = None;
        for (index, value) in tagged.chain((0..branches.len()).map(|index| (index, value))) {
            if matches!(branches[index], Schema::Null) && !value.is_null() {
                continue;
            }
            match self.convert(&branches[index], value, at, depth) {
                Err(error) if self.steps < MAX_STEPS => first_error.get_or_insert(error),
                result => return Ok(Datum::Union(index as u32, result?.into())),
            };
        }
        let mut error = first_error.unwrap_or_else(|| mismatch(at, value, &Schema::Null));
        error.hint += &format!(" ({at} is a union of {})", names.join(", "));
        Err(error)
    }

    fn scalar(&self, schema: &Schema, value: &Value) -> Option<Datum> {
        Some(match schema {
            Schema::Null => value.as_null()?.into(),
            Schema::Boolean => value.as_bool()?.into(),
            Schema::Int => Datum::Int(value.as_i64()?.try_into().ok()?),
            Schema::Long => value.as_i64()?.into(),
            Schema::Float => Datum::Float(value.as_f64()? as f32),
            Schema::Double => value.as_f64()?.into(),
            Schema::String => value.as_str()?.into(),
            Schema::Bytes => latin1(value)?.into(),
            Schema::Fixed(fixed) => latin1(value).filter(|bytes| bytes.len() == fixed.size)?.into(),
            Schema::Decimal(schema) => {
                let size = match &schema.inner {
                    InnerDecimalSchema::Fixed(fixed) => Some(fixed.size),
                    InnerDecimalSchema::Bytes => None,
                };
                let text = value.as_str().map_or_else(|| value.to_string(), String::from);
                let is_raw = (self.in_default && value.is_string()) || text.parse::<f64>().is_err();
                let bytes = if is_raw { latin1(value) } else { decimal(&text, size, schema.scale) };
                let bytes = bytes.filter(|bytes| size.is_none_or(|size| size == bytes.len()))?;
                Decimal::new(bytes).ok()?.into()
            }
            _ => return None,
        })
    }
}

fn mismatch(at: &str, value: &Value, schema: &Schema) -> SchemaError {
    let expected = match schema {
        Schema::Bytes => "a Latin-1 string".into(),
        Schema::Fixed(fixed) => format!("a Latin-1 string of length {}", fixed.size),
        Schema::Decimal(decimal) => {
            format!("a decimal of precision {} and scale {}", decimal.precision, decimal.scale)
        }
        _ => format!("a value of type {}", name(schema)),
    };
    error(format!("{at}: invalid value {:.60}", value.to_string()), format!("use {expected}"))
}

fn latin1(value: &Value) -> Option<Vec<u8>> {
    value.as_str()?.chars().map(|c| u8::try_from(c).ok()).collect()
}

/// Returns the unscaled value in big-endian two's complement, or `None` if digits would be lost.
fn decimal(text: &str, size: Option<usize>, scale: usize) -> Option<Vec<u8>> {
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
