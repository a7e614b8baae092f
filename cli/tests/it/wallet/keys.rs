//! Tests creating, listing, exporting and importing the wallet's keys. Keys are never overwritten or leaked.

use crate::support;
use crate::support::Home;
use crate::support::node::FakeNode;

#[test]
fn the_recovery_phrase_restores_the_account() {
    let home = Home::new();
    let made = home.run(&["wallet", "new", "--json", "alice", "--label", "rent"]).json();
    let words = made["mnemonic"].as_str().unwrap();
    assert_eq!(words.split(' ').count(), 24);
    let other = Home::new();
    let imported = other.run_with_input(&["wallet", "import", "--json", "again"], words).json();
    assert_eq!(imported["address"], made["address"]);
    let second =
        other.run_with_input(&["wallet", "import", "--json", "second", "--index", "1"], words).json();
    assert_ne!(second["address"], made["address"]);
    let list = home.run(&["wallet", "list", "--json"]).json();
    assert_eq!(
        (&list["accounts"][0]["name"], &list["accounts"][0]["label"]),
        (&"alice".into(), &"rent".into())
    );
    for entry in std::fs::read_dir(home.folder().join("wallet/keys")).unwrap() {
        let text = std::fs::read_to_string(entry.unwrap().path()).unwrap();
        assert!(
            words.split(' ').all(|word| !text.contains(&format!(" {word} "))),
            "the words are not stored"
        );
    }
}

#[test]
fn an_exported_seed_restores_the_account_and_an_encrypted_export_keeps_its_password() {
    let home = Home::new();
    let made = home.run(&["wallet", "new", "--json", "alice"]).json();
    assert_eq!(home.run(&["wallet", "export", "--json", "alice"]).error_code(2), "confirmation_needed");
    let seed = home.run(&["wallet", "export", "--json", "alice", "--yes"]).json()["seed"]
        .as_str()
        .unwrap()
        .to_owned();
    let file = home.run(&["wallet", "export", "alice", "--encrypted"]).stdout;
    for secret in [seed.clone(), format!("0x{seed}\n"), file] {
        let other = Home::new();
        let imported = other.run_with_input(&["wallet", "import", "--json", "copy"], &secret).json();
        assert_eq!(imported["address"], made["address"]);
        let again = other.run(&["wallet", "export", "--json", "copy", "--yes"]).json();
        assert_eq!(again["seed"], seed);
    }
}

/// `wallet import` reads every output of the wallet that contains a key, even after an editor saved it in its own way.
#[test]
fn import_accepts_every_wallet_output_that_contains_a_key() {
    let home = Home::new();
    let shown = home.run(&["wallet", "new", "alice"]).stdout;
    let made = home.run(&["wallet", "list", "--json"]).json()["accounts"][0]["address"].clone();
    let again = home.run(&["wallet", "new", "--json", "bob"]);
    let exported = home.run(&["wallet", "export", "--json", "bob", "--yes"]);
    let key_file = home.run(&["wallet", "export", "bob", "--encrypted"]).stdout;
    let bob = again.json()["address"].clone();
    for (secret, address) in
        [(&shown, &made), (&again.stdout, &bob), (&exported.stdout, &bob), (&key_file, &bob)]
    {
        let other = Home::new();
        let saved = format!("\u{FEFF}{}", secret.replace('\n', "\r\n"));
        std::fs::write(other.folder().join("secret"), saved).unwrap();
        let imported = other.run(&["wallet", "import", "--json", "copy", "--from-file", "secret"]).json();
        assert_eq!(&imported["address"], address, "{secret}");
    }
    let forged = again.stdout.replace(bob.as_str().unwrap(), made.as_str().unwrap());
    let refused = Home::new().run_with_input(&["wallet", "import", "--json", "copy"], &forged);
    assert_eq!(refused.error_code(2), "other_account");
}

