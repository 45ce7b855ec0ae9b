//! A YAML tree in which every key and value has a location, and aliases and merge keys are
//! resolved. Scalars remain strings.
//!
//! Findings need the location of keys, and whether a scalar was quoted (for ports and booleans).
//! Parsers based on serde provide neither.
use std::ops::Range;
use std::rc::Rc;

use granit_parser::{Event, Marker, Parser, ScalarStyle, Span, StructureStyle, Tag, options};
use machine::{SortedMap, SortedSet};

use crate::expansion::{EXPANSION_BYTES_MAX, Expansion, VALUE_BYTES};

/// The maximum file size. A listing of 100,000 partitions is about a tenth of this.
pub(super) const BYTES_MAX: usize = 128 << 20;
/// The maximum nesting depth after resolving aliases.
const DEPTH_MAX: usize = 64;
/// The parser's anchor id for a value without an anchor.
const NO_ANCHOR: usize = 0;

#[derive(Debug)]
pub struct YamlNode {
    pub value: YamlValue,
    pub span: Range<usize>,
    /// Whether the node is written in flow style, with brackets or braces.
    pub is_flow: bool,
    /// `reset` or `override`: how Compose merges the value.
    pub tag: Option<String>,
    /// The size in bytes after resolving aliases.
    size: usize,
    depth: usize,
}

#[derive(Debug)]
pub enum YamlValue {
    /// `plain` is true if the scalar is unquoted, in which case it may also be a number, a boolean
    /// or null.
    Scalar {
        text: String,
        plain: bool,
    },
    List(Vec<Rc<YamlNode>>),
    /// The entries in file order, followed by merged entries.
    Map(Vec<YamlEntry>),
}

pub type YamlEntry = (YamlKey, Rc<YamlNode>);

#[derive(Clone, Debug)]
pub struct YamlKey {
    pub text: Rc<str>,
    pub span: Range<usize>,
}

#[derive(Debug)]
pub struct YamlError {
    pub offset: usize,
    pub message: String,
    /// For a duplicate key, the location of its first occurrence.
    pub duplicate_of: Option<Range<usize>>,
}

impl YamlNode {
    pub fn new(value: YamlValue, span: Range<usize>) -> Self {
        let (size, depth) = match &value {
            YamlValue::Scalar { text, .. } => (VALUE_BYTES + text.len(), 1),
            YamlValue::List(items) => size_and_depth(items.iter()),
            YamlValue::Map(entries) => {
                let (size, depth) = size_and_depth(entries.iter().map(|(_, value)| value));
                (size.saturating_add(entries.iter().map(|(key, _)| key.text.len()).sum()), depth)
            }
        };
        Self { value, span, is_flow: false, tag: None, size, depth }
    }

    pub fn map(entries: Vec<YamlEntry>, span: Range<usize>) -> Rc<Self> {
        Rc::new(Self::new(YamlValue::Map(entries), span))
    }

    pub fn list(items: Vec<Rc<YamlNode>>, span: Range<usize>) -> Rc<Self> {
        Rc::new(Self::new(YamlValue::List(items), span))
    }

    pub fn scalar(text: &str, plain: bool, span: Range<usize>) -> Rc<Self> {
        Rc::new(Self::new(YamlValue::Scalar { text: text.to_owned(), plain }, span))
    }

    /// The text of a scalar.
    pub fn text(&self) -> Option<&str> {
        match &self.value {
            YamlValue::Scalar { text, .. } => Some(text),
            _ => None,
        }
    }

    /// Whether the value is null: `key:`, `key: null` or `key: ~`.
    pub fn is_null(&self) -> bool {
        let YamlValue::Scalar { text, plain: true } = &self.value else { return false };
        matches!(text.as_str(), "" | "~" | "null" | "Null" | "NULL")
    }

    /// The items of a list; empty for other types.
    pub fn items(&self) -> &[Rc<YamlNode>] {
        match &self.value {
            YamlValue::List(items) => items,
            _ => &[],
        }
    }

    /// The items of a list, or the value itself if it is not a list.
    pub fn one_or_many(self: &Rc<Self>) -> &[Rc<Self>] {
        if self.items().is_empty() { std::slice::from_ref(self) } else { self.items() }
    }

    /// The entries of a mapping; empty for other types.
    pub fn entries(&self) -> &[YamlEntry] {
        match &self.value {
            YamlValue::Map(entries) => entries,
            _ => &[],
        }
    }

    pub fn entry(&self, key: &str) -> Option<&YamlEntry> {
        self.entries().iter().find(|(known, _)| &*known.text == key)
    }

