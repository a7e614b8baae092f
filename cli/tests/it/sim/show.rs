//! Tests `synod sim show`: user-written scripts, the diagrams, and the player in a browser.

use std::path::Path;

use serde_json::json;

use crate::support::Home;
use crate::support::browser::Browser;

fn file(home: &Home, name: &str) -> String {
    home.folder().join(name).to_str().unwrap().to_owned()
}

#[test]
fn a_printed_script_replays_identically_in_any_file_encoding() {
    let home = Home::new();
    let name = "paxos-leader-dies";
    let output = home.run(&["sim", "show", name]);
    let script = home.run(&["sim", "show", name, "--script"]).stdout;
    assert!(output.code == 0 && output.stdout.contains("PROMISE(ballot 2.2, accepted A"), "{output:?}");
    assert!(
        !output.stdout.contains("PROBE")
            && home.run(&["sim", "show", name, "--all"]).stdout.contains("PROBE")
    );
    let windows = format!("\u{feff}{}", script.replace('\n', "\r\n"));
    let path = file(&home, "mine.scene");
    for saved in [
        windows.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        windows.into_bytes(),
        script.replace('\n', " \r").into_bytes(),
        script
            .replace("deliver ", "\tDeliver\u{a0}\u{200b}")
            .replace("ACCEPT to 1", "accept to 1 # late")
            .into_bytes(),
    ] {
        std::fs::write(&path, saved).unwrap();
        assert_eq!(home.run(&["sim", "show", &path]).stdout, output.stdout);
    }
    assert_eq!(home.run(&["sim", "show", &path, "--svg", &path]).code, 2, "the script is not overwritten");
    std::fs::write(&path, "# comment\n".repeat(10_000)).unwrap();
    assert_eq!(home.run(&["sim", "show", &path, "--json"]).error_code(1), "file");
}

#[test]
fn an_edited_script_changes_the_outcome_and_an_invalid_one_is_rejected_with_its_line_number() {
    let home = Home::new();
    let script = home.run(&["sim", "show", "pbft", "--script"]).stdout;
    let lost = script.replace("deliver COMMIT from 0", "drop COMMIT from 0");
    let output = home.run_with_input(&["sim", "show", "-"], &lost);
    assert!(output.code == 0 && output.stdout.contains("member 1 has decided nothing"), "{output:?}");
    assert!(!output.stdout.contains("shows  "), "the author's point no longer holds");
    let early = "protocol pbft\nsubmit A to 0\ndeliver COMMIT";
    let error = home.run_with_input(&["sim", "show", "-", "--json"], early).error(2).to_string();
    assert!(
        error.contains("line 3") && error.contains("deliver PRE-PREPARE from 0 to 1, 2 and 3"),
        "{error}"
    );
    assert!(home.run(&["sim", "show", "zab-recover"]).stderr.contains("zab-recovery"));
}

#[test]
fn a_simulation_run_and_a_fault_model_table_cell_are_drawn_as_svg() {
    let home = Home::new();
    let svg = file(&home, "run.svg");
    let drawn = |line: &str| {
        let ran = home.run(&line.split(' ').chain(["--svg", &svg]).collect::<Vec<_>>());
        assert_eq!(ran.code, 0, "{ran:?}");
        std::fs::read_to_string(&svg).unwrap()
    };
    let run = drawn("sim --protocol paxos --seed 7 --only none --blocks 2");
    assert!(run.contains("ACCEPT(ballot 1.0, slot 1, A)") && !run.contains("HEARTBEAT"));
    assert!(drawn("sim table --only pbft-3-of-7-stop-synchronous --seed 1").contains("A6 is broken"));
    assert_eq!(home.run(&["sim", "--seeds", "0..2", "--svg", &svg]).code, 2);
}

/// With `SYNOD_REWRITE_DOCS`, this draws the manual's pictures again.
#[test]
fn the_manual_has_every_scene_and_current_pictures() {
    let home = Home::new();
    let docs = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs");
    let course = std::fs::read_to_string(docs.join("course.md")).unwrap();
    for scene in home.run(&["sim", "show", "--json"]).json()["scenes"].as_array().unwrap() {
        assert!(course.contains(&format!("`{}`", scene["name"].as_str().unwrap())), "{scene}");
    }
    for entry in std::fs::read_dir(docs.join("scenes")).unwrap() {
        let path = entry.unwrap().path();
        let rewrites = std::env::var_os("SYNOD_REWRITE_DOCS").is_some();
        let drawn = if rewrites { path.to_str().unwrap().to_owned() } else { file(&home, "drawn.svg") };
        let name = path.file_stem().unwrap().to_str().unwrap();
        assert_eq!(home.run(&["sim", "show", name, "--svg", &drawn]).code, 0, "{name}");
        assert!(
            std::fs::read(&drawn).unwrap() == std::fs::read(&path).unwrap(),
            "docs/scenes/{name}.svg is not what its scene shows; this draws it again:\n\
             SYNOD_REWRITE_DOCS=1 cargo test -p synod-cli --test it show::the_manual"
        );
    }
}