/// Notepad's byte order mark, UTF-16 and the two Unicode forms of "ü" do not change a password. Spaces do.
#[test]
fn a_password_file_is_accepted_however_an_editor_saved_it() {
    let home = Home::new();
    let wide: Vec<u8> = "\u{FEFF}gr\u{FC}n und rot \r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(home.folder().join("notepad"), wide).unwrap();
    std::fs::write(home.folder().join("plain"), "gru\u{308}n und rot ").unwrap();
    std::fs::write(home.folder().join("no-space"), "grün und rot").unwrap();
    home.run(&["wallet", "new", "--json", "alice", "--password-file", "notepad"]).json();
    let export = ["wallet", "export", "--json", "alice", "--yes", "--password-file"];
    home.run(&[&export[..], &["plain"]].concat()).json();
    assert_eq!(home.run(&[&export[..], &["no-space"]].concat()).error_code(1), "wrong_password");
}

#[test]
fn an_ethereum_keystore_and_a_non_english_phrase_are_rejected_with_specific_errors() {
    let home = Home::new();
    let keystore = r#"{"crypto": {"cipher": "aes-128-ctr", "kdf": "scrypt"}, "id": "1", "version": 3}"#;
    let refused = home.run_with_input(&["wallet", "import", "--json", "a"], keystore);
    assert_eq!(refused.error_code(2), "key_file");
    assert!(refused.stderr.contains("Ethereum"), "{refused:?}");
    let japanese = "あいこくしん\u{3000}".repeat(12);
    let refused = home.run_with_input(&["wallet", "import", "--json", "a"], &japanese);
    assert_eq!(refused.error_code(2), "bad_mnemonic");
    assert!(refused.stderr.contains("English"), "{refused:?}");
}

/// Accounts get the same addresses here as in other wallets with the same words and keys.
#[test]
fn accounts_imported_from_ethereum_tools_keep_their_addresses() {
    const FIRST: &str = "0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266";
    const KEY: &str = "0xac0974bec39a17e36ba4a6b4d238ff944bacb478cbed5efcae784d7bf4f2ff80";
    let words = "test test test test test test test test test test test junk";
    let home = Home::new();
    let import = |name: &str, more: &[&str], secret: &str| {
        let command = [&["wallet", "import", "--json", name], more].concat();
        home.run_with_input(&command, secret).json()["address"].as_str().unwrap().to_owned()
    };
    let kind = ["--kind", "ethereum"];
    assert_eq!(import("first", &kind, words), FIRST);
    let second = import("second", &[&kind[..], &["--index", "1"]].concat(), words);
    assert_eq!(second, "0x70997970C51812dc3A010C7d01b50e0d17dc79C8");
    let known = home.run_with_input(&["wallet", "import", "--json", "again", "--kind", "ethereum"], KEY);
    assert_eq!(known.error_code(1), "key_exists");
    // Hex digits alone can be a key of either kind, so the command also names the Ethereum account.
    let native = home.run_with_input(&["wallet", "import", "native"], KEY);
    assert!(native.stderr.contains(FIRST) && native.stderr.contains("--kind ethereum"), "{native:?}");
    let made = home.run(&["wallet", "new", "--json", "dapps", "--kind", "ethereum"]);
    let text = made.stdout.clone();
    let made = made.json();
    assert_eq!(made["path"], "m/44'/60'/0'/0/0");
    // An exported document contains its address, so the import needs no `--kind`.
    let other = Home::new();
    let moved = other.run_with_input(&["wallet", "import", "--json", "dapps"], &text).json();
    assert_eq!(moved["address"], made["address"]);
}

