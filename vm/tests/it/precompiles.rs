//! Compares the precompiles with those of revm, on inputs tailored to each precompile (EVM-14).

use alloy_primitives::{Address, U256, hex};
use revm::precompile::{PrecompileStatus, Precompiles};
use synod_types::ForkName;
use synod_vm::fork::Fork;

use crate::fuzz::Random;

/// Success, gas used and output.
type Answer = (bool, u64, Vec<u8>);

fn address(number: u16) -> Address {
    Address::left_padding_from(&number.to_be_bytes())
}

fn run_ours(number: u16, input: &[u8], gas: u64) -> Answer {
    run_ours_in_fork(ForkName::Osaka, number, input, gas)
}

fn run_ours_in_fork(fork: ForkName, number: u16, input: &[u8], gas: u64) -> Answer {
    let mut output = Vec::new();
    match Fork::named(fork).precompile(&address(number)).unwrap()(input, gas, &mut output) {
        Ok(left) => (true, gas - left, output),
        Err(_) => (false, gas, Vec::new()),
    }
}

fn run_revm(set: &Precompiles, number: u16, input: &[u8], gas: u64) -> Answer {
    let precompile = set.get(&address(number)).unwrap();
    let answer = precompile.execute(input, gas, 0).unwrap();
    match answer.status {
        PrecompileStatus::Success => (true, answer.gas_used, answer.bytes.to_vec()),
        _ => (false, gas, Vec::new()),
    }
}

fn check(number: u16, input: &[u8]) -> Answer {
    let mut last = None;
    for gas in [10_000_000, 45_000, 3_000, 149, 0] {
        let answer = run_ours(number, input, gas);
        assert_eq!(
            answer,
            run_revm(Precompiles::osaka(), number, input, gas),
            "{number} {} {gas}",
            hex::encode(input)
        );
        // Only this one differs between the forks.
        if number == 5 {
            assert_eq!(
                run_ours_in_fork(ForkName::Cancun, 5, input, gas),
                run_revm(Precompiles::cancun(), 5, input, gas)
            );
        }
        last.get_or_insert(answer);
    }
    last.unwrap()
}

/// Checks `count` random inputs, each also cut short and with one bit changed; returns how many succeed.
fn check_many(number: u16, count: u64, make: impl Fn(&mut Random) -> Vec<u8>) -> u64 {
    let random = &mut Random::new(u64::from(number));
    let mut succeeded = 0;
    for _ in 0..count {
        let mut input = make(random);
        let (success, _, output) = check(number, &input);
        succeeded += u64::from(success && !output.is_empty());
        if input.is_empty() {
            continue;
        }
        let at = random.below(input.len() as u64) as usize;
        input[at] ^= 1 << random.below(8);
        check(number, &input);
        input.truncate(at);
        check(number, &input);
    }
    succeeded
}

fn words(words: &[U256]) -> Vec<u8> {
    words.iter().flat_map(|word| word.to_be_bytes::<32>()).collect()
}

fn bytes(random: &mut Random, count: u64) -> Vec<u8> {
    (0..count).map(|_| random.next() as u8).collect()
}

#[test]
fn evm_14_ecrecover_agrees_with_revm() {
    let succeeded = check_many(1, 300, |random| {
        let v = U256::from(27 + random.below(2));
        let [hash, r, s] = [0; 3].map(|_| U256::from_limbs([0; 4].map(|_| random.next())));
        words(&[hash, v, r, s])
    });
    assert!(succeeded > 50, "{succeeded} recover");
}

#[test]
fn evm_14_hash_and_identity_precompiles_agree_with_revm() {
    for number in [2, 3, 4] {
        let succeeded = check_many(number, 100, |random| {
            let count = random.below(200);
            bytes(random, count)
        });
        assert!(succeeded > 80);
    }
}

#[test]
fn evm_14_modexp_agrees_with_revm() {
    let succeeded = check_many(5, 400, |random| {
        let bound = random.choose(&[5, 33, 70]);
        let lengths = [0; 3].map(|_| random.below(bound));
        let mut input = words(&lengths.map(U256::from));
        let count = lengths.iter().sum();
        input.extend(bytes(random, count));
        // Even moduli, and small ones, take ways of their own.
        if let (true, Some(last)) = (random.one_in(2), input.last_mut()) {
            *last &= 0xf0;
        }
        input
    });
    assert!(succeeded > 200);
}

