//! Selects a hashing kernel (a double SHA-256 implementation) at run time from those that the CPU supports.
//!
//! A [`Kernel`] can only be obtained through [`Kernel::available`], so every value of that type runs on this
//! machine.

use core::fmt;
use core::ops::{ControlFlow, Range};
use core::str::FromStr;

use thiserror::Error;

use super::portable;
use super::puzzle::{NONCES, Puzzle};
#[cfg(target_arch = "x86_64")]
use super::{avx512, sha_ni};

/// A double SHA-256 implementation that this machine supports.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Kernel(Kind);

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Kind {
    #[cfg(target_arch = "x86_64")]
    Avx512,
    #[cfg(target_arch = "x86_64")]
    ShaNi,
    Portable,
}

/// All hashing kernels, fastest first.
const FASTEST_FIRST: &[Kind] = &[
    #[cfg(target_arch = "x86_64")]
    Kind::Avx512,
    #[cfg(target_arch = "x86_64")]
    Kind::ShaNi,
    Kind::Portable,
];

/// The error for a kernel name that is unknown or not supported on this machine.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("this machine has no mining kernel `{name}`; it has: {}", known.join(", "))]
pub struct UnknownKernel {
    name: String,
    known: Vec<&'static str>,
}

impl Kernel {
    /// Returns the fastest kernel that this machine supports.
    pub fn best() -> Self {
        Self::available()[0]
    }

    /// Returns all kernels that this machine supports, fastest first. The list always includes the portable
    /// kernel.
    pub fn available() -> Vec<Self> {
        FASTEST_FIRST.iter().copied().filter(|kind| kind.is_supported_by_cpu()).map(Self).collect()
    }

    /// Returns the kernel's name, as used in the configuration and in reports.
    pub fn name(self) -> &'static str {
        match self.0 {
            #[cfg(target_arch = "x86_64")]
            Kind::Avx512 => "avx512",
            #[cfg(target_arch = "x86_64")]
            Kind::ShaNi => "sha-ni",
            Kind::Portable => "portable",
        }
    }

    /// Searches a range of nonces, and calls `found` once for each solution as soon as it is found, in
    /// ascending order. Stops if `found` returns `Break`. Returns the number of nonces tried.
    ///
    /// # Panics
    ///
    /// Panics if the range is not within `0..NONCES`.
    pub fn scan(
        self,
        puzzle: &Puzzle,
        nonces: Range<u64>,
        found: &mut dyn FnMut(u32) -> ControlFlow<()>,
    ) -> u64 {
        assert!(nonces.end <= NONCES, "nonces have 32 bits, so a range must end at or before 2^32");
        match self.0 {
            #[cfg(target_arch = "x86_64")]
            Kind::Avx512 => avx512::scan(puzzle, nonces, found),
            #[cfg(target_arch = "x86_64")]
            Kind::ShaNi => sha_ni::scan(puzzle, nonces, found),
            Kind::Portable => portable::scan(puzzle, nonces, found),
        }
    }
}

impl Kind {
    fn is_supported_by_cpu(self) -> bool {
        match self {
            #[cfg(target_arch = "x86_64")]
            Self::Avx512 => avx512::available(),
            #[cfg(target_arch = "x86_64")]
            Self::ShaNi => sha_ni::available(),
            Self::Portable => true,
        }
    }
}

impl FromStr for Kernel {
    type Err = UnknownKernel;

    /// Finds a kernel by its name, if this machine supports it.
    fn from_str(name: &str) -> Result<Self, UnknownKernel> {
        let here = Self::available();
        here.iter().copied().find(|kernel| kernel.name() == name).ok_or_else(|| UnknownKernel {
            name: name.chars().take(32).collect(),
            known: here.iter().map(|kernel| kernel.name()).collect(),
        })
    }
}

impl fmt::Display for Kernel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl fmt::Debug for Kernel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

#[cfg(test)]
mod tests {
    use sha2::{Digest, Sha256};
    use synod_types::U256;

    use super::*;

    type Scan = fn(&Puzzle, Range<u64>, &mut dyn FnMut(u32) -> ControlFlow<()>) -> u64;

