//! Tests that an export or an import fails if its archive cannot restore the chain, and keeps the work that it has done.

use std::fs;

use super::long_history::{archive_entries, text};
use crate::support::net::Net;

#[test]
fn the_import_of_a_truncated_archive_fails_and_keeps_the_complete_blocks() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1"]);
    let [whole, cut, part, copy] = ["whole", "cut", "part", "copy"].map(|name| net.0.path().join(name));
    for height in 1..=3 {
        net.pay(0);
        net.until("the export", || net.json(&["chain", "export", "node0", text(&whole)])["last"] == height);
    }
    net.json(&["chain", "export", "node0", text(&part), "--from", "2", "--to", "2"]);
    assert_eq!(net.error(&["chain", "export", "node0", "/dev/stdout"])["code"], "usage");
    fs::create_dir(&copy).unwrap();
    for name in ["node.toml", "genesis.json"] {
        fs::copy(net.folder(0).join(name), copy.join(name)).unwrap();
    }
    let bytes = fs::read(&whole).unwrap();
    let import_cut = |lost_bytes: usize, others: &[&str]| {
        fs::write(&cut, &bytes[..bytes.len() - lost_bytes]).unwrap();
        let error = net.error(&[&["chain", "import", text(&copy), text(&cut)], others].concat());
        assert_eq!((error["code"].as_str(), error["exit"].as_u64()), (Some("incomplete_archive"), Some(6)));
    };
    let [.., certificate, end] = archive_entries(&bytes)[..] else {
        panic!("the archive has too few entries")
    };
    let last_certificate = certificate.len() + end.len();

    // Only the archive's header is left.
    import_cut(archive_entries(&bytes).iter().map(|entry| entry.len()).sum(), &[]);
    import_cut(end.len() + 1, &[]);
    // This cut is inside block 3, in the archive that is read first.
    import_cut(last_certificate + 1, &[text(&part)]);
    let completed = net.json(&["chain", "import", text(&copy), text(&whole)]);
    assert_eq!((completed["newer"].as_u64(), completed["height"].as_u64()), (Some(1), Some(3)));
    // This cut is between two entries, and the node has the block before it already.
    import_cut(last_certificate, &[]);
    // Only the end entry is missing.
    import_cut(end.len(), &[]);
}

#[test]
fn an_export_without_block_1_fails_unless_a_part_was_requested() {
    let (net, _) = Net::up(&["--ordering", "paxos", "--nodes", "1"]);
    let archive = net.0.path().join("part");
    let export = ["chain", "export", "node0", text(&archive)];
    net.pay(0);
    net.pay(0);
    net.until("block 2", || net.json(&[&export[..], &["--from", "2"]].concat())["last"] == 2);
    net.pay(0);

    let mut error = serde_json::Value::Null;
    net.until("block 3 in the archive", || {
        error = net.error(&export);
        net.json(&["chain", "check", text(&archive)])["last"] == 3
    });
    assert_eq!((error["code"].as_str(), error["exit"].as_u64()), (Some("incomplete_archive"), Some(6)));
    net.follow_hint(error["hint"].as_str().unwrap());
}
