//! The options of a release, as data.
//!
//! `data/options.txt` has one line for each option and each variant across releases, sorted by name.
//! `data/order.txt` has the order of `config ls`. Both are part of the program's read-only data. Only an index of
//! line offsets is kept in memory, 9 kB per release; a line is parsed when its option is looked up.

use std::sync::OnceLock;

use mon_types::release::Release;

use crate::spec::{Level, OptionFlags, OptionSpec, OptionType};

const OPTIONS: &str = include_str!("../data/options.txt");
const LATER: &str = include_str!("../data/later.txt");
const ORDER: &str = include_str!("../data/order.txt");

/// The built-in options of a Ceph release.
#[derive(Debug)]
pub struct Table {
    /// Offsets in [`OPTIONS`] of this release's lines, sorted by option name.
    lines: Vec<u32>,
    mark: &'static str,
}

impl Table {
    /// Returns the table of a release.
    #[must_use]
    pub fn of(release: Release) -> &'static Self {
        static TABLES: [OnceLock<Table>; 5] = [const { OnceLock::new() }; 5];
        let (table, mark) = match release {
            Release::Pacific => (&TABLES[0], "16"),
            Release::Quincy => (&TABLES[1], "17"),
            Release::Reef => (&TABLES[2], "18"),
            Release::Squid => (&TABLES[3], "19"),
            Release::Tentacle => (&TABLES[4], "20"),
        };
        table.get_or_init(|| Self::index(mark))
    }

    fn index(mark: &'static str) -> Self {
        let mut lines = Vec::with_capacity(2200);
        let mut start = 0;
        for line in OPTIONS.split_inclusive('\n') {
            let releases = line.split('\t').nth(1);
            if !line.starts_with('#') && releases.is_some_and(|releases| includes_release(releases, mark)) {
                // The data is far smaller than 4 GiB.
                lines.push(u32::try_from(start).unwrap_or(u32::MAX));
            }
            start += line.len();
        }
        lines.shrink_to_fit();
        Self { lines, mark }
    }

    /// Finds an option by its exact name.
    #[must_use]
    pub fn find(&self, name: &str) -> Option<OptionSpec<'static>> {
        let is_it = |line: &&str| line.split('\t').take(2).eq([name, self.mark]);
        match self.lines.binary_search_by(|start| name_at(*start).cmp(name)) {
            Ok(found) => parse(line_at(self.lines[found])),
            Err(_) => LATER.lines().find(is_it).and_then(parse),
        }
    }

    /// Finds an option in `release`, or else in the newest release that has it.
    #[must_use]
    pub fn find_in_any(release: Release, name: &str) -> Option<OptionSpec<'static>> {
        [release]
            .into_iter()
            .chain(Release::ALL.into_iter().rev())
            .find_map(|release| Self::of(release).find(name))
    }

    /// Returns all options sorted by name, including the log levels of subsystems.
    pub fn all(&self) -> impl Iterator<Item = OptionSpec<'static>> + '_ {
        self.lines.iter().filter_map(|start| parse(line_at(*start)))
    }

    /// Returns the names that `config ls` prints, in its order.
    pub fn listed(&self) -> impl Iterator<Item = &str> {
        ORDER.lines().filter(|line| !line.starts_with('#')).filter_map(|line| {
            let (name, here) = match line.split_once('\t') {
                Some((name, releases)) => (name, includes_release(releases, self.mark)),
                None => (line, self.has(line)),
            };
            here.then_some(name)
        })
    }

    fn has(&self, name: &str) -> bool {
        self.lines.binary_search_by(|start| name_at(*start).cmp(name)).is_ok()
    }
}

/// Whether a list of releases includes `mark`; an empty list means all.
fn includes_release(releases: &str, mark: &str) -> bool {
    releases.is_empty() || releases.split(',').any(|release| release == mark)
}

fn line_at(start: u32) -> &'static str {
    let rest = &OPTIONS[start as usize..];
    rest.split('\n').next().unwrap_or(rest)
}

fn name_at(start: u32) -> &'static str {
    line_at(start).split('\t').next().unwrap_or_default()
}

/// Parses a line. The tests parse every line, so that a typo cannot drop an option.
fn parse(line: &'static str) -> Option<OptionSpec<'static>> {
    let mut cells = line.split('\t');
    let (name, _releases) = (cells.next()?, cells.next()?);
    let (kind, level) = (OptionType::from_name(cells.next()?)?, Level::from_name(cells.next()?)?);
    let mut option = OptionSpec::plain(name, kind, level);
    option.default = cells.next()?;
    for cell in cells {
        let (key, value) = cell.split_once('=')?;
        let list = || value.split(',').collect();
        match key {
            "daemon" => option.daemon_default = Some(value),
            "min" => option.min = Some(value),
            "max" => option.max = Some(value),
            "desc" => option.desc = value,
            "enum" => option.allowed = list(),
            "services" => option.services = list(),
            "see_also" => option.see_also = list(),
            "tags" => option.tags = list(),
            "flags" => {
                let flags = value.split(',').map(OptionFlags::from_name);
                option.flags =
                    flags.collect::<Option<Vec<_>>>()?.into_iter().fold(option.flags, OptionFlags::with);
            }
            _ => return None,
        }
    }
    Some(option)
}