    /// The nonce of Bitcoin's genesis block, whose header hash has 43 leading zero bits.
    const GENESIS_NONCE: u32 = 2_083_236_893;
    const GENESIS_ZERO_BITS: usize = 43;
    const GENESIS_MERKLE: [u8; 32] = [
        0x3b, 0xa3, 0xed, 0xfd, 0x7a, 0x7b, 0x12, 0xb2, 0x7a, 0xc7, 0x2c, 0x3e, 0x67, 0x76, 0x8f, 0x61, 0x7f,
        0xc8, 0x1b, 0xc3, 0x88, 0x8a, 0x51, 0x32, 0x3a, 0x9f, 0xb8, 0xaa, 0x4b, 0x1e, 0x5e, 0x4a,
    ];

    fn genesis() -> [u8; 80] {
        let mut header = [0; 80];
        header[0] = 1;
        header[36..68].copy_from_slice(&GENESIS_MERKLE);
        header[68..72].copy_from_slice(&1_231_006_505u32.to_le_bytes());
        header[72..76].copy_from_slice(&0x1d00_ffffu32.to_le_bytes());
        header[76..].copy_from_slice(&GENESIS_NONCE.to_le_bytes());
        header
    }

    /// Returns the scan function of every supported kernel, including each vector width of the portable
    /// kernel.
    fn scan_functions() -> Vec<(&'static str, Scan)> {
        #[cfg_attr(not(target_arch = "x86_64"), expect(unused_mut))]
        let mut ways: Vec<(&'static str, Scan)> =
            vec![("portable", portable::scan), ("one by one", portable::scan_scalar)];
        #[cfg(target_arch = "x86_64")]
        {
            use super::super::{avx2, sse2};
            ways.push(("sse2", sse2::scan));
            if avx2::available() {
                ways.push(("avx2", avx2::scan));
            }
            if sha_ni::available() {
                ways.push(("sha-ni", sha_ni::scan));
            }
            if avx512::available() {
                ways.push(("avx512", avx512::scan));
            }
        }
        ways
    }

    /// A small random generator, so that a failing run can be repeated.
    struct Seeded(u64);

    impl Seeded {
        /// Creates a generator from the run's seed. Each test passes its own `salt`.
        fn for_this_run(salt: u64) -> Self {
            let seed = synod_hostile::seed();
            println!("replay with SYNOD_HOSTILE_SEED={seed}");
            Self(salt.wrapping_add(seed))
        }

        fn word(&mut self) -> u64 {
            self.0 ^= self.0 << 13;
            self.0 ^= self.0 >> 7;
            self.0 ^= self.0 << 17;
            self.0.wrapping_mul(0x2545_f491_4f6c_dd1d)
        }

        fn header(&mut self) -> [u8; 80] {
            core::array::from_fn(|_| (self.word() >> 56) as u8)
        }
    }

    /// The number of random headers in the long tests.
    fn headers() -> u64 {
        std::env::var("SYNOD_MINER_HEADERS").ok().and_then(|text| text.parse().ok()).unwrap_or(6)
    }

    /// The digest as a number, most significant byte first, computed with the `sha2` crate alone.
    fn plain_digest(header: &[u8; 80], nonce: u32) -> [u8; 32] {
        let mut bytes = header.to_vec();
        bytes[76..80].copy_from_slice(&nonce.to_le_bytes());
        let mut digest: [u8; 32] = Sha256::digest(Sha256::digest(&bytes)).into();
        digest.reverse();
        digest
    }

    fn found_by(scan: Scan, header: &[u8; 80], target: U256, nonces: Range<u64>) -> Vec<u32> {
        let mut found = Vec::new();
        let tried = scan(&Puzzle::new(header, target), nonces.clone(), &mut |nonce| {
            found.push(nonce);
            ControlFlow::Continue(())
        });
        assert_eq!(tried, nonces.end.saturating_sub(nonces.start), "every nonce is counted");
        found
    }

    /// The target for digests with at least this many leading zero bits.
    fn zero_bits(bits: usize) -> U256 {
        U256::MAX >> bits
    }

    #[test]
    fn pow_1_each_kernel_finds_the_same_nonces_as_the_reference_hash_at_0_to_40_zero_bits() {
        let mut seeded = Seeded::for_this_run(0x5eed);
        for _ in 0..headers() {
            let header = seeded.header();
            let start = u64::from(seeded.word() as u32 >> 1);
            let nonces = start..start + 700;
            let digests: Vec<_> =
                nonces.clone().map(|nonce| (nonce as u32, plain_digest(&header, nonce as u32))).collect();
            // One target exactly at a power of two, and one with random lower bits.
            for bits in 0..=40 {
                let random = U256::from_limbs(core::array::from_fn(|_| seeded.word()));
                for target in [zero_bits(bits), (random | U256::from(1) << 255) >> bits] {
                    let limit = target.to_be_bytes::<32>();
                    let expected: Vec<u32> = digests
                        .iter()
                        .filter(|(_, digest)| *digest <= limit)
                        .map(|(nonce, _)| *nonce)
                        .collect();
                    for (name, scan) in scan_functions() {
                        assert_eq!(
                            found_by(scan, &header, target, nonces.clone()),
                            expected,
                            "{name}, {bits} bits"
                        );
                    }
                }
            }
        }
    }

    #[test]
    fn a_real_block_is_found_at_every_difficulty_that_it_meets_and_at_none_beyond() {
        for bits in 24..=GENESIS_ZERO_BITS + 2 {
            let nonces = u64::from(GENESIS_NONCE) - 333..u64::from(GENESIS_NONCE) + 333;
            let expected: &[u32] = if bits <= GENESIS_ZERO_BITS { &[GENESIS_NONCE] } else { &[] };
            for (name, scan) in scan_functions() {
                let found = found_by(scan, &genesis(), zero_bits(bits), nonces.clone());
                assert_eq!(found, expected, "{name}, {bits} bits");
            }
        }
    }

    #[test]
    fn each_lane_computes_the_digest_to_the_last_bit() {
        // With its own digest as the target, a nonce must be found; with one less, it must not. So the last
        // word is exactly right in every lane of a vector.
        let mut seeded = Seeded::for_this_run(0x1a9e);
        for _ in 0..headers() {
            let header = seeded.header();
            let start = u64::from(seeded.word() as u32 >> 1);
            for nonce in start..start + 34 {
                let digest = U256::from_be_bytes(plain_digest(&header, nonce as u32));
                for (name, scan) in scan_functions() {
                    let here = found_by(scan, &header, digest, start..start + 34);
                    assert!(here.contains(&(nonce as u32)), "{name} misses nonce {nonce}");
                    let below = found_by(scan, &header, digest - U256::from(1), start..start + 34);
                    assert!(!below.contains(&(nonce as u32)), "{name} takes nonce {nonce} above the target");
                }
            }
        }
    }

    #[test]
    fn a_scan_covers_exactly_the_nonces_of_a_range_of_any_length() {
        let header = Seeded(0x7a11).header();
        for length in 0..=70 {
            for start in [0, 5, 1 << 20] {
                let expected: Vec<u32> = (start..start + length).map(|nonce| nonce as u32).collect();
                for (name, scan) in scan_functions() {
                    let found = found_by(scan, &header, U256::MAX, start..start + length);
                    assert_eq!(found, expected, "{name}");
                }
            }
        }
    }

    #[test]
    fn the_last_nonces_are_tried_and_none_wraps_round() {
        let header = Seeded(0xe4d).header();
        for length in [1, 2, 15, 16, 17, 37] {
            let expected: Vec<u32> = (0..length).rev().map(|back| u32::MAX - back).collect();
            for (name, scan) in scan_functions() {
                let found = found_by(scan, &header, U256::MAX, NONCES - u64::from(length)..NONCES);
                assert_eq!(found, expected, "{name}");
            }
        }
    }

    #[test]
    fn a_scan_stops_when_the_callback_returns_break() {
        let header = Seeded(0xb4ea).header();
        for (name, scan) in scan_functions() {
            let mut found = Vec::new();
            let tried = scan(&Puzzle::new(&header, U256::MAX), 100..100_000, &mut |nonce| {
                found.push(nonce);
                if found.len() == 3 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
            });
            assert_eq!(found, [100, 101, 102], "{name}");
            assert!((3..=16).contains(&tried), "{name} went on to {tried}");
        }
    }

    #[test]
    fn kernel_names_parse_and_the_error_for_an_unknown_name_lists_the_available_ones() {
        for kernel in Kernel::available() {
            assert_eq!(kernel.name().parse(), Ok(kernel));
        }
        assert_eq!(Kernel::available()[0], Kernel::best());
        let error = "abacus".parse::<Kernel>().unwrap_err().to_string();
        assert!(error.contains("`abacus`") && error.contains("portable"), "{error}");
    }

    #[test]
    #[should_panic(expected = "2^32")]
    fn a_range_beyond_the_nonce_space_is_rejected() {
        let puzzle = Puzzle::new(&[0; 80], U256::ZERO);
        Kernel::best().scan(&puzzle, 0..NONCES + 1, &mut |_| ControlFlow::Continue(()));
    }
}
