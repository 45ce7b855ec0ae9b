//! Parses a Protobuf file and its imports with `protox-parse`, and links them in a descriptor pool.

use std::path::{Path, PathBuf};

use base64::prelude::{BASE64_STANDARD, Engine};
use prost_reflect::prost::Message;
use prost_reflect::prost_types::{DescriptorProto, EnumDescriptorProto, FieldDescriptorProto};
use prost_reflect::prost_types::{FileDescriptorProto, MessageOptions, UninterpretedOption};
use prost_reflect::{DescriptorPool, FileDescriptor};

use super::{MAX_DEPTH, ProtoFile, References, Result, error, read};

const SYNTAX_HINT: &str = "use proto2 or proto3 syntax (editions are not supported)";

#[derive(Default)]
pub struct Linker<'a> {
    /// The imports of a registered schema. If `None`, imports are read from disk.
    references: Option<&'a References<'a>>,
    pool: DescriptorPool,
    files: Vec<ProtoFile>,
    /// Tolerated unless a field needs them, because many imports only declare options.
    missing_imports: Vec<String>,
}

impl<'a> Linker<'a> {
    /// Returns the root file's descriptor, and all files except the well-known ones, which clients
    /// bundle. Every file follows its imports, so the root file is last.
    pub fn link(
        path: &Path,
        text: &str,
        references: Option<&'a References<'a>>,
    ) -> Result<(FileDescriptor, Vec<ProtoFile>)> {
        let mut linker = Linker { references, ..Linker::default() };
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        Ok((linker.add(&name, path, text, 0)?, linker.files))
    }

    fn add(&mut self, name: &str, path: &Path, text: &str, depth: usize) -> Result<FileDescriptor> {
        let file = parse(name, text).and_then(|file| self.add_parsed(file, path, depth));
        let file = file.map_err(|error| error.in_file(path))?;
        let mut descriptor = file.file_descriptor_proto().clone();
        descriptor.source_code_info = None;
        move_map_entries_last(&mut descriptor.message_type);
        self.files.push(ProtoFile {
            name: name.into(),
            text: text.into(),
            descriptor: BASE64_STANDARD.encode(descriptor.encode_to_vec()),
            imports: descriptor.dependency,
        });
        Ok(file)
    }

    fn add_parsed(
        &mut self,
        mut file: FileDescriptorProto,
        path: &Path,
        depth: usize,
    ) -> Result<FileDescriptor> {
        if depth > MAX_DEPTH {
            return Err(error("imports are cyclic or too deep", "remove an import"));
        }
        for import in &file.dependency {
            if self.pool.get_file_by_name(import).is_some() {
                continue;
            }
            if import.starts_with("google/protobuf/")
                && let Some(well_known) = DescriptorPool::global().get_file_by_name(import)
            {
                self.add_parsed(well_known.file_descriptor_proto().clone(), path, depth + 1)?;
            } else if let Some((path, text)) = self.find(import, path)? {
                self.add(import, &path, &text, depth + 1)?;
            } else if !self.missing_imports.contains(import) {
                self.missing_imports.push(import.clone());
            }
        }
        file.dependency.retain(|import| self.pool.get_file_by_name(import).is_some());
        // Removing imports invalidates these indexes, so all imports count as public.
        file.public_dependency = (0..file.dependency.len() as i32).collect();
        file.weak_dependency.clear();
        file.service.clear();
        file.options = None;
        remove_options(&mut file.message_type, &mut file.enum_type, &mut file.extension);

        let name = file.name().to_owned();
        if self.pool.get_file_by_name(&name).is_some() {
            return Err(error(format!("an imported file is also named {name}"), "rename one"));
        }
        self.pool.add_file_descriptor_proto(file).map_err(|cause| {
            let line = cause.line().map(|line| format!("line {}: ", line + 1)).unwrap_or_default();
            let hint = match self.missing_imports.join(", ").as_str() {
                "" => "fix the declaration".into(),
                imports => format!("copy {imports} to the schema's directory or an ancestor"),
            };
            error(format!("{line}{cause}"), hint)
        })?;
        Ok(self.pool.get_file_by_name(&name).expect("the file was just added"))
    }

    /// Returns the path and text of an import.
    fn find(&self, import: &str, importer: &Path) -> Result<Option<(PathBuf, String)>> {
        if let Some(references) = self.references {
            return Ok(references.get(import).map(|text| (import.into(), text.to_string())));
        }
        let importer = importer.canonicalize().unwrap_or_else(|_| importer.into());
        let mut paths = importer.ancestors().skip(1).map(|directory| directory.join(import));
        match paths.find(|path| path.is_file() && *path != importer) {
            Some(path) => read(&path).map(|text| Some((path, text))),
            None => Ok(None),
        }
    }
}

/// Parses source text, or the base64 descriptor that some clients register instead.
fn parse(name: &str, text: &str) -> Result<FileDescriptorProto> {
    if let Ok(bytes) = BASE64_STANDARD.decode(text)
        && let Ok(file) = FileDescriptorProto::decode(&bytes[..])
    {
        if !matches!(file.syntax.as_deref(), None | Some("proto2" | "proto3")) {
            return Err(error("unsupported syntax", SYNTAX_HINT));
        }
        return Ok(FileDescriptorProto { name: Some(name.into()), source_code_info: None, ..file });
    }
    protox_parse::parse(name, text).map_err(|cause| {
        let offset = cause.span().map_or(text.len(), |span| span.start);
        let line = text.bytes().take(offset).filter(|byte| *byte == b'\n').count() + 1;
        error(format!("line {line}: {cause}"), SYNTAX_HINT)
    })
}

/// Makes message indexes mean the same in the descriptor as in the source text.
fn move_map_entries_last(messages: &mut [DescriptorProto]) {
    messages.sort_by_key(|message| message.options.as_ref().is_some_and(MessageOptions::map_entry));
    for message in messages {
        move_map_entries_last(&mut message.nested_type);
    }
}

/// Removes the options that do not affect the encoding, since a missing import may declare them.
fn remove_options(
    messages: &mut [DescriptorProto],
    enums: &mut [EnumDescriptorProto],
    fields: &mut [FieldDescriptorProto],
) {
    for message in messages {
        if let Some(options) = &mut message.options {
            keep_only("map_entry", &mut options.uninterpreted_option);
        }
        message.oneof_decl.iter_mut().for_each(|oneof| oneof.options = None);
        message.extension_range.iter_mut().for_each(|range| range.options = None);
        remove_options(&mut message.nested_type, &mut message.enum_type, &mut message.field);
        remove_options(&mut [], &mut [], &mut message.extension);
    }
    for enumeration in enums {
        if let Some(options) = &mut enumeration.options {
            keep_only("allow_alias", &mut options.uninterpreted_option);
        }
        enumeration.value.iter_mut().for_each(|value| value.options = None);
    }
    for options in fields.iter_mut().filter_map(|field| field.options.as_mut()) {
        keep_only("packed", &mut options.uninterpreted_option);
    }
}

fn keep_only(name: &str, options: &mut Vec<UninterpretedOption>) {
    options.retain(|option| matches!(&option.name[..], [part] if part.name_part == name));
}