#[test]
fn the_scene_player_steps_through_a_scene_in_a_browser_and_escapes_markup() {
    let home = Home::new();
    let [all, page, svg] = ["all.html", "mine.html", "mine.svg"].map(|name| file(&home, name));
    let markup = "</script><img src=x> & ]]> /* stories */ <!--";
    let script =
        format!("title {markup}\nsay {markup}\u{1}\u{ffff}\nprotocol pbft\nsubmit A to 0 touching <b>");
    assert_eq!(home.run_with_input(&["sim", "show", "-", "--html", &page, "--svg", &svg], &script).code, 0);
    assert_eq!(home.run(&["sim", "show", "--html", &all]).code, 0);
    let Some(mut browser) = Browser::open(&format!("file://{all}#pbft/0")) else {
        return;
    };
    browser.click("#next", "Next");
    browser.press("ArrowRight", 39, "");
    browser.until_text("sends PRE-PREPARE(view 0, slot 1, A) to 1 and 2");
    let chips = "[...document.querySelectorAll('.chip')].map((chip) => chip.textContent)";
    assert_eq!(browser.evaluate(chips), json!(["PRE-PREPARE A →1", "PRE-PREPARE A →2"]));
    browser.press("ArrowLeft", 37, "");
    assert_eq!(browser.evaluate(chips), json!([]));
    browser.press(" ", 32, " ");
    browser
        .until("location.hash.split('/')[1] >= 2 && document.querySelector('#play').textContent === 'Pause'");
    browser.press("End", 35, "");
    assert_eq!(browser.evaluate("document.querySelectorAll('.decided').length"), 3);

    visit(&mut browser, "pbft-equivocation/5");
    let delivered =
        "[...new Set([...document.querySelectorAll('.chip.receive')].map((chip) => chip.textContent))]";
    assert_eq!(browser.evaluate(delivered), json!(["PREPARE A", "PREPARE B"]));

    assert_scene_selection_and_numbering(&mut browser);
    assert_labels_are_distinct_and_do_not_overlap(&mut browser);
    browser.set_viewport_width(360);
    assert_labels_are_distinct_and_do_not_overlap(&mut browser);
    for (scene, vertices, edges) in [("epaxos-conflict", 2, 2), ("pow-fork", 4, 3), ("too-few", 0, 0)] {
        browser.evaluate(&format!("void (location.hash = '#{scene}/99')"));
        browser.until(&format!("document.querySelector('#scenes').value === '{scene}'"));
        let counts = "['#graph rect', '#graph .tip'].map((all) => document.querySelectorAll(all).length)";
        assert_eq!(browser.evaluate(counts), json!([vertices, edges]), "{scene}");
        assert_eq!(
            browser.evaluate("document.documentElement.scrollWidth"),
            360,
            "{scene} is wider than a phone"
        );
    }

    for path in [page, svg] {
        assert!(browser.complaints.is_empty(), "{:#?}", browser.complaints);
        browser = Browser::open(&format!("file://{path}")).unwrap();
        browser.until(&format!("document.title === {}", json!(markup)));
        assert_eq!(browser.evaluate("document.querySelectorAll('img, parsererror').length"), 0);
    }
    assert!(browser.complaints.is_empty(), "{:#?}", browser.complaints);
}

fn visit(browser: &mut Browser, address: &str) {
    browser.evaluate(&format!(
        "history.replaceState(null, '', '#{address}'); dispatchEvent(new Event('hashchange'))"
    ));
}

fn assert_scene_selection_and_numbering(browser: &mut Browser) {
    visit(browser, "");
    assert_eq!(browser.evaluate("document.querySelector('#list h2').textContent"), "one machine");
    browser.click("#list a", "Zab: discovery");
    browser.until("location.hash === '#zab/1'");
    browser.evaluate(
        "{ const list = document.querySelector('select'); list.focus(); list.value = 'paxos'; \
         list.dispatchEvent(new Event('change')); }",
    );
    browser.press("ArrowRight", 39, "");
    browser.until("location.hash === '#paxos/1'");
    // Zab's start tells something, so it counts. The start of a second act does not.
    for (address, head) in [("zab-recovery/15", "Member 2 crashes"), ("generals/4", "General 2 is a traitor")]
    {
        visit(browser, address);
        assert_eq!(browser.evaluate("document.querySelector('.head').textContent"), head);
    }
}

fn assert_labels_are_distinct_and_do_not_overlap(browser: &mut Browser) {
    visit(browser, "too-few/13");
    let labels = "[...document.querySelectorAll('.chip')]";
    let covered = format!(
        "{labels}.map((it) => it.getBoundingClientRect()).filter((a, at, all) => all.slice(0, at).some((b) => \
         a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom)).length"
    );
    assert_eq!(browser.evaluate(&covered), 0);
    // Firefox leaves `attr()` unresolved in a computed style.
    let sign = "getComputedStyle(it, '::before').content.replace('attr(data-sign)', it.dataset.sign)";
    for look in ["getComputedStyle(it).borderColor", sign] {
        assert_eq!(browser.evaluate(&format!("new Set({labels}.map((it) => {look})).size")), 2, "{look}");
    }
}
