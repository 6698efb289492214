//! Metavariables in values: `$cluster`, `${name}`, and the names of other options.

use super::Options;
use crate::opt;
use crate::row::Kind;

/// Maximum number of references to other options that are followed for one value. The limit breaks cycles.
const REFERENCES_MAX: usize = 16;

impl Options {
    /// Replaces the metavariables in a value. Unknown ones stay as they are, as in Ceph.
    pub(super) fn expand(&self, text: &str) -> String {
        self.expand_within(text, &mut 0)
    }

    fn expand_within(&self, text: &str, references: &mut usize) -> String {
        let mut out = String::new();
        let mut rest = text;
        while let Some((before, after)) = rest.split_once('$') {
            out.push_str(before);
            let braced = after.strip_prefix('{').and_then(|inner| inner.split_once('}'));
            let (name, behind) = braced.unwrap_or_else(|| {
                let end = after.find(|c: char| !(c.is_ascii_alphanumeric() || c == '_'));
                after.split_at(end.unwrap_or(after.len()))
            });
            let value = self.metavariable(name, references);
            out.push_str(value.as_deref().unwrap_or("$"));
            rest = if value.is_some() { behind } else { after };
        }
        out + rest
    }

    fn metavariable(&self, name: &str, references: &mut usize) -> Option<String> {
        Some(match name {
            "cluster" => self.who.cluster.clone(),
            "type" => "mon".into(),
            "id" | "num" => self.who.id.clone(),
            "name" => format!("mon.{}", self.who.id),
            "host" => self.process.0.clone(),
            "pid" => self.process.1.to_string(),
            _ if *references >= REFERENCES_MAX => return None,
            _ if opt::row(name).is_some_and(|row| row.kind == Kind::Secret) => return None,
            _ => {
                let spec = self.spec(name)?;
                *references += 1;
                let text =
                    self.highest(spec.name).map_or_else(|| spec.default_for(false), |(_, text)| text.into());
                self.expand_within(&text, references)
            }
        })
    }
}
