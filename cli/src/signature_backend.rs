//! Names the back end with which curve25519-dalek verifies batches of signatures.
//!
//! The library does not report its choice, so this module repeats its rule: the fastest back end that the build
//! includes and the processor supports.

/// Describes the back end that runs, and names the AVX-512 back end if an x86-64 build lacks it.
#[cfg(target_arch = "x86_64")]
pub(crate) fn describe() -> &'static str {
    let has_avx512 = is_x86_feature_detected!("avx512ifma") && is_x86_feature_detected!("avx512vl");
    let has_avx2 = is_x86_feature_detected!("avx2");
    match env!("SYNOD_CURVE_BACKEND") {
        "avx512" if has_avx512 => "avx512",
        "avx512" if has_avx2 => "avx2",
        "avx512" => "serial",
        "simd" if has_avx2 => "avx2 (built without avx512)",
        _ => "serial (built without avx512)",
    }
}

/// Describes the back end that runs. The library has vector back ends only for x86-64.
#[cfg(not(target_arch = "x86_64"))]
pub(crate) fn describe() -> &'static str {
    "serial"
}
