use std::sync::Arc;

use tokio::sync::RwLock;

use super::*;

/// A fake cluster with a fixed latency, which triples from `slow_from` on.
#[derive(Clone)]
struct Fake {
    latency: Duration,
    slow_from: Instant,
    /// Read-locked while a request is in flight: this cluster's lock, then the other cluster's.
    busy: [Arc<RwLock<()>>; 2],
}

impl LoadClient for Fake {
    async fn run_once(&mut self) -> Result<bool, BenchError> {
        let _busy = self.busy[0].read().await;
        assert!(self.busy[1].try_write().is_ok(), "both clusters work at once");
        tokio::time::sleep(self.latency * if Instant::now() < self.slow_from { 1 } else { 3 }).await;
        Ok(true)
    }
}

/// Returns four clients for each of two clusters.
fn clusters(millis: [u64; 2], slow_after: Duration) -> [Vec<Fake>; 2] {
    let (busy, slow_from): ([Arc<RwLock<()>>; 2], _) = (Default::default(), Instant::now() + slow_after);
    [0, 1].map(|own| {
        let busy = [busy[own].clone(), busy[1 - own].clone()];
        vec![Fake { latency: Duration::from_millis(millis[own]), slow_from, busy }; 4]
    })
}

fn plan(clients: &[usize]) -> Plan {
    Plan {
        operation: Operation::Put,
        clients: clients.into(),
        duration: Duration::from_secs(5),
        value_size: 1,
    }
}

#[tokio::test(start_paused = true)]
async fn alternating_turns_measure_the_same_throughput_as_one_step() {
    let ([quick, slow], plan) = (clusters([2, 10], Duration::from_hours(1)), plan(&[1, 4]));
    let (progress, rates) =
        (ProgressBar::hidden(), |steps: Vec<Step>| steps.iter().map(Step::throughput).collect::<Vec<_>>());
    let (first, second) = run_steps_alternating(&quick, &slow, &plan, &progress).await.unwrap();
    assert_eq!([rates(first), rates(second)], [[500.0, 2000.0], [100.0, 400.0]]);
    assert_eq!(progress.position(), 2 * plan.ticks());
    assert_eq!(rates(run_steps(&slow, &plan, &progress).await.unwrap()), [100.0, 400.0]);
}

#[tokio::test(start_paused = true)]
async fn a_machine_that_becomes_slow_does_not_favour_the_first() {
    let [first, second] = clusters([2, 2], Duration::from_secs(6));
    let (first, second) =
        run_steps_alternating(&first, &second, &plan(&[4]), &ProgressBar::hidden()).await.unwrap();
    let ratio = first[0].throughput() / second[0].throughput();
    assert!((1.0..1.15).contains(&ratio), "{ratio}");
}

#[tokio::test(start_paused = true)]
async fn unresponsive_cluster_times_out() {
    let [silent, _] = clusters([3_600_000, 1], Duration::ZERO);
    let ended = run_steps(&silent, &plan(&[1]), &ProgressBar::hidden()).await;
    assert!(matches!(ended, Err(BenchError::TimedOut(..))), "{ended:?}");
}

#[tokio::test(start_paused = true)]
#[should_panic(expected = "both clusters work at once")]
async fn client_panic_aborts_the_benchmark() {
    let [clients, _] = clusters([2, 2], Duration::ZERO);
    let _other_works = clients[0].busy[1].read().await;
    let _figures = run_steps(&clients, &plan(&[4]), &ProgressBar::hidden()).await;
}
