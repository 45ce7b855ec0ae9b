//! Tells the files of a cluster from the others in a project, such as its README.

use std::path::Path;

use crate::Source;
use crate::file_kind::detect_kind;

/// Documents quote configuration, so their content would be mistaken for it.
const DOCUMENT_EXTENSIONS: [&str; 4] = ["adoc", "html", "md", "rst"];

/// Whether a file is a document, or has a format that no importer recognises.
pub fn is_unrelated(source: &Source) -> bool {
    let extension = Path::new(&source.name).extension().unwrap_or_default();
    DOCUMENT_EXTENSIONS.iter().any(|known| extension.eq_ignore_ascii_case(known))
        || detect_kind(source).is_none()
}
