//! Output of the OSD benchmark: one column per cluster, and the ratio of the first to the second.

use serde_json::{Map, Value, json};

use super::{Measurements, Plan};
use crate::bench::Output;
use crate::bench::report::{ms, table};

pub(in crate::bench) fn print(output: Output, plan: Plan, results: &[(String, Measurements)]) {
    let columns = results.iter().map(|(name, figures)| (name.as_str(), named_values(figures))).collect();
    print_columns(
        output,
        &format!("{} OSDs", plan.count),
        json!({"operation": "osds", "osds": plan.count}),
        columns,
    );
}

/// Prints named values for each cluster. The table gets `title`, and the JSON is added to `document`.
pub(in crate::bench) fn print_columns(
    output: Output,
    title: &str,
    mut document: Value,
    mut columns: Vec<(&str, Vec<(String, f64)>)>,
) {
    let ratios = match columns.as_slice() {
        [(_, first), (_, second)] => Some(
            first
                .iter()
                .zip(second)
                .map(|((key, first), (_, second))| (key.clone(), first / second))
                .collect(),
        ),
        _ => None::<Vec<_>>,
    };
    match output {
        Output::Json => {
            let object = |all: Vec<(String, f64)>| {
                all.into_iter().map(|(key, value)| (key, value.into())).collect::<Map<_, _>>()
            };
            let clusters: Value = columns
                .into_iter()
                .map(|(name, all)| json!({"name": name, "figures": object(all)}))
                .collect();
            document["clusters"] = clusters;
            document["ratios"] = json!(ratios.map(object));
            println!("{document:#}");
        }
        Output::Table => {
            columns.extend(ratios.map(|ratios| ("ratio", ratios)));

            let header: Vec<&str> =
                [title].into_iter().chain(columns.iter().map(|(name, _)| *name)).collect();
            let mut table = table(&header);
            for (row, (key, _)) in columns.iter().take(1).flat_map(|(_, all)| all).enumerate() {
                let cells = columns.iter().map(|(_, all)| format_value(all[row].1));
                table.add_row([key.replace('_', " ")].into_iter().chain(cells).collect::<Vec<_>>());
            }
            println!("{table}");
        }
    }
}

fn named_values(figures: &Measurements) -> Vec<(String, f64)> {
    let Measurements {
        boot,
        pools,
        power_cut,
        planned_start,
        rack_restart,
        osd_death,
        kernel_clients,
        idle,
        rack,
        changes,
        latencies,
        serial,
        serial_latencies,
        resident_bytes,
    } = figures;
    let mut all = Vec::new();
    for (name, phase) in [("boot", boot), ("pools", pools), ("rack", rack), ("changes", changes)] {
        all.push((format!("{name}_ms"), ms(phase.took)));
        all.push((format!("{name}_epochs"), phase.epochs as f64));
        all.push((format!("{name}_cpu_ms"), ms(phase.cpu)));
    }
    for (name, phase) in
        [("power_cut", power_cut), ("planned_start", planned_start), ("rack_restart", rack_restart)]
    {
        all.push((format!("{name}_ms"), ms(phase.took)));
        all.push((format!("{name}_epochs"), phase.epochs as f64));
        all.push((format!("{name}_cpu_ms"), ms(phase.cpu)));
        all.push((format!("{name}_sent_mb"), phase.map_bytes as f64 / 1e6));
    }
    for (name, phase) in [("osd_death", osd_death), ("kernel_clients", kernel_clients)] {
        all.push((format!("{name}_longest_wait_ms"), ms(phase.longest_wait)));
        all.push((format!("{name}_cpu_ms"), ms(phase.cpu)));
        all.push((format!("{name}_sent_mb"), phase.map_bytes as f64 / 1e6));
    }
    all.push(("changes_cpu_ms_per_epoch".into(), ms(changes.cpu) / changes.epochs as f64));
    all.push(("changes_p50_ms".into(), ms(latencies.quantile(0.5))));
    all.push(("changes_p99_ms".into(), ms(latencies.quantile(0.99))));
    all.push(("serial_epochs".into(), serial.epochs as f64));
    all.push(("serial_cpu_ms_per_epoch".into(), ms(serial.cpu) / serial.epochs as f64));
    all.push(("serial_p50_ms".into(), ms(serial_latencies.quantile(0.5))));
    all.push(("idle_cpu_percent".into(), 100.0 * ms(idle.cpu) / ms(idle.took)));
    all.push(("resident_mib".into(), (resident_bytes >> 20) as f64));
    all
}

fn format_value(value: f64) -> String {
    if value >= 10.0 || value.fract() == 0.0 { format!("{value:.0}") } else { format!("{value:.2}") }
}
