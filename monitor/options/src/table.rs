//! The options of a release, as data.
//!
//! `data/options.txt` has one line for each option and each form that it has or had, sorted by name;
//! `data/order.txt` the order in which `config ls` shows them. Both are part of the program's read-only data. In memory
//! there is an index of where the lines start, 9 kB for a release; a line is read when somebody asks for its option.

use std::sync::OnceLock;

use mon_types::release::Release;

use crate::spec::{Level, OptionFlags, OptionSpec, OptionType};

const OPTIONS: &str = include_str!("../data/options.txt");
const ORDER: &str = include_str!("../data/order.txt");

/// The options that monitors of a release know by themselves.
#[derive(Debug)]
pub struct Table {
    /// Where in [`OPTIONS`] the lines of this release start; in the order of names.
    lines: Vec<u32>,
    mark: &'static str,
}

impl Table {
    /// The table of a release.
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
            if !line.starts_with('#') && releases.is_some_and(|releases| holds(releases, mark)) {
                // The data is far smaller than 4 GiB.
                lines.push(u32::try_from(start).unwrap_or(u32::MAX));
            }
            start += line.len();
        }
        lines.shrink_to_fit();
        Self { lines, mark }
    }

    /// An option by its exact name.
    #[must_use]
    pub fn find(&self, name: &str) -> Option<OptionSpec<'static>> {
        let found = self.lines.binary_search_by(|start| name_at(*start).cmp(name)).ok()?;
        parse(line_at(self.lines[found]))
    }

    /// An option as a release has it, or else as the newest release that has it.
    #[must_use]
    pub fn find_in_any(release: Release, name: &str) -> Option<OptionSpec<'static>> {
        [release]
            .into_iter()
            .chain(Release::ALL.into_iter().rev())
            .find_map(|release| Self::of(release).find(name))
    }

    /// All options by name, the levels of subsystems' logs included.
    pub fn all(&self) -> impl Iterator<Item = OptionSpec<'static>> + '_ {
        self.lines.iter().filter_map(|start| parse(line_at(*start)))
    }

    /// The names that `config ls` shows, in its order.
    pub fn listed(&self) -> impl Iterator<Item = &str> {
        ORDER.lines().filter(|line| !line.starts_with('#')).filter_map(|line| {
            let (name, here) = match line.split_once('\t') {
                Some((name, releases)) => (name, holds(releases, self.mark)),
                None => (line, self.has(line)),
            };
            here.then_some(name)
        })
    }

    fn has(&self, name: &str) -> bool {
        self.lines.binary_search_by(|start| name_at(*start).cmp(name)).is_ok()
    }
}

/// Whether a list of releases names one; an empty list means all.
fn holds(releases: &str, mark: &str) -> bool {
    releases.is_empty() || releases.split(',').any(|release| release == mark)
}

fn line_at(start: u32) -> &'static str {
    let rest = &OPTIONS[start as usize..];
    rest.split('\n').next().unwrap_or(rest)
}

fn name_at(start: u32) -> &'static str {
    line_at(start).split('\t').next().unwrap_or_default()
}

/// Reads a line. The tests read all of them, so that none is left out for being misspelt.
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
