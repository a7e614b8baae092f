//! Reads the few values that the node needs from a router's XML documents.

use ::xml::reader::{EventReader, XmlEvent};

/// The elements of a document in the order in which they end, each with its local name and its text. The list is
/// flat, so deep nesting cannot exhaust the stack.
pub(super) struct Elements(Vec<(String, String)>);

impl Elements {
    /// Parses a document up to its first error.
    pub(super) fn parse(document: &[u8]) -> Self {
        let mut elements = Vec::new();
        let mut text = String::new();
        for event in EventReader::new(document).into_iter().map_while(Result::ok) {
            match event {
                XmlEvent::StartElement { .. } => text.clear(),
                XmlEvent::Characters(more) | XmlEvent::CData(more) => text.push_str(&more),
                XmlEvent::EndElement { name } => {
                    elements.push((name.local_name, text.trim().to_owned()));
                    text.clear();
                }
                _ => {}
            }
        }
        Self(elements)
    }

    /// Returns the text of the first element with this name.
    pub(super) fn text(&self, name: &str) -> Option<&str> {
        self.0.iter().find(|(element, _)| element == name).map(|(_, text)| text.as_str())
    }

    /// Returns the type and the control URL of each service in a device description.
    pub(super) fn services(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.split(|(element, _)| element == "service").filter_map(|children| {
            let text = |name: &str| {
                children.iter().rfind(|(element, _)| element == name).map(|(_, text)| text.as_str())
            };
            text("serviceType").zip(text("controlURL"))
        })
    }
}
