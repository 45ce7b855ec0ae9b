//! Checks encodings against bytes from Python's fastavro, protobuf and confluent-kafka packages.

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
  repeated sint32 c = 3 [packed = true]; extensions 10 to max; }"#;
const PROTO: &str = r#"syntax = "proto3"; package shop; /* } */ option java_package = "a//b";
import "common/c.proto"; import "google/protobuf/timestamp.proto";
import "google/protobuf/wrappers.proto"; service S { rpc Get(Order) returns (Order) {} }
message Order { message Line { string sku = 1; } enum E { A = 0; B = -1; } // comment
  int32 order_id = 1; int64 b = 2; uint32 c = 3; uint64 d = 4; sint32 e = 5; sint64 f = 6;
  fixed32 g = 7; fixed64 h = 8; sfixed32 i = 9; sfixed64 j = 10; float k = 11; double l = 12;
  bool m = 13; bytes n = 14; repeated E o = 15; map<int32, Line> p = 0x10; optional int32 q = 17;
  oneof choice { string r = 18; int32 s = 19; } .common.C t = 20;
  google.protobuf.Timestamp u = 21; google.protobuf.BoolValue v = 22; }"#;

fn load(reference: &str, text: &str) -> Result<Schema> {
    let root = tempfile::tempdir().expect("a temporary directory");
    let name = reference.split('#').next().unwrap_or_default();
    for (directory, name, text) in [("common", "c.proto", COMMON), ("shop", name, text)] {
        std::fs::create_dir(root.path().join(directory)).expect("writable");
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
        "p":{"4":{"sku":"x"}},"t":{"a":0,"b":[1,2],"c":[-1,2]},"u":{"seconds":1},"v":{}}"#;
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
        ("o.proto", PROTO, r#"{"t":{"z":1}}"#, "$.t.z: unknown field"),
        ("o.proto", PROTO, r#"{"t":{}}"#, "$.t.a: missing"),
        ("o.proto", PROTO, r#"{"r":"","s":1}"#, "$.s: conflicts with `r`"),
        ("o.proto", "message M {\nint32 a = 1 }", "{}", "line 2: expected `;`"),
        ("o.proto", &"message M {".repeat(9999), "{}", "nesting"),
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
fn braces_in_bracketed_options_do_not_end_a_statement() -> Result<()> {
    load("o.proto", "message M { extensions 9 [declaration = { number: 9 }]; }").map(drop)
}
