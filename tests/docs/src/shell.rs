//! Splits the shell syntax that the docs use into simple commands.

use anyhow::{Context, Result};

/// Returns the words of each command, without variable assignments, redirections and the program's directory.
pub(crate) fn commands(script: &str) -> Result<Vec<Vec<String>>> {
    let script = script.replace("\\\n", " ");
    let mut lines = script.lines();
    let mut commands = Vec::new();
    while let Some(line) = lines.next() {
        let words = shlex::split(line).with_context(|| format!("unbalanced quotes: {line}"))?;
        if let Some(end) = words.iter().find_map(|word| word.strip_prefix("<<")) {
            lines.find(|line| *line == end);
        }
        let mut command = Vec::new();
        for (index, word) in words.iter().enumerate() {
            // `kubectl exec POD -- mon ...` contains a second command.
            let is_nested =
                word == "--" && words.get(index + 1).is_some_and(|next| next == "mon" || next == "ceph");
            let is_separator = is_nested || ["|", "&&", "||"].contains(&word.as_str());
            if !is_separator {
                command.push(word.trim_start_matches('(').trim_end_matches([';', ')']));
            }
            if is_separator || word.ends_with(';') || index + 1 == words.len() {
                commands.extend(simple_command(&std::mem::take(&mut command)));
            }
        }
    }
    Ok(commands)
}

fn simple_command(words: &[&str]) -> Option<Vec<String>> {
    let mut words = words
        .iter()
        .skip_while(|word| word.contains('=') || **word == "do")
        .take_while(|word| !word.starts_with(['<', '>']))
        .filter(|word| **word != "...");
    let program = words.next()?.rsplit('/').next()?;
    Some([program].into_iter().chain(words.copied()).map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn splits_pipes_lists_and_nested_commands() {
        let script = "A=1 bin/mon status \\\n -o json | jq '.a | .b' # why\ncat > f <<END\nmon host = 'x\nEND\n\
                      (umask 077; ceph auth ls > f)\nfor m in a; do ceph -s; done\nkubectl exec p -- mon quorum";
        let found: Vec<_> = commands(script).unwrap().iter().map(|words| words.join(",")).collect();
        let expected = "mon,status,-o,json/jq,.a | .b/cat/umask,077/ceph,auth,ls/for,m,in,a/ceph,-s/done/\
                        kubectl,exec,p/mon,quorum";
        assert_eq!(found.join("/"), expected);
        assert!(commands("mon 'open").is_err());
    }
}