    pub fn get(&self, key: &str) -> Option<&Rc<YamlNode>> {
        self.entry(key).map(|(_, value)| value)
    }

    /// The text of a key's value.
    pub fn get_text(&self, key: &str) -> Option<&str> {
        self.get(key)?.text()
    }

    /// The value at a dot-separated key path. Returns `None` if it is missing or null.
    pub fn at(&self, path: &str) -> Option<&Self> {
        let mut node = self;
        for key in path.split('.') {
            node = node.get(key)?;
        }
        if node.is_null() { None } else { Some(node) }
    }

    pub fn text_at(&self, path: &str) -> Option<&str> {
        self.at(path)?.text()
    }

    /// The boolean at a key path. Returns `None` unless the value is `true` or `false`.
    pub fn flag_at(&self, path: &str) -> Option<bool> {
        self.text_at(path)?.to_lowercase().parse().ok()
    }

    pub fn items_at(&self, path: &str) -> &[Rc<YamlNode>] {
        self.at(path).map_or(&[], Self::items)
    }

    /// The entries of the mapping at a key.
    pub fn entries_of(&self, key: &str) -> &[YamlEntry] {
        self.get(key).map_or(&[], |value| value.entries())
    }

    /// The items of the list at a key.
    pub fn items_of(&self, key: &str) -> &[Rc<YamlNode>] {
        self.get(key).map_or(&[], |value| value.items())
    }
}

/// Parses all non-empty documents in `text`. Locations are offset by `base`.
pub fn parse(text: &str, base: usize) -> Result<Vec<Rc<YamlNode>>, YamlError> {
    let mut documents = Vec::new();
    let mut tree = TreeBuilder { text, base, ..TreeBuilder::default() };
    let settings = options! { flow_nesting_limit: DEPTH_MAX, block_nesting_limit: DEPTH_MAX };

    for event in Parser::new_from_str_with_options(text, settings) {
        let (event, span) = event
            .map_err(|error| yaml_error(tree.offset(*error.marker()), &error.kind().to_string()))?;
        let span = tree.range(&span);
        match event {
            Event::Scalar { value: text, style, anchor_id: anchor, tag, .. } => {
                let plain = matches!(style, ScalarStyle::Plain { .. });
                let value = YamlValue::Scalar { text: text.into_owned(), plain };
                tree.complete(value, span, NodeProperties::new(false, anchor, tag.as_deref()))?;
            }
            Event::SequenceStart { style, anchor_id: anchor, tag, .. } => {
                let is_flow = style == StructureStyle::Flow;
                let properties = NodeProperties::new(is_flow, anchor, tag.as_deref());
                tree.open(span, properties, YamlValue::List(Vec::new()));
            }
            Event::MappingStart { style, anchor_id: anchor, tag, .. } => {
                let is_flow = style == StructureStyle::Flow;
                let properties = NodeProperties::new(is_flow, anchor, tag.as_deref());
                tree.open(span, properties, YamlValue::Map(Vec::new()));
            }
            Event::SequenceEnd { .. } | Event::MappingEnd { .. } => tree.close(span)?,
            Event::Alias { anchor_id, .. } => tree.alias(anchor_id, span)?,
            Event::DocumentEnd { .. } => {
                if let Some(root) = tree.root.take()
                    && !root.is_null()
                {
                    documents.push(root);
                }
                // Anchors are scoped to their document.
                tree.anchors.clear();
            }
            _ => {}
        }
    }
    Ok(documents)
}

/// The anchor, style and tag of the next value.
struct NodeProperties {
    anchor: usize,
    is_flow: bool,
    tag: Option<String>,
}

impl NodeProperties {
    fn new(is_flow: bool, anchor: usize, tag: Option<&Tag>) -> Self {
        // Only Compose's tags matter, such as `!reset`.
        let tag = tag.filter(|tag| tag.handle() == "!").map(|tag| tag.suffix().to_owned());
        Self { anchor, is_flow, tag }
    }
}

/// A list or mapping that is still being parsed.
struct OpenCollection {
    start: usize,
    properties: NodeProperties,
    value: YamlValue,
    key: Option<YamlKey>,
    known_keys: SortedMap<Rc<str>, Range<usize>>,
}

#[derive(Default)]
struct TreeBuilder<'t> {
    text: &'t str,
    base: usize,
    open: Vec<OpenCollection>,
    anchors: SortedMap<usize, Rc<YamlNode>>,
    expansion: Expansion,
    root: Option<Rc<YamlNode>>,
}

