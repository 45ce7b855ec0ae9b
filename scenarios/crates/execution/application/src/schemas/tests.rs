//! Checks encodings against bytes from Python's fastavro, protobuf and confluent-kafka packages,
//! and that decoding reverses them.

use serde_json::json;

use super::*;

const AVRO: &str = r#"{"type":"record","name":"Order","namespace":"shop","fields":[
  {"name":"id","type":{"type":"long","logicalType":"timestamp-millis"}},
  {"name":"state","type":{"type":"enum","name":"State","symbols":["A","B"]},"default":"B"},
  {"name":"price","type":{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}},
  {"name":"tax","type":
    {"type":"fixed","name":"x.Tax","size":4,"logicalType":"decimal","precision":9,"scale":1}},
  {"name":"any","type":{"type":"array","items":
    ["null","boolean","int","long","double","string",{"type":"map","values":"float"}]}},
  {"name":"next","type":["null","Order"],"default":null}]}"#;
const COMMON: &str = r#"syntax = "proto2"; package common;
message C { required int32 a = 1 [default = 3]; repeated int32 b = 2;
  repeated sint32 c = 3 [packed = true]; extensions 10 to max [declaration = { number: 10 }]; }"#;
const PROTO: &str = r#"syntax = "proto3"; package shop; /* } */ option java_package = "a//b";
import "common/c.proto"; import "google/protobuf/timestamp.proto";
import "google/protobuf/wrappers.proto"; service S { rpc Get(Order) returns (Order) {} }
message Order { message Line { string sku = 1; } enum E { A = 0; B = -1; } // comment
  int32 order_id = 1; int64 b = 2; uint32 c = 3; uint64 d = 4; sint32 e = 5; sint64 f = 6;
  fixed32 g = 7; fixed64 h = 8; sfixed32 i = 9; sfixed64 j = 10; float k = 11; double l = 12;
  bool m = 13; bytes n = 14; repeated E o = 15; map<int32, Line> p = 0x10; optional int32 q = 17;
  oneof choice { string r = 18; int32 s = 19; } .common.C t = 20;
  google.protobuf.Timestamp u = 21; google.protobuf.BoolValue v = 22; }"#;
const SIBLING: &str = r#"{"type":"record","name":"S","namespace":"x","fields":[
  {"name":"id","type":{"type":"string","logicalType":"uuid"},"default":null}]}"#;
const EVENT: &str = r#"syntax = "proto3"; import "absent.proto"; import "google/protobuf/any.proto";
import "google/protobuf/struct.proto"; import "google/protobuf/duration.proto";
message Event { int64 event_id = 1 [(absent.rule).min = 1]; google.protobuf.Any any = 2;
  google.protobuf.Struct data = 3; google.protobuf.Duration age = 4; Event next = 5; }"#;

fn load(reference: &str, text: &str) -> Result<Schema> {
    let root = tempfile::tempdir().expect("a temporary directory");
    let name = reference.split('#').next().unwrap_or_default();
    let files = [("common", "c.proto", COMMON), ("shop", "s.avsc", SIBLING), ("shop", name, text)];
    for (directory, name, text) in files {
        std::fs::create_dir_all(root.path().join(directory)).expect("writable");
        std::fs::write(root.path().join(directory).join(name), text).expect("writable");
    }
    Schema::load(&format!("{}/shop/{reference}", root.path().display()))
}

fn hex(reference: &str, text: &str, sample: &str, id: Option<u32>) -> Result<String> {
    let bytes = load(reference, text)?.encode(sample.as_bytes(), id)?;
    Ok(bytes.iter().map(|byte| format!("{byte:02x}")).collect())
}

#[test]
fn avro_matches_fastavro() -> Result<()> {
    let sample = r#"{"id":-5,"price":"1.28","tax":-0.5,
        "any":[null,true,{"int":1},4294967296,0.5,"é",{"k":1.5}],
        "next":{"shop.Order":{"id":1,"state":"A","price":0,"tax":3,"any":[]}}}"#;
    let expected = "0902040080fffffffb0e000201040206808080802008000000000000e03f0a04c3a90c02026b00\
        00c03f000002020002000000001e0000";
    assert_eq!(hex("o.avsc", AVRO, sample, None)?, expected);
    Ok(())
}

