//! Tests changing the passwords of wallet keys and node keys.

use std::path::Path;

use rustix::process::Signal;
use synod_files::password::Password;
use synod_node::identity;
use synod_test_features::wait::poll;

use crate::support::Home;
use crate::support::node::FakeNode;
use crate::support::terminal::Terminal;

const OLD: &str = "correct horse";
const NEW: &str = "battery staple";

fn home() -> Home {
    let home = Home::new();
    std::fs::write(home.folder().join("new"), NEW).unwrap();
    home
}

#[test]
fn an_account_keeps_its_key_under_a_new_password() {
    let home = home();
    let address =
        home.run(&["wallet", "new", "alice", "--kind", "ethereum", "--json"]).json()["address"].clone();
    let change = ["wallet", "password", "alice", "--new-password-file", "new", "--json"];
    assert_eq!(home.run(&change).json()["address"], address);
    assert_eq!(home.run(&change).error_code(1), "wrong_password");
    let exported =
        home.run(&["wallet", "export", "alice", "--password-file", "new", "--yes", "--json"]).json();
    assert_eq!(exported["address"], address);
}

#[cfg_attr(not(target_os = "linux"), ignore = "needs setsid")]
#[test]
fn a_payment_is_shown_before_its_password_which_may_be_typed_again() {
    let node = FakeNode::start();
    let home = Home::connected_to(&node);
    home.run(&["wallet", "new", "alice", "--json"]).json();
    home.run(&["wallet", "send", "--from", "dev0", "--to", "alice", "9", "--json"]).json();

    let mut send = Terminal::run(
        &home,
        &["wallet", "send", "--from", "alice", "--to", "dev1", "2", "--rpc", &node.url()],
    );
    send.answer("Password of alice", "mistyped\n");
    assert!(send.shown.contains("amount   2 SYN"), "{}", send.shown);
    send.answer("Wrong password; try again", &format!("{OLD}\n"));
    assert_eq!(send.wait_for_exit().0, Some(0), "{}", send.shown);
}

#[cfg_attr(not(target_os = "linux"), ignore = "needs setsid")]
#[test]
fn a_signal_or_ctrl_c_at_a_prompt_restores_the_echo() {
    let home = home();
    for (command, prompt, signal) in [
        ("new", "New password", Some(Signal::TERM)),
        ("new", "New password", Some(Signal::INT)),
        ("new", "New password", None),
        ("import", "not shown", Some(Signal::TERM)),
        ("import", "not shown", Some(Signal::INT)),
    ] {
        let mut terminal = Terminal::run(&home, &["wallet", command, "alice"]);
        terminal.answer(prompt, "");
        poll(|| (!terminal.echoes()).then_some(())).expect("the prompt hides the input");
        match signal {
            Some(signal) => terminal.send_signal(signal),
            None => terminal.answer(prompt, "\x03"),
        }
        assert_eq!(terminal.wait_for_exit().0, None, "{}", terminal.shown);
        assert!(terminal.echoes(), "{command}, {signal:?}");
    }
}

/// The public keys with which a node would start.
fn node_public_keys(folder: &Path, password: &str) -> Option<[synod_types::PublicKey; 2]> {
    let password = Password::new(password);
    let node = identity::open(folder, false, &[0; 32], Some(&password)).ok()?;
    Some([node, identity::open_validator(folder, false, Some(&password)).ok()??].map(|key| key.public()))
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_node_starts_after_a_crash_in_the_change_and_the_same_command_finishes_it() {
    let home = home();
    home.run(&["validator", "key", "paris", "--json"]).json();
    let folder = home.folder().join("paris");
    let keys = node_public_keys(&folder, OLD);
    let validator = folder.join("validator.key");
    std::fs::copy(&validator, folder.join("before")).unwrap();
    let change = ["node", "password", "paris", "--new-password-file", "new", "--json"];
    let lock = std::fs::File::create(folder.join("lock")).unwrap();
    lock.lock().unwrap();
    assert_eq!(home.run(&change).error_code(1), "locked");
    lock.unlock().unwrap();
    assert_eq!(home.run(&change).json()["key_files"].as_array().unwrap().len(), 2);

    // The state after a crash between the two renames.
    std::fs::rename(&validator, folder.join("validator.key.resealed")).unwrap();
    std::fs::rename(folder.join("before"), &validator).unwrap();
    assert!(keys.is_some() && node_public_keys(&folder, NEW) == keys);
    home.run(&change).json();
    assert!(!folder.join("validator.key.resealed").exists());
    assert_eq!(node_public_keys(&folder, NEW), keys);
    assert!(identity::open_validator(&folder, false, Some(&Password::new(OLD))).is_err());
}
