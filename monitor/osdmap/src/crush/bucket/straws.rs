//! Straw lengths of legacy straw buckets, for both values of `straw_calc_version`.
//!
//! Each item draws a random fraction of its straw length. The lengths are built up from the lightest item: a
//! heavier one is scaled by the fraction of the weight below it. Neither version yields exactly the intended
//! probabilities, which is why straw2 exists, but existing data is placed by these lengths.

/// Returns the straw length for each weight, in 16.16 fixed point. Version 0 miscounts equal and zero weights.
pub(super) fn straw_lengths(weights: &[u32], version: u8) -> Vec<u32> {
    let mut lengths = vec![0; weights.len()];
    let mut order: Vec<usize> = (0..weights.len()).filter(|index| weights[*index] > 0).collect();
    order.sort_by_key(|index| weights[*index]);

    let mut left = if version == 0 { weights.len() } else { order.len() };
    let (mut length, mut below, mut lighter) = (1.0_f64, 0.0_f64, 0);
    for (at, index) in order.iter().enumerate() {
        lengths[*index] = (length * f64::from(0x1_0000)) as u32;
        let Some(next) = order.get(at + 1) else {
            break;
        };
        let (weight, next) = (weights[*index], weights[*next]);
        if version == 0 && next == weight {
            continue;
        }
        below += (f64::from(weight) - f64::from(lighter)) * left as f64;
        left -= match version {
            0 => order[at + 1..].iter().take_while(|index| weights[**index] == next).count(),
            _ => 1,
        };
        // The product wraps at 32 bits.
        let above = f64::from((left as u32).wrapping_mul(next - weight));
        let share = below / (below + above);
        length *= (1.0 / share).powf(1.0 / left as f64);
        lighter = weight;
    }
    lengths
}