#[test]
fn protobuf_matches_python() -> Result<()> {
    let sample = r#"{"orderId":-1,"b":"-2","c":3,"d":18446744073709551615,"e":-5,"f":-6,"g":7,
        "h":8,"i":-9,"j":-10,"k":0.1,"l":2.5,"m":false,"n":"AP8=","o":["A","B"],"q":0,"r":"",
        "p":{"4":{"sku":"x"}},"t":{"a":0,"b":[1,2],"c":[-1,2]},
        "u":"1970-01-01T00:00:01Z","v":false}"#;
    let expected = "08ffffffffffffffffff0110feffffffffffffffff01180320ffffffffffffffffff012809300b\
        3d070000004108000000000000004df7ffffff51f6ffffffffffffff5dcdcccc3d610000000000\
        000440720200ff7a0b00ffffffffffffffffff01820107080412030a0178880100920100a2010a\
        0800100110021a020104aa01020801b20100";
    assert_eq!(hex("o.proto", PROTO, sample, None)?, expected);
    assert_eq!(hex("o.proto", PROTO, sample, Some(7))?, format!("000000000700{expected}"));
    assert_eq!(hex("o.proto#Line", PROTO, r#"{"sku":"x"}"#, Some(7))?, "00000000070400000a0178");
    Ok(())
}

#[test]
fn errors_name_their_location() {
    let endless = r#"{"type":"record","name":"R","fields":[{"name":"r","type":"R","default":{}}]}"#;
    for (file, text, sample, expected) in [
        ("o.avsc", AVRO, r#"{"di":1}"#, "o.avsc: $.di: unknown field"),
        ("o.avsc", AVRO, r#"{"id":1,"price":0.001}"#, "$.price: invalid value"),
        ("o.avsc", endless, "{}", "too deep"),
        ("o.proto", PROTO, r#"{"t":{"z":1}}"#, "$.t: unrecognized field name 'z'"),
        ("o.proto", PROTO, r#"{"t":{}}"#, "$.t.a: missing"),
        ("o.proto", PROTO, r#"{"r":"","s":1}"#, "oneof 'choice'"),
        ("o.proto", "message M {\nint32 a = 1 }", "{}", "line 2: expected ';'"),
        ("o.proto", PROTO, r#"{"u":"today"}"#, "$.u: "),
        ("o.proto", "edition = '2023';", "{}", "editions are not supported"),
        ("o.proto", "message M {\noptional X a = 1; }", "{}", "o.proto: line 2: "),
        ("o.proto", "import 'x.proto'; message M { optional X a = 1; }", "{}", "copy x.proto"),
        ("o.avsc", r#""X""#, "{}", "unknown type `X`"),
        ("o.proto", &"message M {".repeat(9999), "{}", "nested"),
    ] {
        let message = hex(file, text, sample, None).expect_err(expected).to_string();
        assert!(message.contains(expected), "{message}");
    }
}

#[test]
fn registry_serves_registered_schemas() -> Result<()> {
    let mut registry = Registry::default();
    assert_eq!(registry.register("a/b", &load("o.avsc", AVRO)?), 1);
    assert_eq!(registry.register("p", &load("o.proto", PROTO)?), 3);
    let body = json!({"schema": AVRO.replace('\n', "")}).to_string();
    for (method, path, status, expected) in [
        ("POST", "/subjects/a%2Fb?normalize=false", 200, r#""id":1"#),
        ("POST", "/subjects/c/versions", 200, r#""id":1"#),
        ("GET", "/schemas/ids/1/subjects", 200, r#"["a/b","c"]"#),
        ("GET", "/subjects/p/versions/latest", 200, r#""subject":"common/c.proto""#),
        ("GET", "/schemas/ids/3?format=serialized", 200, "CgdvLnByb3Rv"),
        ("GET", "/subjects/x/versions", 404, "40401"),
        ("GET", "/subjects/p/versions/2", 404, "40402"),
        ("GET", "/schemas/ids/0", 404, "40403"),
    ] {
        let response = registry.handle(method, path, body.as_bytes());
        assert!(response.0 == status && response.1.contains(expected), "{path}: {response:?}");
        assert!(Registry::serves(path), "{path}");
    }
    assert!(!["/", "/config", "/subjects/42"].into_iter().any(Registry::serves));
    Ok(())
}

#[test]
fn message_indexes_do_not_count_map_entries() -> Result<()> {
    let schema = load("o.proto#N", "message M { map<int32, int32> m = 1; message N {} }")?;
    let bytes = schema.encode(b"{}", Some(1))?;
    assert_eq!(bytes, [0, 0, 0, 0, 1, 4, 0, 0]);
    assert_eq!(schema.decode(&bytes), Some(json!({})));
    let Format::Protobuf(source) = schema.format else { unreachable!() };
    let served = Protobuf::parse(&source.files()[0].descriptor, &References::new());
    assert_eq!(served.expect("a valid descriptor").decode(&bytes[5..], true), Some(json!({})));
    Ok(())
}

#[test]
fn encoding_is_deterministic_and_decoding_reverses_it() -> Result<()> {
    let map = Value::from_iter(('a'..='z').map(|key| (key, 1.5)));
    let any = json!({"@type": "type.googleapis.com/Event", "event_id": 0, "data": map});
    let order = json!({"id": 1, "state": "A", "price": "1.28", "tax": "-0.5", "next": null,
        "any": [null, {"int": 1}, {"long": 1}, {"map": map}]});
    for (file, text, sample) in [
        ("o.avsc", AVRO, order),
        ("o.avsc", r#"{"type":"map","values":"x.S"}"#, json!({"a": {"id": "7"}})),
        ("o.proto", EVENT, json!({"event_id": i64::MAX, "any": any, "data": map, "age": "2s"})),
        ("o.proto#Line", PROTO, json!({"sku": ""})),
        ("o.json", "{}", json!({"a": 1})),
    ] {
        let schema = load(file, text)?;
        let mut registry = Registry::default();
        for id in [None, Some(registry.register("s", &schema))] {
            let mut bytes = schema.encode(sample.to_string().as_bytes(), id)?;
            assert_eq!(schema.encode(sample.to_string().as_bytes(), id)?, bytes);
            assert_eq!(schema.decode(&bytes).as_ref(), Some(&sample));
            assert_eq!(registry.decode(&bytes).as_ref(), id.and(Some(&sample)));
            // In Protobuf, this is the unknown field 15.
            bytes.extend([0x78, 1]);
            assert_eq!(schema.decode(&bytes).or(registry.decode(&bytes)), None);
        }
    }
    Ok(())
}

#[test]
fn registry_decodes_with_the_schemas_of_the_application() -> Result<()> {
    let Format::Protobuf(common) = load("c.proto", COMMON)?.format else { unreachable!() };
    let descriptor = common.files()[0].descriptor.as_str();
    let proto = "import 'c'; message A {} message B { optional common.C c = 1; }";
    let message = json!({"c": {"a": 7, "b": [], "c": []}});
    for (kind, import, text, payload, expected) in [
        ("AVRO", SIBLING, r#"["null","x.S"]"#, &[2, 2, b'7'][..], json!({"id": "7"})),
        ("PROTOBUF", descriptor, proto, &[2, 2, 10, 2, 8, 7], message),
    ] {
        let mut registry = Registry::default();
        let reference = json!({"name": "c", "subject": "s", "version": 1});
        for (text, references) in [(import, vec![]), (text, vec![reference])] {
            let body = json!({"schemaType": kind, "schema": text, "references": references});
            registry.handle("POST", "/subjects/s/versions", body.to_string().as_bytes());
        }
        assert_eq!(registry.decode(&[&[0, 0, 0, 0, 2], payload].concat()), Some(expected));
        assert_eq!(registry.decode(&[&[0, 0, 0, 0, 3], payload].concat()), None);
    }
    Ok(())
}

#[test]
fn hostile_and_partly_known_values_are_not_decoded() -> Result<()> {
    fn field(number: u32, bytes: Vec<u8>) -> Vec<u8> {
        let mut out = Vec::new();
        prost_reflect::prost::encoding::bytes::encode(number, &bytes, &mut out);
        out
    }
    fn in_any(bytes: Vec<u8>) -> Vec<u8> {
        field(2, [field(1, "type.googleapis.com/Event".into()), field(2, bytes)].concat())
    }
    let endless = r#"{"type":"record","name":"R","fields":[{"name":"r","type":"R"}]}"#;
    let deep = (0..999).fold(Vec::new(), |bytes, _| field(5, bytes));
    for (file, text, bytes) in [
        ("o.avsc", endless, vec![]),
        ("o.avsc", r#"{"type":"array","items":"null"}"#, vec![0xfe, 0xff, 0xff, 0x01, 0]),
        ("o.proto", EVENT, in_any(vec![0x78, 1])),
        ("o.proto", EVENT, (0..999).fold(Vec::new(), |bytes, _| in_any(bytes))),
        ("o.proto", EVENT, (0..49).fold(deep, |bytes, _| in_any(bytes))),
    ] {
        assert_eq!(load(file, text)?.decode(&bytes), None);
    }
    let deepest = (0..MAX_DEPTH).fold(Vec::new(), |bytes, _| field(5, bytes));
    assert!(load("o.proto", EVENT)?.decode(&deepest).is_some());
    Ok(())
}