#[test]
fn evm_14_osaka_limits_the_operand_sizes_of_modexp() {
    for (lengths, fits) in
        [([1024, 1, 1024], true), ([1, 1024, 1], true), ([1025, 1, 1], false), ([0, 1025, 0], false)]
    {
        assert_eq!(check(5, &[words(&lengths.map(U256::from)), vec![3; 40]].concat()).0, fits, "{lengths:?}");
    }
}

#[test]
fn evm_14_both_forks_have_the_addresses_that_revm_has() {
    for (fork, set) in [(ForkName::Cancun, Precompiles::cancun()), (ForkName::Osaka, Precompiles::osaka())] {
        for address in (0..600).map(address) {
            assert_eq!(
                Fork::named(fork).precompile(&address).is_some(),
                set.contains(&address),
                "{fork} {address}"
            );
        }
    }
}

/// Elements of BLS12-381's field.
fn elements(random: &mut Random, count: usize) -> Vec<u8> {
    let element = |_| words(&[U256::from(random.below(3)), random.word()]);
    (0..count).flat_map(element).collect()
}

/// A point of the first or the second group of BLS12-381, sometimes infinity.
fn bls_point(random: &mut Random, group: usize) -> Vec<u8> {
    if random.one_in(6) {
        vec![0; 128 * group]
    } else {
        run_ours(15 + group as u16, &elements(random, group), 30_000).2
    }
}

#[test]
fn evm_14_bls12_381_maps_sums_and_multiples_agree_with_revm() {
    for (group, add, multiply, map) in [(1, 11, 12, 16), (2, 13, 14, 17)] {
        assert_eq!(check_many(map, 6, |random| elements(random, group)), 6);
        assert!(check(map, &vec![0; 64 * group]).0);
        assert_eq!(
            check_many(add, 8, |random| [bls_point(random, group), bls_point(random, group)].concat()),
            8
        );
        let term = |random: &mut Random| [bls_point(random, group), random.word().to_be_bytes_vec()].concat();
        assert_eq!(
            check_many(multiply, 5, |random| (0..=random.below(3)).flat_map(|_| term(random)).collect()),
            5
        );
        // Every row of the table of discounts, and beyond it.
        for terms in 0..131 {
            let input = vec![0; terms * (128 * group + 32)];
            assert_eq!(
                run_ours(multiply, &input, 3_000_000),
                run_revm(Precompiles::osaka(), multiply, &input, 3_000_000)
            );
        }
    }
}

/// The map ends with an isogeny, whose denominator is 0 for this element.
#[test]
fn evm_14_the_map_to_bls12_381_can_give_infinity() {
    let element = hex!(
        "00000000000000000000000000000000146850b3bdc2495ed73bb803dfaa951a"
        "88abff0acb5c7aeac52b48f3c808e87ce3885b98ce916e17caef21a6cbc6b598"
    );
    assert_eq!(check(16, &element), (true, 5_500, vec![0; 128]));
}

/// (0, 2) is on the curve, and has the order 3.
#[test]
fn evm_14_only_an_addition_takes_a_point_outside_the_subgroup() {
    let outside = words(&[0, 0, 0, 2].map(U256::from));
    assert!(check(11, &outside.repeat(2)).0);
    assert!(!check(12, &[&outside[..], &[1; 32]].concat()).0);
    assert!(!check(15, &[&outside[..], &[0; 256]].concat()).0);
}

#[test]
fn evm_14_bls12_381_pairings_agree_with_revm() {
    assert_eq!(check_many(15, 3, |random| [bls_point(random, 1), bls_point(random, 2)].concat()), 3);
    let [a, b] =
        [1, 2].map(|group| run_ours(15 + group as u16, &elements(&mut Random::new(1), group), 30_000).2);
    let last: U256 = "0x73eda753299d7d483339d80809a1d80553bda402fffe5bfeffffffff00000000".parse().unwrap();
    let negative = run_ours(12, &[a.clone(), last.to_be_bytes_vec()].concat(), 12_000).2;
    assert_eq!(check(15, &[&a[..], &b, &negative, &b].concat()).2, words(&[U256::ONE]));
    assert_eq!(check(15, &[&a[..], &b, &a, &b].concat()).2, words(&[U256::ZERO]));
}

