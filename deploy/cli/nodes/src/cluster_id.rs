//! The ID of a new cluster.

use host::Entropy;

/// Returns a random id in Kafka's format that does not start with `-`, so that it is never parsed as an option.
pub fn generate(entropy: &dyn Entropy) -> String {
    loop {
        let mut bytes = [0; 16];
        entropy.fill(&mut bytes);
        // Version 4, variant 1 of RFC 9562: a random id.
        let id = ids::Uuid::from_random_bits(u128::from_be_bytes(bytes)).to_string();
        if !id.starts_with('-') {
            return id;
        }
    }
}

#[cfg(test)]
mod tests {
    use host::SeededEntropy;

    use super::*;

    #[test]
    fn cluster_ids_are_kafka_ids_and_never_look_like_an_option() {
        for seed in 0..500 {
            let id = generate(&SeededEntropy::new(seed));
            assert!(id.len() == 22 && !id.starts_with('-'), "{id}");
            assert_eq!(id.parse::<ids::Uuid>().unwrap().to_bytes()[6] >> 4, 4);
        }
    }
}
