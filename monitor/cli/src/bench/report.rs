//! Results as tables and as JSON.

use std::time::Duration;

use comfy_table::{Table, presets};
use indicatif::{ProgressBar, ProgressStyle};
use serde_json::{Value, json};

use super::failover::{Gap, Plan as FailoverPlan};
use super::load::{Operation, Plan, Step};
use super::{ModeArg, Output};

/// Returns a progress bar on stderr. It is hidden for JSON output, or if stderr is not a terminal.
pub(super) fn progress(output: Output, ticks: u64) -> ProgressBar {
    if output == Output::Json {
        return ProgressBar::hidden();
    }
    let style = ProgressStyle::with_template("{prefix} {bar:40} {msg}")
        .unwrap_or_else(|_| ProgressStyle::default_bar());
    ProgressBar::new(ticks).with_style(style)
}

/// Prints the steps of each cluster, and how the first compares with the second.
pub(super) fn load(output: Output, plan: &Plan, mode: ModeArg, results: &[(String, Vec<Step>)]) {
    match output {
        Output::Json => println!("{:#}", load_json(plan, mode, results)),
        Output::Table => println!("{}", load_table(results)),
    }
}

/// Prints the gap of each cluster, and how the first compares with the second.
pub(super) fn failover(output: Output, plan: &FailoverPlan, results: &[(String, Gap)]) {
    match output {
        Output::Json => println!("{:#}", failover_json(plan, results)),
        Output::Table => println!("{}", failover_table(results)),
    }
}

fn load_table(results: &[(String, Vec<Step>)]) -> Table {
    let mut table =
        table(&["cluster", "clients", "per second", "p50 ms", "p90 ms", "p99 ms", "max ms", "errors"]);
    for (name, steps) in results {
        for step in steps {
            let ms = |share| format!("{:.2}", ms(step.latencies.quantile(share)));
            let throughput = format!("{:.0}", step.throughput());
            let (clients, errors) = (step.clients.to_string(), step.errors.to_string());
            table.add_row([name.clone(), clients, throughput, ms(0.5), ms(0.9), ms(0.99), ms(1.0), errors]);
        }
    }
    for (clients, throughput, p50) in ratios(results) {
        let row = ["ratio".into(), clients.to_string(), format!("{throughput:.1}x"), format!("{p50:.2}x")];
        table.add_row(row);
    }
    table
}

fn load_json(plan: &Plan, mode: ModeArg, results: &[(String, Vec<Step>)]) -> Value {
    let clusters = results.iter().map(|(name, steps)| {
        let steps: Vec<Value> = steps.iter().map(step_json).collect();
        json!({ "name": name, "steps": steps })
    });
    let ratios = ratios(results).into_iter().map(
        |(clients, throughput, p50)| json!({ "clients": clients, "throughput": throughput, "p50": p50 }),
    );
    json!({
        "operation": match plan.operation { Operation::Put => "put", Operation::Get => "get" },
        "mode": match mode { ModeArg::Secure => "secure", ModeArg::Crc => "crc" },
        "value_bytes": plan.value_size,
        "seconds": plan.duration.as_secs_f64(),
        "clusters": clusters.collect::<Vec<_>>(),
        "ratios": ratios.collect::<Vec<_>>(),
    })
}

fn step_json(step: &Step) -> Value {
    let quantile = |share| ms(step.latencies.quantile(share));
    json!({
        "clients": step.clients,
        "operations": step.latencies.count(),
        "errors": step.errors,
        "per_second": step.throughput(),
        "latency_ms": {
            "mean": ms(step.latencies.mean()),
            "p50": quantile(0.5),
            "p90": quantile(0.9),
            "p99": quantile(0.99),
            "p999": quantile(0.999),
            "max": quantile(1.0),
        },
    })
}

/// Returns, per client count, the first cluster's throughput and p50 as multiples of the second's.
fn ratios(results: &[(String, Vec<Step>)]) -> Vec<(usize, f64, f64)> {
    let [(_, first), (_, second)] = results else { return Vec::new() };
    first
        .iter()
        .zip(second)
        .map(|(first, second)| {
            let p50 = |step: &Step| step.latencies.quantile(0.5).as_secs_f64();
            (first.clients, first.throughput() / second.throughput(), p50(first) / p50(second))
        })
        .collect()
}