impl TreeBuilder<'_> {
    fn open(&mut self, span: Range<usize>, properties: NodeProperties, value: YamlValue) {
        let start = span.start;
        let known_keys = SortedMap::new();
        self.open.push(OpenCollection { start, properties, value, key: None, known_keys });
    }

    fn close(&mut self, span: Range<usize>) -> Result<(), YamlError> {
        let Some(closed) = self.open.pop() else { return Ok(()) };
        let span = closed.start..span.end.max(closed.start);
        let value = match closed.value {
            YamlValue::Map(entries) => YamlValue::Map(self.resolve_merge_keys(entries)?),
            value => value,
        };
        self.complete(value, span, closed.properties)
    }

    fn alias(&mut self, id: usize, span: Range<usize>) -> Result<(), YamlError> {
        let Some(target) = self.anchors.get(&id).cloned() else {
            return Err(yaml_error(span.start, "an alias refers to a value that contains it"));
        };
        if !self.expansion.admit(target.size) {
            let message = format!("aliases expand to more than {} MiB", EXPANSION_BYTES_MAX >> 20);
            return Err(yaml_error(span.start, &message));
        }
        self.attach(target, span)
    }

    fn complete(
        &mut self,
        value: YamlValue,
        span: Range<usize>,
        properties: NodeProperties,
    ) -> Result<(), YamlError> {
        let NodeProperties { anchor, is_flow, tag } = properties;
        let node = YamlNode { is_flow, tag, ..YamlNode::new(value, span.clone()) };
        if node.depth > DEPTH_MAX {
            return Err(yaml_error(span.start, &format!("more than {DEPTH_MAX} levels deep")));
        }
        let node = Rc::new(node);
        if anchor != NO_ANCHOR {
            self.anchors.insert(anchor, node.clone());
        }
        self.attach(node, span)
    }

    /// Adds a finished node as the root, an item, a key or a value.
    fn attach(&mut self, node: Rc<YamlNode>, span: Range<usize>) -> Result<(), YamlError> {
        let Some(parent) = self.open.last_mut() else {
            self.root = Some(node);
            return Ok(());
        };
        match (&mut parent.value, parent.key.take()) {
            (YamlValue::Map(entries), Some(key)) => entries.push((key, node)),
            (YamlValue::Map(_), None) => {
                let Some(text) = node.text() else {
                    return Err(yaml_error(span.start, "a list or a mapping cannot be a key"));
                };
                let key = YamlKey { text: text.into(), span: span.clone() };
                let first = parent.known_keys.insert(key.text.clone(), span.clone());
                if first.is_some() && text != "<<" {
                    let error = yaml_error(span.start, &format!("duplicate key `{text}`"));
                    return Err(YamlError { duplicate_of: first, ..error });
                }
                parent.key = Some(key);
            }
            (YamlValue::List(items), _) => items.push(node),
            (YamlValue::Scalar { .. }, _) => unreachable!("only collections are opened"),
        }
        Ok(())
    }

    /// Adds the entries from `<<` mappings, except for keys that the mapping already defines.
    fn resolve_merge_keys(&mut self, entries: Vec<YamlEntry>) -> Result<Vec<YamlEntry>, YamlError> {
        let (merges, mut resolved): (Vec<YamlEntry>, Vec<YamlEntry>) =
            entries.into_iter().partition(|(key, _)| &*key.text == "<<");
        let mut defined: SortedSet<Rc<str>> =
            resolved.iter().map(|(key, _)| key.text.clone()).collect();
        for (_, merge) in &merges {
            for source in merge.one_or_many() {
                for (key, value) in source.entries() {
                    if defined.insert(key.text.clone()) {
                        resolved.push((key.clone(), value.clone()));
                    }
                }
            }
        }
        Ok(resolved)
    }

    fn range(&self, span: &Span) -> Range<usize> {
        let start = self.offset(span.start);
        start..self.offset(span.end).max(start)
    }

    fn offset(&self, marker: Marker) -> usize {
        let offset = marker
            .byte_offset()
            .or_else(|| self.text.char_indices().nth(marker.index()).map(|(at, _)| at));
        self.base + offset.unwrap_or(self.text.len()).min(self.text.len())
    }
}

fn size_and_depth<'n>(children: impl Iterator<Item = &'n Rc<YamlNode>>) -> (usize, usize) {
    children.fold((VALUE_BYTES, 1), |(size, depth), child| {
        (size.saturating_add(child.size), depth.max(child.depth + 1))
    })
}

fn yaml_error(offset: usize, message: &str) -> YamlError {
    YamlError { offset, message: message.to_owned(), duplicate_of: None }
}