/// A signature that Node.js made, and changes to it.
#[test]
fn evm_14_p256_verification_agrees_with_revm() {
    let input = hex!(
        "8f434346648f6b96df89dda901c5176b10a6d83961dd3c1ac88b59b2dc327aa4"
        "116cae49b4b2131668f5a6f8139ac1bb6ba22e7e236a260e7a4c1b86f1ce2839"
        "14f4e26044795f1a37cc421d451ad9eebb8ac9d6c7c6ca196c1379f8cb3ebadb"
        "6ebaff8b6ff056ddeea89001593f7ee80d2363085410ff6bd0f98260bbf12e2c"
        "bdf0ead39ee36575c9a771890ac5f513f4a9fad99cc064717243cea89fcfda2a"
    );
    assert_eq!(check_many(0x100, 12, |_| input.to_vec()), 12);
    assert_eq!(check(0x100, &[&input[..], &[0]].concat()), (true, 6_900, Vec::new()));
}

/// The field's modulus.
const P: &str = "21888242871839275222246405745257275088696311157297823662689037894645226208583";

/// A multiple of the generator.
fn point(random: &mut Random) -> Vec<u8> {
    let factor = random.word();
    run_ours(7, &words(&[U256::from(1), U256::from(2), factor]), 6_000).2
}

#[test]
fn evm_14_bn254_sums_and_multiples_agree_with_revm() {
    assert!(check_many(6, 100, |random| [point(random), point(random)].concat()) == 100);
    let multiples = check_many(7, 100, |random| {
        let point = point(random);
        [point, random.word().to_be_bytes_vec()].concat()
    });
    assert_eq!(multiples, 100);
}

#[test]
fn evm_14_bn254_pairings_agree_with_revm() {
    let generator: Vec<U256> = [
        "11559732032986387107991004021392285783925812861821192530917403151452391805634",
        "10857046999023057135944570762232829481370756359578518086990519993285655852781",
        "4082367875863433681332203403145435568316851327593401208105741076214120093531",
        "8495653923123431417604973247489272438418190587263600148770280649306958101930",
    ]
    .map(|word| word.parse().unwrap())
    .to_vec();
    let generator = words(&generator);
    let modulus: U256 = P.parse().unwrap();
    let mut ones = 0;
    check_many(8, 12, |random| {
        let a = point(random);
        let y = U256::from_be_slice(&a[32..]);
        let negative = [&a[..32], &(modulus - y).to_be_bytes::<32>()[..]].concat();
        let b = if random.one_in(2) || y.is_zero() { point(random) } else { negative };
        [&a[..], &generator, &b, &generator].concat()
    });
    let one = U256::from(1).to_be_bytes_vec();
    for seed in 0..4 {
        let a = point(&mut Random::new(seed));
        let y = U256::from_be_slice(&a[32..]);
        if !y.is_zero() {
            let negative = [&a[..32], &(modulus - y).to_be_bytes::<32>()[..]].concat();
            ones += u32::from(check(8, &[&a[..], &generator, &negative, &generator].concat()).2 == one);
        }
    }
    assert!(ones > 0, "a point and its opposite pair to one");
}

#[test]
fn evm_14_blake2_agrees_with_revm() {
    let succeeded = check_many(9, 200, |random| {
        let mut input = (random.below(40) as u32).to_be_bytes().to_vec();
        input.extend(bytes(random, 208));
        input.push(random.below(2) as u8);
        input
    });
    assert_eq!(succeeded, 200);
}

/// The example that go-ethereum and the EIP's tests use, and changes to it.
#[test]
fn evm_14_point_evaluations_agree_with_revm() {
    let input = hex!(
        "01e798154708fe7789429634053cbf9f99b619f9f084048927333fce637f549b"
        "564c0a11a0f704f4fc3e8acfe0f8245f0ad1347b378fbf96e206da11a5d36306"
        "24d25032e67a7e6a4910df5834b8fe70e6bcfeeac0352434196bdf4b2485d5a1"
        "8f59a8d2a1a625a17f3fea0fe5eb8c896db3764f3185481bc22f91b4aaffcca25f26936857bc3a7c2539ea8ec3a952b7"
        "873033e038326e87ed3e1276fd140253fa08e9fc25fb2d9a98527fc22a2c9612fbeafdad446cbc7bcdbdcd780af2c16a"
    );
    let succeeded = check_many(10, 6, |_| input.to_vec());
    assert_eq!(succeeded, 6, "the example stands");
}