fn failover_table(results: &[(String, Gap)]) -> Table {
    let mut table = table(&[
        "cluster",
        "monitor",
        "longest gap ms",
        "return gap ms",
        "steady gap ms",
        "slowest write ms",
        "writes",
    ]);
    for (name, gap) in results {
        let ms = |time| format!("{:.0}", ms(time));
        let monitor = format!("mon.{}", gap.monitor);
        let writes = gap.writes.to_string();
        table.add_row([
            name.clone(),
            monitor,
            ms(gap.longest),
            gap.at_return.map_or_else(|| "-".into(), ms),
            ms(gap.steady),
            ms(gap.slowest_write),
            writes,
        ]);
    }
    let shown = |ratio: Option<f64>| ratio.map(|ratio| format!("{ratio:.3}x")).unwrap_or_default();
    if results.len() == 2 {
        let ratios = [ratio(results, |gap| Some(gap.longest)), ratio(results, |gap| gap.at_return)];
        let [longest, at_return] = ratios.map(shown);
        table.add_row(["ratio".into(), String::new(), longest, at_return]);
    }
    table
}

fn failover_json(plan: &FailoverPlan, results: &[(String, Gap)]) -> Value {
    let clusters = results.iter().map(|(name, gap)| {
        json!({
            "name": name,
            "monitor": gap.monitor,
            "longest_gap_ms": ms(gap.longest),
            "return_gap_ms": gap.at_return.map(ms),
            "steady_gap_ms": ms(gap.steady),
            "slowest_write_ms": ms(gap.slowest_write),
            "writes": gap.writes,
        })
    });
    json!({
        "operation": "failover",
        "kill": format!("{:?}", plan.victim).to_lowercase(),
        "signal": format!("{:?}", plan.signal).to_uppercase(),
        "clients": plan.clients,
        "longest_gap_ms": results.first().map(|(_, gap)| ms(gap.longest)),
        "return_gap_ms": results.first().and_then(|(_, gap)| gap.at_return).map(ms),
        "clusters": clusters.collect::<Vec<_>>(),
        "ratio": ratio(results, |gap| Some(gap.longest)),
        "return_ratio": ratio(results, |gap| gap.at_return),
    })
}

/// Returns a time of the first cluster as a multiple of the second's.
fn ratio(results: &[(String, Gap)], time: impl Fn(&Gap) -> Option<Duration>) -> Option<f64> {
    let [(_, first), (_, second)] = results else { return None };
    Some(time(first)?.as_secs_f64() / time(second)?.as_secs_f64())
}

pub(super) fn table(header: &[&str]) -> Table {
    let mut table = Table::new();
    table.load_style(presets::UTF8_HORIZONTAL_ONLY).set_header(header);
    table
}

/// Converts to milliseconds, with microsecond precision.
pub(super) fn ms(time: Duration) -> f64 {
    time.as_micros() as f64 / 1000.0
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::{SignalArg, Victim};

    #[test]
    fn failover_report_includes_return_gap_if_measured() {
        let gap = |longest, at_return: Option<u64>| Gap {
            monitor: "a".into(),
            longest: Duration::from_millis(longest),
            steady: Duration::from_millis(1),
            slowest_write: Duration::from_millis(2),
            at_return: at_return.map(Duration::from_millis),
            writes: 7,
        };
        let plan = FailoverPlan { victim: Victim::Leader, signal: SignalArg::Kill, clients: 3 };
        let both =
            [("measured".to_owned(), gap(50, Some(20))), ("ceph 20".to_owned(), gap(5000, Some(2000)))];
        let report = failover_json(&plan, &both);
        assert_eq!((&report["return_gap_ms"], &report["return_ratio"]), (&json!(20.0), &json!(0.01)));
        assert_eq!(
            (&report["ratio"], &report["clusters"][1]["return_gap_ms"]),
            (&json!(0.01), &json!(2000.0))
        );
        let table = failover_table(&both).to_string();
        assert!(table.contains("return gap ms") && table.contains("0.010x"), "{table}");

        let alone = [("measured".to_owned(), gap(50, None))];
        let report = failover_json(&plan, &alone);
        assert_eq!((&report["return_gap_ms"], &report["return_ratio"]), (&Value::Null, &Value::Null));
        let table = failover_table(&alone).to_string();
        assert!(table.contains(" - ") && !table.contains("ratio"), "{table}");
    }
}