/// A label may come from somebody else. It cannot reverse or forge the text beside it.
#[test]
fn control_characters_in_a_label_are_escaped_in_wallet_list() {
    let home = Home::new();
    let address = "0x305498f8e08BC65DBacb4514475E01AFbE03f575";
    home.run(&["wallet", "label", "--json", address, "rent \u{202e}0001"]).json();
    let file = home.folder().join("wallet/labels.json");
    let labels = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, labels.replace("0001", "0001\\nmallory  0x00\\u001b[2J")).unwrap();
    let listed = home.run(&["wallet", "list"]).stdout;
    assert_eq!(listed.lines().count(), 1, "{listed}");
    assert!(listed.contains("rent \\u{202e}0001\\nmallory"), "{listed}");
    let json = home.run(&["wallet", "list", "--json"]);
    assert!(!json.stdout.contains('\u{202e}'), "{json:?}");
    assert_eq!(json.json()["others"][0]["label"], "rent \u{202e}0001\nmallory  0x00\u{1b}[2J");
}

#[test]
fn a_duplicate_account_name_or_key_is_rejected() {
    let home = Home::new();
    home.run(&["wallet", "new", "--json", "alice"]).json();
    assert_eq!(home.run(&["wallet", "new", "--json", "alice"]).error_code(1), "name_taken");
    let file = home.run(&["wallet", "export", "alice", "--encrypted"]).stdout;
    let same = home.run_with_input(&["wallet", "import", "--json", "bob"], &file);
    assert_eq!(same.error_code(1), "key_exists");
}

#[test]
fn a_wrong_password_or_a_tampered_key_file_fails_to_decrypt() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    home.run(&["wallet", "new", "--json", "alice"]).json();
    std::fs::write(home.folder().join("other"), "wrong horse").unwrap();
    let send = ["wallet", "send", "--json", "--from", "alice", "--to", "dev1", "1", "--password-file"];
    assert_eq!(home.run(&[&send[..], &["other"]].concat()).error_code(1), "wrong_password");
    assert_eq!(home.run(&[&send[..], &["missing"]].concat()).error_code(1), "file");
    let path = home.folder().join("wallet/keys/alice.json");
    let text = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, text.replace("\"passes\": 3", "\"passes\": 2")).unwrap();
    assert_eq!(home.run(&[&send[..], &["password"]].concat()).error_code(1), "wrong_password");
    std::fs::write(&path, &text[..text.len() / 2]).unwrap();
    assert_eq!(home.run(&[&send[..], &["password"]].concat()).error_code(1), "key_file");
    assert_eq!(node.submission_count(), 0);
}

#[cfg(unix)]
#[test]
fn key_files_are_readable_only_by_their_owner() {
    use std::os::unix::fs::PermissionsExt;
    let home = Home::new();
    home.run(&["wallet", "new", "--json", "alice"]).json();
    let mode = |path: &str| std::fs::metadata(home.folder().join(path)).unwrap().permissions().mode() & 0o777;
    assert_eq!((mode("wallet"), mode("wallet/keys"), mode("wallet/keys/alice.json")), (0o700, 0o700, 0o600));
}

#[test]
fn balances_are_printed_as_text_and_as_json() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    let json = home.run(&["wallet", "balance", "--json", "dev0"]).json();
    assert_eq!(json["accounts"][0]["spendable"], "1000000000000000000000000");
    let output = home.run(&["wallet", "balance", "dev0"]);
    assert!(
        output.stdout.contains("spendable") && output.stdout.contains("1000000 SYN"),
        "{}",
        output.stdout
    );
    assert!(home.run(&["wallet", "balance"]).stdout.contains("synod wallet new NAME"));
}

