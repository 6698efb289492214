//! The cursor that the caps parsers share.

use std::collections::BTreeMap;

use super::{Access, BadCap, Constraint, Network};

/// The unparsed rest of the text. A method that returns `None` may have consumed input, which [`Cursor::attempt`]
/// restores. There is no other backtracking: as in Ceph, an alternative that matched is never reconsidered.
#[derive(Clone, Copy)]
pub(super) struct Cursor<'a>(pub(super) &'a str);

impl<'a> Cursor<'a> {
    /// Parses all grants, separated by commas or semicolons. An error reports the same position as ceph-mon: the
    /// separator before the invalid grant, or the first grant (for some services including the spaces before it).
    pub(super) fn list<T>(
        mut self,
        service: &'static str,
        mut grant: impl FnMut(&mut Self) -> Option<T>,
    ) -> Result<Vec<T>, BadCap> {
        let text = self.0;
        let bad = |rest: &str| BadCap { service, text: text.into(), rest: rest.into() };
        // Monitor and manager caps accept the same whitespace everywhere. OSD and MDS caps accept any whitespace
        // around the whole text, but fewer kinds around a separator.
        let strict = matches!(service, "osd" | "mds");
        let blanks = |cursor: &mut Self| {
            cursor.take_while(|c| c == ' ' || c == '\t' && service != "mds" || c == '\n' && !strict)
        };
        let mut place = self.0;
        self.whitespace(strict);
        if strict {
            place = self.0;
        }
        let mut grants = Vec::new();
        loop {
            grants.push(grant(&mut self).ok_or_else(|| bad(place))?);
            let separator = self.attempt(|cursor| {
                blanks(cursor);
                let at = cursor.0;
                cursor.literal(",").or_else(|| cursor.literal(";"))?;
                blanks(cursor);
                Some(at)
            });
            match separator {
                Some(at) => place = at,
                None => {
                    self.whitespace(strict);
                    return if self.0.is_empty() { Ok(grants) } else { Err(bad(self.0)) };
                }
            }
        }
    }

    /// Parses `with name=value ...`.
    pub(super) fn arguments(
        &mut self,
        pair: impl Fn(&mut Self) -> Option<(String, Constraint)>,
    ) -> Option<BTreeMap<String, Constraint>> {
        self.attempt(|cursor| {
            cursor.after_spaces("with")?;
            cursor.pairs(pair)
        })
    }

    /// Parses one or more pairs, each preceded by spaces. Of two pairs with the same name, the first counts.
    pub(super) fn pairs(
        &mut self,
        pair: impl Fn(&mut Self) -> Option<(String, Constraint)>,
    ) -> Option<BTreeMap<String, Constraint>> {
        let next = |cursor: &mut Self| cursor.spaces().and_then(|()| pair(cursor));
        let mut pairs = BTreeMap::from([self.attempt(next)?]);
        while let Some((name, constraint)) = self.attempt(next) {
            pairs.entry(name).or_insert(constraint);
        }
        Some(pairs)
    }

    /// Parses `name=value`, `name prefix value` or `name regex value`.
    pub(super) fn pair(&mut self) -> Option<(String, Constraint)> {
        let name = self.word()?;
        if self.literal("=").is_some() {
            return Some((name, Constraint::Equal(self.word()?)));
        }
        self.spaces()?;
        if self.attempt(|cursor| cursor.keyword("prefix")).is_some() {
            return Some((name, Constraint::Prefix(self.word()?)));
        }
        self.keyword("regex")?;
        Some((name, Constraint::Regex(self.word()?)))
    }

    pub(super) fn network(&mut self) -> Option<Network> {
        self.attempt(|cursor| {
            cursor.after_spaces("network")?;
            cursor.spaces()?;
            cursor
                .take_while(|c| c.is_ascii_hexdigit() || "/.:[]".contains(c))
                .map(|text| Network(text.into()))
        })
    }

    /// Parses `*`, `all`, or some of `r`, `w`, `x` in this order.
    pub(super) fn access(&mut self) -> Option<Access> {
        if self.literal("*").or_else(|| self.literal("all")).is_some() {
            return Some(Access::ANY);
        }
        let mut access = Access::NONE;
        for (letter, bit) in [("r", Access::READ), ("w", Access::WRITE), ("x", Access::EXECUTE)] {
            if self.literal(letter).is_some() {
                access |= bit;
            }
        }
        (access != Access::NONE).then_some(access)
    }

    /// Parses `keyword=word` or `keyword word`.
    pub(super) fn named(&mut self, keyword: &str) -> Option<String> {
        self.literal(keyword)?;
        self.equals_or_spaces()?;
        self.word()
    }

    pub(super) fn word(&mut self) -> Option<String> {
        self.attempt(|cursor| cursor.quoted().filter(|word| !word.is_empty())).or_else(|| self.bare_word())
    }

    /// Parses quoted text, which may be empty.
    pub(super) fn quoted(&mut self) -> Option<String> {
        let quote = self.0.chars().next().filter(|c| matches!(c, '"' | '\''))?;
        let (text, rest) = self.0[1..].split_once(quote)?;
        self.0 = rest;
        Some(text.into())
    }

    pub(super) fn bare_word(&mut self) -> Option<String> {
        self.take_while(|c| c.is_ascii_alphanumeric() || "_./-".contains(c)).map(Into::into)
    }

    pub(super) fn fs_name(&mut self) -> Option<String> {
        self.take_while(|c| c.is_ascii_alphanumeric() || "_.-".contains(c)).map(Into::into)
    }

    /// Consumes `word` and the spaces that must follow it.
    pub(super) fn keyword(&mut self, word: &str) -> Option<()> {
        self.literal(word)?;
        self.spaces()
    }

    /// Consumes `word` and the spaces that must precede it.
    pub(super) fn after_spaces(&mut self, word: &str) -> Option<()> {
        self.spaces()?;
        self.literal(word)
    }

    pub(super) fn equals_or_spaces(&mut self) -> Option<()> {
        self.literal("=").or_else(|| self.spaces())
    }

    pub(super) fn spaces(&mut self) -> Option<()> {
        self.whitespace(false).map(|_| ())
    }

    /// Consumes spaces, tabs and newlines. With `all`, consumes everything that C's `isspace` accepts.
    fn whitespace(&mut self, all: bool) -> Option<&'a str> {
        self.take_while(|c| matches!(c, ' ' | '\n' | '\t') || all && matches!(c, '\r' | '\x0b' | '\x0c'))
    }

    pub(super) fn literal(&mut self, text: &str) -> Option<()> {
        self.0 = self.0.strip_prefix(text)?;
        Some(())
    }

    /// Consumes the characters that match `wanted`. Returns `None` if there are none.
    pub(super) fn take_while(&mut self, wanted: impl Fn(char) -> bool) -> Option<&'a str> {
        let end = self.0.find(|c| !wanted(c)).unwrap_or(self.0.len());
        let (head, rest) = self.0.split_at_checked(end)?;
        self.0 = rest;
        (!head.is_empty()).then_some(head)
    }

    /// Returns the text consumed since the cursor was at `start`.
    pub(super) fn since(self, start: &'a str) -> &'a str {
        start.strip_suffix(self.0).unwrap_or_default()
    }

    pub(super) fn attempt<T>(&mut self, parse: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        let start = *self;
        let value = parse(self);
        if value.is_none() {
            *self = start;
        }
        value
    }
}
