//! Computes the median of measurements. Proof of work has a separate median for block times, because that is
//! a consensus rule.

/// Returns the median of `values`, or `None` if the slice is empty. For an even count, returns the greater of
/// the two middle values.
pub fn median<T: Ord + Copy>(values: &[T]) -> Option<T> {
    let mut sorted = values.to_vec();
    sorted.sort_unstable();
    sorted.get(sorted.len() / 2).copied()
}

#[cfg(test)]
mod tests {
    use super::median;

    #[test]
    fn the_median_is_the_upper_middle_of_the_sorted_values() {
        assert_eq!([median(&[9, 1, 5]), median(&[9, 1, 5, 7]), median(&[])], [Some(5), Some(7), None]);
    }
}