/// A damaged key file does not affect other keys. They can be listed and used, and the command names the damaged file.
#[test]
fn a_damaged_key_file_leaves_the_other_keys_usable() {
    let home = Home::new();
    home.run(&["wallet", "new", "--json", "alice"]).json();
    home.run(&["wallet", "new", "--json", "bob"]).json();
    home.run(&["wallet", "label", "0x305498f8e08BC65DBacb4514475E01AFbE03f575", "a shop"]);
    std::fs::write(home.folder().join("wallet/keys/bob.json"), "{").unwrap();
    let listed = home.run(&["wallet", "list", "--json"]).json();
    assert_eq!(listed["accounts"].as_array().unwrap().len(), 1);
    assert_eq!(listed["others"][0]["label"], "a shop");
    assert_eq!(listed["damaged"][0]["name"], "bob");
    let listed = home.run(&["wallet", "list"]);
    assert!(listed.stdout.starts_with("alice") && listed.stdout.contains("a shop"), "{listed:?}");
    assert!(listed.stderr.contains("warning") && listed.stderr.contains("bob.json"), "{listed:?}");
    home.run(&["wallet", "new", "--json", "carol"]).json();
    home.run(&["wallet", "export", "alice", "--yes", "--json"]).json();
    assert_eq!(home.run(&["wallet", "export", "bob", "--yes", "--json"]).error_code(1), "key_file");
}

#[cfg(unix)]
#[test]
fn a_key_file_that_others_may_read_is_warned_of_wherever_it_is_used() {
    use std::os::unix::fs::PermissionsExt;
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    home.run(&["wallet", "new", "--json", "alice"]).json();
    let file = home.folder().join("wallet/keys/alice.json");
    let lines: [&[&str]; 3] = [
        &["wallet", "list"],
        &["wallet", "send", "--from", "alice", "--to", "dev1", "1", "--wait", "submitted"],
        &["doctor"],
    ];
    for (mode, warned) in [(0o600, false), (0o640, true), (0o604, true)] {
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(mode)).unwrap();
        for line in lines {
            let ran = home.run(line);
            assert_eq!(ran.stderr.contains("run `chmod 600"), warned, "{mode:o} {line:?}: {ran:?}");
        }
    }
}

/// Several lines are pasted at each prompt. The shell would run the lines that the command does not read, and keep them
/// in its history.
#[cfg_attr(not(target_os = "linux"), ignore = "needs setsid")]
#[test]
fn no_line_of_a_pasted_secret_is_left_for_the_shell() {
    use support::terminal::Terminal;
    let home = Home::new();
    let words =
        home.run(&["wallet", "new", "--json", "alice"]).json()["mnemonic"].as_str().unwrap().to_owned();
    let mut wrong = Terminal::run(&home, &["wallet", "export", "alice", "--yes"]);
    wrong.answer("Password of alice", "alice@example.com\ncorrect horse\n");
    for _ in 0..2 {
        wrong.answer("Wrong password; try again", "");
        wrong.shown.clear();
        wrong.answer("", "alice@example.com\ncorrect horse\n");
    }
    assert_eq!(wrong.wait_for_exit(), (Some(1), 0), "{}", wrong.shown);

    // A file that is the terminal is read like the terminal: without echo, and to the end of the paste.
    for source in ["-", "/dev/stdin", "/dev/tty"] {
        let other = Home::new();
        let line = ["wallet", "import", "bob", "--from-file", source, "--password-file", "password"];
        let mut import = Terminal::run(&other, &line);
        import.answer("not shown", &format!("{}\n", words.replacen(' ', "\n", 5)));
        assert_eq!(import.wait_for_exit(), (Some(0), 0), "{source}: {}", import.shown);
        let end_of_words = &words[words.len() - 40..];
        assert!(!import.shown.contains(end_of_words), "{}", import.shown);
    }
}

#[test]
fn importing_a_phrase_without_a_kind_warns_of_the_address_that_ethereum_tools_derive() {
    let home = Home::new();
    let words = "test test test test test test test test test test test junk";
    let theirs = "0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266";
    let native = home.run_with_input(&["wallet", "import", "one"], words);
    assert!(native.stderr.contains(theirs) && native.stderr.contains("--kind ethereum"), "{native:?}");
    let chosen = home.run_with_input(&["wallet", "import", "two", "--kind", "ethereum"], words);
    assert!(chosen.stdout.contains(theirs) && chosen.stderr.is_empty(), "{chosen:?}");
}
