//! Signatures of commands: words and parameters.
//!
//! ```text
//! config-key set name=key,type=CephString name=val,type=CephString,req=false
//! \---words----/ \-------parameter------/ \------------parameter-----------/
//! ```
//! Signatures are interface data: the Ceph CLI uses them to parse its command line. The text is therefore kept
//! exactly as in each release of ceph-mon (`MonCommands.h`), mistakes included.

use std::collections::BTreeMap;

/// A command's words and parameters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Signature {
    /// The original text.
    pub text: String,
    /// The words that name the command.
    pub words: Vec<String>,
    /// The parameters.
    pub params: Vec<Param>,
}

/// A parameter.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Param {
    /// The key in the command's JSON.
    pub name: String,
    /// The type of its value.
    pub kind: Kind,
    /// Whether the parameter is required.
    pub required: bool,
    /// Whether the parameter is a list.
    pub repeated: bool,
    /// The allowed strings, for [`Kind::Choices`].
    pub choices: Vec<String>,
    /// The allowed numbers.
    pub range: Option<Range>,
    /// The allowed characters, as a bracket expression such as `[A-Za-z0-9-_.]`.
    pub goodchars: Option<String>,
    /// Whether the parameter may be passed by position, without its name.
    pub positional: bool,
    /// The attributes as written.
    pub attributes: BTreeMap<String, String>,
}

/// The types of Ceph's command line (`ceph_argparse.py`). The monitor distinguishes only these.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Int,
    Float,
    Bool,
    Choices,
    Osd,
    /// Text. The command itself parses names, addresses and ids.
    Text,
}

/// Bounds of a number, both inclusive. Ceph's bounds are far below the 2^53 that `f64` holds exactly.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Range {
    pub low: f64,
    pub high: Option<f64>,
}

impl Eq for Range {}

impl Signature {
    /// Parses a signature. Returns `None` if it is invalid.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let mut words = Vec::new();
        let mut params = Vec::new();
        let mut positional = true;
        for part in text.split_ascii_whitespace() {
            if part == "--" {
                positional = false;
            } else if part.contains(['=', ',']) {
                params.push(Param::parse(part, positional)?);
            } else {
                words.push(part.to_owned());
            }
        }
        (!words.is_empty()).then(|| Self { text: text.to_owned(), words, params })
    }

    /// Returns the joined words: the `prefix` of the command's JSON.
    #[must_use]
    pub fn prefix(&self) -> String {
        self.words.join(" ")
    }
}

impl Param {
    fn parse(text: &str, positional: bool) -> Option<Self> {
        // A later attribute replaces an earlier one of the same name, except for `name`. ceph-mon prints the
        // affected signatures ("req=falsename=crimson") in the same way.
        let mut attributes = BTreeMap::new();
        for attribute in text.split(',').filter(|attribute| !attribute.is_empty()) {
            let (key, value) = attribute.split_once('=')?;
            attributes.insert(key.to_owned(), value.to_owned());
        }
        let range = match attributes.get("range") {
            None => None,
            Some(range) => Some(Range::parse(range)?),
        };
        let strings = attributes.get("strings");
        Some(Self {
            name: attributes.get("name")?.clone(),
            kind: Kind::parse(attributes.get("type")?)?,
            required: attributes.get("req").is_none_or(|req| req.eq_ignore_ascii_case("true")),
            repeated: attributes.get("n").is_some_and(|n| n == "N"),
            choices: strings.map(|all| all.split('|').map(str::to_owned).collect()).unwrap_or_default(),
            range,
            goodchars: attributes.get("goodchars").cloned(),
            positional,
            attributes,
        })
    }

    /// Whether `text` has only allowed characters.
    #[must_use]
    pub fn allows_characters(&self, text: &str) -> bool {
        self.goodchars.as_deref().is_none_or(|class| text.chars().all(|c| class_contains(class, c)))
    }
}

impl Kind {
    fn parse(text: &str) -> Option<Self> {
        Some(match text {
            "CephInt" => Self::Int,
            "CephOsdName" => Self::Osd,
            "CephFloat" => Self::Float,
            "CephBool" => Self::Bool,
            "CephChoices" => Self::Choices,
            "CephString" | "CephUUID" | "CephIPAddr" | "CephEntityAddr" | "CephName" | "CephPgid"
            | "CephPoolname" | "CephObjectname" => Self::Text,
            _ => return None,
        })
    }
}

impl Range {
    fn parse(text: &str) -> Option<Self> {
        let (low, high) = match text.split_once('|') {
            None => (text, None),
            Some((low, high)) => (low, Some(high.parse().ok()?)),
        };
        Some(Self { low: low.parse().ok()?, high })
    }

    #[must_use]
    pub fn contains(self, number: f64) -> bool {
        number >= self.low && self.high.is_none_or(|high| number <= high)
    }
}

/// Whether a bracket expression matches `wanted`. `a-z` is a range only between letters or digits, as in
/// `[0-9-_.]`.
fn class_contains(class: &str, wanted: char) -> bool {
    let mut rest = class.trim_start_matches('[').trim_end_matches(']').chars().peekable();
    while let Some(low) = rest.next() {
        if low.is_ascii_alphanumeric() && rest.peek() == Some(&'-') {
            rest.next();
            if let Some(high) = rest.next()
                && (low..=high).contains(&wanted)
            {
                return true;
            }
        } else if low == wanted {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_and_parameters_are_separated() {
        let text = "auth add name=entity,type=CephString name=caps,type=CephString,n=N,req=false -- \
                    name=key_type,type=CephString,req=False";
        let signature = Signature::parse(text).unwrap();
        assert_eq!(signature.prefix(), "auth add");
        let shape: Vec<_> = signature
            .params
            .iter()
            .map(|p| (p.name.as_str(), p.required, p.repeated, p.positional))
            .collect();
        assert_eq!(
            shape,
            [("entity", true, false, true), ("caps", false, true, true), ("key_type", false, false, false)]
        );
    }

    #[test]
    fn ranges_choices_and_characters_are_read() {
        let signature = Signature::parse(
            "x name=w,type=CephInt,range=0|65535 name=f,type=CephFloat,range=0.0 \
             name=c,type=CephChoices,strings=on|off name=s,type=CephString,goodchars=[A-Za-z0-9-_.=]",
        )
        .unwrap();
        let [weight, ratio, choice, text] = signature.params.as_slice() else { panic!("four parameters") };
        assert!(weight.range.unwrap().contains(65535.0) && !weight.range.unwrap().contains(65536.0));
        assert!(ratio.range.unwrap().contains(1e9) && !ratio.range.unwrap().contains(-0.1));
        assert_eq!(choice.choices, ["on", "off"]);
        assert!(text.allows_characters("rack=r-1_a.B") && !text.allows_characters("a b"));
    }

    #[test]
    fn invalid_signatures_are_rejected() {
        for text in
            ["", "name=x,type=CephString", "a type=CephInt", "a name=x", "a name=x,type=Other", "a ,b"]
        {
            assert_eq!(Signature::parse(text), None, "{text}");
        }
    }
}
