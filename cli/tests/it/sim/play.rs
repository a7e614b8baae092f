//! Tests `synod sim play`: marking solutions, the server's checks, and the playground in a browser.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;

use serde_json::{Value, json};
use synod_sim::scene::PUZZLES;
use synod_test_features::wait::DEADLINE;

use crate::support::Home;
use crate::support::browser::Browser;
use crate::support::net::Net;
use crate::support::process::Node;

const OWN_PUZZLE: &str =
    "protocol pbft\nsubmit A to 0\ngoal 0 1 2 decided A\ngoal 3 decided nothing\nbudget crash 1";

/// A running `synod sim play`.
struct PlaygroundProcess {
    url: String,
    _process: Node,
}

impl PlaygroundProcess {
    fn start(home: &Home, arguments: &[&str]) -> Self {
        let mut process = Node(home.start(&[&["sim", "play", "--port", "0", "--json"], arguments].concat()));
        let line = BufReader::new(process.0.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        let url = serde_json::from_str::<Value>(&line).unwrap()["url"].as_str().unwrap().to_owned();
        Self { url, _process: process }
    }

    /// Sends one request, and returns the status code and the body.
    fn request(&self, target: &str, headers: &str, body: &str) -> (u16, String) {
        let mut socket = TcpStream::connect(self.url.split('/').nth(2).unwrap()).unwrap();
        socket.set_read_timeout(Some(DEADLINE)).unwrap();
        let request =
            format!("{target} HTTP/1.1\r\n{headers}\r\nContent-Length: {}\r\n\r\n{body}", body.len());
        socket.write_all(request.as_bytes()).unwrap();
        let mut response = String::new();
        socket.read_to_string(&mut response).unwrap();
        let (head, body) = response.split_once("\r\n\r\n").unwrap();
        (head.split(' ').nth(1).unwrap().parse().unwrap(), body.to_owned())
    }
}

/// Saves a file as some Windows editors do: in UTF-16, with a byte order mark and CRLF.
fn save_as_utf16(home: &Home, name: &str, text: &str) -> String {
    let text = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let path = home.folder().join(name);
    std::fs::write(&path, text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>()).unwrap();
    path.to_str().unwrap().to_owned()
}

#[test]
fn a_puzzle_solution_is_graded_with_an_exit_code_and_json() {
    let home = Home::new();
    let puzzle = save_as_utf16(&home, "own.puzzle", OWN_PUZZLE);
    for (moves, code, error) in [
        ("crash 3\nrun", 0, ""),
        ("run", 1, "not_solved"),
        ("cut 3\nrun", 1, "illegal_move"),
        ("budget cut 3\ncut 3\nrun", 1, "illegal_move"),
    ] {
        let ran = home.run(&[
            "sim",
            "play",
            &puzzle,
            "--json",
            "--check",
            &save_as_utf16(&home, "moves.txt", moves),
        ]);
        assert!(ran.code == code && ran.stderr.contains(error), "{ran:?}");
        assert_eq!(serde_json::from_str::<Value>(&ran.stdout).unwrap()["solved"], code == 0);
    }
}

#[test]
fn many_solutions_are_graded_in_one_call_with_a_row_for_each() {
    let home = Home::new();
    let puzzle = save_as_utf16(&home, "own.puzzle", OWN_PUZZLE);
    let right = save_as_utf16(&home, "right.txt", "crash 3\nrun");
    let wrong = save_as_utf16(&home, "wrong\n.txt", "run");
    let illegal = save_as_utf16(&home, "illegal.txt", "cut 3");
    let arguments = ["sim", "play", &puzzle, "--check", &wrong, "missing.txt", &illegal, &right];

    let ran = home.run(&arguments);
    assert_eq!(ran.code, 1);
    let rows: Vec<&str> = ran.stdout.lines().collect();
    let endings = ["not met: 3 decided nothing", "unreadable", "illegal move  line 1", "solved", "1 of 4"];
    assert_eq!(rows.len(), endings.len(), "{ran:?}");
    for (row, ending) in rows.iter().zip(endings) {
        assert!(row.contains(ending), "{row}");
    }

    let ran = home.run(&[&arguments[..], &["--json"]].concat());
    let sheet: Value = serde_json::from_str(&ran.stdout).unwrap();
    let solved: Vec<&Value> =
        sheet["solutions"].as_array().unwrap().iter().map(|row| &row["solved"]).collect();
    assert_eq!(solved, [false, false, false, true]);
    assert_eq!(sheet["solutions"][3]["file"], right);

    for arguments in [
        &["--check", &right, &puzzle][..],
        &["--check", &right, &puzzle, &right],
        &[&puzzle, &right, &right, "--check"],
    ] {
        assert_eq!(home.run(&[&["sim", "play"], arguments].concat()).code, 0, "{arguments:?}");
    }
}

#[test]
fn a_mistyped_message_rejects_a_puzzle_and_is_a_warning_in_a_scene() {
    let home = Home::new();
    let puzzle = save_as_utf16(&home, "own.puzzle", &format!("{OWN_PUZZLE}\ngoal 3 never sent “COMMIT”"));
    let ran =
        home.run(&["sim", "play", &puzzle, "--check", &save_as_utf16(&home, "moves.txt", "crash 3\nrun")]);
    assert!(ran.code == 2 && ran.stderr.contains("did you mean COMMIT?"), "{ran:?}");
    let ran = home.run(&[
        "sim",
        "show",
        &save_as_utf16(&home, "own.scene", "protocol pbft\nexpect 0 never sent COMIT"),
    ]);
    assert!(ran.code == 0 && ran.stderr.contains("did you mean COMMIT?"), "{ran:?}");
}

#[test]
fn the_terminal_says_when_a_leader_needs_another_timeout() {
    let home = Home::new();
    let setup =
        "protocol paxos\nsubmit A to 0\ntimeout 0\ndeliver\ndeliver\ndeliver ACCEPT to 1\ndrop\ncrash 0";
    let puzzle = save_as_utf16(&home, "own.puzzle", &format!("{setup}\ngoal 2 decided A"));
    let stuck = "timeout 2\nrun";
    let marked = home.run(&["sim", "play", &puzzle, "--check", &save_as_utf16(&home, "moves.txt", stuck)]);
    let shown = home.run(&["sim", "show", &save_as_utf16(&home, "own.scene", &format!("{setup}\n{stuck}"))]);
    for ran in [marked, shown] {
        assert!(ran.stdout.contains("needs another timeout") && ran.stdout.contains("`timeout"), "{ran:?}");
    }
    let moves = save_as_utf16(&home, "moves.txt", &format!("{stuck}\ntimeout 2\nrun"));
    assert_eq!(home.run(&["sim", "play", &puzzle, "--check", &moves]).code, 0);
}

#[test]
fn an_exported_puzzle_checks_its_own_solution_and_companion() {
    let home = Home::new();
    let text = home.run(&["sim", "play", "lost-disk", "--script"]).stdout;
    let check =
        |text: &str| home.run(&["sim", "play", &save_as_utf16(&home, "own.puzzle", text), "--check"]).code;
    assert_eq!(check(&text), 0);
    assert_eq!(check(&text.replace("budget wipe 1", "")), 1);
    assert_eq!(check(&text.replace("restart 1", "wipe 1")), 2);
    assert_eq!(check(&text.replace("\nsolution\n", "\nsolution\nexpect 0 decided Z\n")), 2);
}

#[test]
fn a_puzzle_file_is_preferred_to_the_built_in_puzzle_of_its_name() {
    let home = Home::new();
    let moves = save_as_utf16(&home, "moves.txt", "crash 3\nrun");
    save_as_utf16(&home, "lost-disk", OWN_PUZZLE);
    let ran = home.run(&["sim", "play", "lost-disk", "--check", &moves]);
    assert!(ran.code == 0 && ran.stderr.contains("using the file ./lost-disk"), "{ran:?}");

    let server = PlaygroundProcess::start(&home, &["lost-disk"]);
    let (_, catalogue) = server.request("GET /catalogue", "Host: localhost", "");
    let catalogue: Value = serde_json::from_str(&catalogue).unwrap();
    assert_eq!(catalogue["puzzles"].as_array().unwrap().len(), PUZZLES.len());
    assert_eq!(catalogue["puzzles"][0]["subject"], "your file");

    // A student may save the moves under the puzzle's name.
    save_as_utf16(&home, "lost-disk", "run");
    let ran = home.run(&["sim", "play", "lost-disk", "--check", "lost-disk"]);
    assert!(ran.stdout.contains("not solved") && ran.stderr.contains("using the built-in"), "{ran:?}");
}

#[test]
fn a_puzzle_and_its_solution_cannot_share_standard_input() {
    let ran = Home::new().run(&["sim", "play", "-", "--check", "-"]);
    assert!(ran.code == 2 && ran.stderr.contains("cannot both"), "{ran:?}");
}

#[test]
fn the_server_serves_only_its_own_page_and_opens_no_file() {
    let home = Home::new();
    let other_file = save_as_utf16(&home, "other.puzzle", OWN_PUZZLE);
    let server = PlaygroundProcess::start(&home, &[&save_as_utf16(&home, "week 1.puzzle", OWN_PUZZLE)]);
    assert!(server.url.starts_with("http://127.0.0.1:") && server.url.ends_with("/#puzzle=week-1.puzzle"));
    let own = "Host: localhost:1\r\nOrigin: http://localhost:1";
    let (_, position) = server.request("POST /position/week-1.puzzle", own, "crash 3\nrun");
    assert_eq!(serde_json::from_str::<Value>(&position).unwrap()["verdict"]["solved"], true);
    for (target, headers, status) in [
        ("GET /", own, 200),
        ("GET /", "Host: other.example", 403),
        ("POST /position", "Host: localhost:1\r\nOrigin: http://localhost:2", 403),
        ("POST /position", "Host: localhost:1\r\nOrigin: null", 403),
        (&format!("POST /position/{other_file}"), own, 404),
        (&format!("GET {other_file}"), own, 404),
    ] {
        assert_eq!(server.request(target, headers, "").0, status, "{target} with {headers}");
    }
    assert_eq!(server.request("POST /position", own, &"#".repeat((64 << 10) + 1)).0, 413);
}

#[test]
fn a_real_network_cannot_run_pbft_with_majority_quorums() {
    let net = Net::new();
    net.assert_fails_with(&["testnet", "up", "--ordering", "pbft-majority"], "pbft-majority");
    net.assert_fails_with(&["testnet", "up", "--ordering", "pbft", "--nodes", "3"], "4");
}

#[test]
fn the_course_names_every_puzzle() {
    let course =
        std::fs::read_to_string(crate::repository::architecture::root().join("docs/course.md")).unwrap();
    for puzzle in PUZZLES {
        assert!(course.contains(&format!("`{}`", puzzle.name)), "{}", puzzle.name);
    }
}

/// Clicks a button, and waits until the page shows the result.
fn click(browser: &mut Browser, selector: &str, text: &str) {
    browser.click(selector, text);
    browser.until("document.querySelector('main').ariaBusy === 'false'");
}

fn open_puzzle(browser: &mut Browser, title: &str) {
    browser.click("#list li a", title);
    browser.until_text("○ Goal");
}

fn view_companion_scene(browser: &mut Browser) {
    browser.until_text("Solved!");
    browser.click("#briefing a", "See what stops this attack");
    browser.click("#briefing a", "where the attack fails");
    browser.until_text("The attack fails here.");
    browser.click("#briefing a", "Back to the puzzle");
    browser.until_text("Solved!");
    browser.click("#home", "All puzzles");
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn a_browser_solves_three_puzzles_by_clicks_alone() {
    let home = Home::new();
    let server = PlaygroundProcess::start(&home, &[]);
    let Some(mut browser) = Browser::open(&server.url) else { return };
    let browser = &mut browser;

    open_puzzle(browser, "a member forgets its vote");
    for (leader, ballot) in [(0, "1.0"), (2, "2.2")] {
        click(browser, &format!("#inbox-{leader} button"), "Fire timeout");
        for (receiver, message) in [(1, "PREPARE"), (leader, "PROMISE"), (1, "ACCEPT"), (leader, "ACCEPTED")]
        {
            click(browser, &format!("#inbox-{receiver} button"), &format!("{message}(ballot {ballot}"));
        }
        if leader == 0 {
            click(browser, "#inbox-1 button", "Wipe disk");
        }
    }
    view_companion_scene(browser);

    open_puzzle(browser, "one traitor too many");
    for (victim, value) in [(2, "A"), (3, "B")] {
        for message in ["PRE-PREPARE", "PREPARE", "COMMIT", "COMMIT"] {
            click(
                browser,
                &format!("#inbox-{victim} .send:not(.played)"),
                &format!("{message}(view 0, {value})"),
            );
        }
    }
    view_companion_scene(browser);

    browser.set_viewport_width(380);
    open_puzzle(browser, "take a payment back");
    for parent in ["genesis", "1b", "2b"] {
        click(browser, "#inbox-1 button", &format!("Mine on {parent}"));
    }
    assert_eq!(browser.evaluate("document.querySelectorAll('#graph .work').length"), 5);
    assert_eq!(browser.evaluate("document.querySelector('main').scrollWidth"), 380);
    click(browser, "#moves button", "Deliver everything");
    view_companion_scene(browser);
    assert!(browser.complaints.is_empty(), "{:#?}", browser.complaints);
}

#[test]
#[ignore = "long: .ci/long runs it"]
fn the_playground_works_by_keyboard_continues_a_scene_and_escapes_markup() {
    let home = Home::new();
    let server = PlaygroundProcess::start(&home, &["torn-write"]);
    let Some(mut browser) = Browser::open(&server.url) else { return };
    browser.until_text("○ Goal");
    browser.press("ArrowDown", 40, "");
    browser.press("Enter", 13, "\r");
    browser.until_text("Process 0 runs READ");
    assert_eq!(browser.evaluate("location.hash"), "#puzzle=torn-write&script=step+0");
    browser.press("h", 72, "h");
    assert_eq!(browser.evaluate("document.querySelectorAll('#hints li').length"), 1);
    browser.press("u", 85, "u");
    browser.until("location.hash === '#puzzle=torn-write'");

    // Undo skips comments, and adds no history entry when there is nothing to undo.
    browser.evaluate("void (location.hash = '#puzzle=torn-write&script=step+1%0A%23+comment')");
    browser.until_text("Process 1 runs READ");
    click(&mut browser, "#undo", "Undo");
    assert_eq!(browser.evaluate("location.hash"), "#puzzle=torn-write");
    let history_length = browser.evaluate("history.length");
    browser.press("u", 85, "u");
    assert_eq!(browser.evaluate("history.length"), history_length);

    // When a process ends, the focus passes to another move, and not to Undo.
    browser.until("document.querySelector('main').ariaBusy === 'false'");
    browser.press("ArrowDown", 40, "");
    for _ in 0..4 {
        browser.press("Enter", 13, "\r");
        browser.until("document.querySelector('main').ariaBusy === 'false'");
    }
    assert_eq!(browser.evaluate("document.activeElement.dataset.line"), "step 1");

    // A faulty link does not leave the previous puzzle on the page.
    browser.evaluate("void (location.hash = '#script=protocol+unknown')");
    browser.until("document.querySelector('main').hidden");

    // This step is in the middle of a `run` line.
    browser.evaluate("void (location.hash = '#scene=zab-recovery&step=3')");
    browser.until_text("gets NEWEPOCH");
    click(&mut browser, "#continue", "Continue from here");
    assert_eq!(browser.evaluate("document.querySelector('#script').value"), "protocol zab\ndeliver\ndeliver");
    click(&mut browser, "#inbox-2 button", "ACK-E");
    browser.until_text("sends NEWLEADER");

    let markup = "<img/src=x>";
    let script = json!(format!(
        "title {markup}\nprotocol pbft\nsay {markup}\nsubmit A to 0 touching {markup}\n{markup}"
    ));
    browser.evaluate(&format!("void (location.hash = new URLSearchParams({{ script: {script} }}))"));
    browser.until_text(markup);
    assert_eq!(browser.evaluate("document.querySelectorAll('img').length"), 0);
    assert!(browser.complaints.is_empty(), "{:#?}", browser.complaints);
}

/// Opens an address of the playground, and waits until its position is drawn.
fn open_address(browser: &mut Browser, address: &Value) {
    browser.evaluate("void (document.querySelector('main').ariaBusy = 'true')");
    browser.evaluate(&format!("void (location.hash = new URLSearchParams({address}))"));
    browser.until("document.querySelector('main').ariaBusy === 'false'");
}

#[test]
fn a_browser_remembers_the_puzzles_that_the_student_has_solved_without_the_solution() {
    let home = Home::new();
    let server = PlaygroundProcess::start(&home, &["three-generals"]);
    let Some(mut browser) = Browser::open(&server.url) else { return };
    let browser = &mut browser;
    browser.until_text("○ Goal");
    for (button, text) in [("#hint", "Hint"), ("#hint", "Hint"), ("#solution", "Show"), ("#undo", "Undo")] {
        click(browser, button, text);
    }
    click(browser, "#moves button", "Play the round");
    browser.until_text("This is the author's solution.");
    assert_eq!(browser.evaluate("localStorage.length"), 0);

    browser.click("#briefing a", "Solve it yourself");
    browser.until_text("○ Goal");
    for text in ["Play the round", "retreat", "Play the round"] {
        click(browser, "#moves button", text);
    }
    browser.click("#briefing a", "Next puzzle: Paxos: the leader lies");
    browser.until_text("○ Goal: Members 1 and 2");
    browser.click("#home", "All puzzles");
    browser.until("document.querySelector('#list').innerText.includes('You have solved 1 of')");
    assert_eq!(
        browser.evaluate("document.querySelector('#list .solved + a').hash"),
        "#puzzle=three-generals"
    );
    assert!(browser.complaints.is_empty(), "{:#?}", browser.complaints);
}

/// Counts the arrows that pass through a member's dot or card.
const CROSSING_ARROWS: &str = "Array.from(document.querySelectorAll('#wires path:not(.tip)')).filter((path) => {
    const stage = document.querySelector('#stage').getBoundingClientRect();
    const members = Array.from(document.querySelectorAll('.dot, .card'), (part) => [part, part.getBoundingClientRect()]);
    return Array.from({ length: 50 }, (_, index) => path.getPointAtLength((path.getTotalLength() * index) / 50))
        .map(({ x, y }) => ({ x: x + stage.x, y: y + stage.y }))
        .some(({ x, y }) => members.some(([part, box]) => part.matches('.dot')
            ? Math.hypot(x - box.x - box.width / 2, y - box.y - box.height / 2) < box.width / 2
            : x > box.left && x < box.right && y > box.top && y < box.bottom));
}).length";

#[test]
fn a_browser_groups_equal_messages_and_draws_arrows_around_other_members() {
    let home = Home::new();
    let server = PlaygroundProcess::start(&home, &["three-of-five"]);
    let Some(mut browser) = Browser::open(&server.url) else { return };
    let browser = &mut browser;
    browser.until_text("○ Goal");
    let count = |browser: &mut Browser, selector: &str| {
        browser.evaluate(&format!("document.querySelectorAll('{selector}').length")).as_u64().unwrap()
    };

    open_address(browser, &json!({"puzzle": "three-of-five", "script": "deliver PROPOSE A"}));
    assert_eq!(count(browser, "#singles-4 .deliver"), 4);
    click(browser, "#inbox-4 .group .deliver", "from 0, 1, 2 and 3");
    assert_eq!(count(browser, "#inbox-4 .deliver"), 0);

    for width in [1280, 380] {
        browser.set_viewport_width(width);
        for member in 0..7 {
            let script = format!("protocol paxos with 7\ntimeout {member}");
            open_address(browser, &json!({ "script": script }));
            assert_eq!(count(browser, "#wires .tip.send"), 6);
            assert_eq!(browser.evaluate(CROSSING_ARROWS), 0, "{script} at {width} pixels");
        }
    }

    open_address(browser, &json!({"puzzle": "double-spend"}));
    let is_on_first_screen = "document.querySelector('#stage').getBoundingClientRect().bottom < innerHeight";
    assert_eq!(browser.evaluate(is_on_first_screen), true);
    assert!(browser.complaints.is_empty(), "{:#?}", browser.complaints);
}

/// Clicks a button, and after a human gap clicks whatever is then under the pointer. Returns the script afterwards.
fn double_click(browser: &mut Browser, selector: &str) -> Value {
    browser.evaluate(&format!(
        "(async () => {{
            const button = document.querySelector({});
            button.scrollIntoView({{ block: 'center', behavior: 'instant' }});
            const box = button.getBoundingClientRect();
            const [clientX, clientY] = [box.x + box.width / 2, box.y + box.height / 2];
            for (const detail of [1, 2]) {{
                const event = new MouseEvent('click', {{ bubbles: true, cancelable: true, detail, clientX, clientY }});
                document.elementFromPoint(clientX, clientY).dispatchEvent(event);
                do await new Promise((done) => setTimeout(done, 200));
                while (document.querySelector('main').ariaBusy === 'true');
            }}
            return document.querySelector('#script').value;
        }})()",
        json!(selector)
    ))
}

#[test]
fn three_quick_clicks_play_one_move() {
    let home = Home::new();
    let server = PlaygroundProcess::start(&home, &["torn-write"]);
    let Some(mut browser) = Browser::open(&server.url) else { return };
    browser.until_text("○ Goal");
    open_address(&mut browser, &json!({"script": "protocol zab\nrun"}));
    browser.until_text("Protocol: zab");
    let script = "document.querySelector('#script').value";
    let has_crashed =
        format!("{script}.includes('crash') && document.querySelector('main').ariaBusy !== 'true'");
    browser.click_repeatedly_until("#inbox-1 .crash", 3, &has_crashed);
    browser.until("document.querySelector('main').ariaBusy !== 'true'");
    assert_eq!(browser.evaluate(script), "protocol zab\nrun\ncrash 1");
}

#[test]
fn a_double_click_plays_one_move_and_space_starts_no_replay_of_a_game() {
    let home = Home::new();
    let server = PlaygroundProcess::start(&home, &["torn-write"]);
    let Some(mut browser) = Browser::open(&server.url) else { return };
    let browser = &mut browser;
    browser.until_text("○ Goal");
    open_address(browser, &json!({"script": "protocol zab\nrun"}));
    browser.until_text("Protocol: zab");
    assert_eq!(double_click(browser, "#inbox-1 .crash"), "protocol zab\nrun\ncrash 1");
    assert_eq!(double_click(browser, "#inbox-0 .timeout"), "protocol zab\nrun\ncrash 1\ntimeout 0");

    let step = browser.evaluate("(document.activeElement.blur(), document.querySelector('#slider').value)");
    browser.press(" ", 32, " ");
    assert_eq!(browser.evaluate("document.querySelector('#slider').value"), step);
    assert!(browser.complaints.is_empty(), "{:#?}", browser.complaints);
}

#[test]
fn hints_survive_a_reload_and_a_pasted_solution_is_the_students_own() {
    let home = Home::new();
    let puzzle = format!("{OWN_PUZZLE}\nhint Stop a member.\nsolution\ncrash 3\nrun");
    let server = PlaygroundProcess::start(&home, &[&save_as_utf16(&home, "own.puzzle", &puzzle)]);
    let Some(mut browser) = Browser::open(&server.url) else { return };
    let browser = &mut browser;
    browser.until_text("○ Goal");
    click(browser, "#hint", "Hint");
    browser.reload();
    browser.until("document.querySelector('#hints')?.innerText === 'Stop a member.'");

    click(browser, "#solution", "Show solution");
    browser.click("#editor summary", "Script");
    for (moves, verdict) in
        [("# mine\ncrash 3\nrun", "This is the author's solution."), ("deliver\ncrash 3\nrun", "Solved!")]
    {
        browser.evaluate(&format!("document.querySelector('#script').value = {}", json!(moves)));
        click(browser, "#apply", "Play this script");
        assert_eq!(browser.evaluate("document.querySelector('.verdict').innerText.trim()"), verdict);
    }
    assert!(browser.complaints.is_empty(), "{:#?}", browser.complaints);
}

const SCRIPT_BOX: &str = "document.querySelector('#script').value";
const PLAYED_SCRIPT: &str = "new URLSearchParams(location.hash.slice(1)).get('script')";
const IS_IDLE: &str = "document.querySelector('main').ariaBusy === 'false'";

#[test]
fn a_move_keeps_the_text_that_has_not_been_played() {
    let home = Home::new();
    let server = PlaygroundProcess::start(&home, &["torn-write"]);
    let Some(mut browser) = Browser::open(&server.url) else { return };
    let browser = &mut browser;
    browser.click("#editor summary", "Script");
    browser.fill("#script", "step 0\nstep 7\nstep 1 # later");
    click(browser, "#apply", "Play this script");
    click(browser, "#inbox-0 .step", "Run next operation");
    assert_eq!(browser.evaluate(PLAYED_SCRIPT), "step 0\nstep 0");
    assert_eq!(browser.evaluate(SCRIPT_BOX), "step 0\nstep 0\nstep 7\nstep 1 # later");
    click(browser, "#undo", "Undo");
    assert_eq!(browser.evaluate(SCRIPT_BOX), "step 0\nstep 7\nstep 1 # later");
    for (played, shown) in [
        ("step 0\nstep 0", "step 0\nstep 0\nstep 7\nstep 1 # later"),
        ("step 0\nstep 7\nstep 1 # later", "step 0\nstep 7\nstep 1 # later"),
    ] {
        browser.evaluate("history.back()");
        browser.until(&format!(
            "{PLAYED_SCRIPT} === {} && {IS_IDLE} && {SCRIPT_BOX} === {}",
            json!(played),
            json!(shown)
        ));
    }

    browser.fill("#script", "step 1");
    click(browser, "#inbox-0 .step", "Run next operation");
    assert_eq!(browser.evaluate(SCRIPT_BOX), "step 1");
    browser.until_text("This text differs from the moves that were played");
    browser.click("#discard", "Discard");
    assert_eq!(browser.evaluate(SCRIPT_BOX), "step 0\nstep 0");
    browser.until_text_is_gone("This text differs");
    assert!(browser.complaints.is_empty(), "{:#?}", browser.complaints);
}

#[test]
fn continuing_from_an_earlier_step_keeps_comments_and_is_not_offered_in_the_setup() {
    let home = Home::new();
    let server = PlaygroundProcess::start(&home, &["double-spend"]);
    let Some(mut browser) = Browser::open(&server.url) else { return };
    let browser = &mut browser;
    browser.until_text("○ Goal");
    let start = "# my branch\nmine 1 on genesis # first";
    open_address(browser, &json!({ "puzzle": "double-spend", "script": format!("{start}\nmine 1 on 1b") }));
    browser.click("#back", "Back");
    click(browser, "#continue", "Continue from here");
    assert_eq!(browser.evaluate(SCRIPT_BOX), start);

    browser.click("#back", "Back");
    assert_eq!(browser.evaluate("document.querySelector('#continue').hidden"), true);
    browser.until_text("This step belongs to the setup");
}

/// Clicks an element several times in a series, before the page can receive any response.
fn click_quickly(browser: &mut Browser, selector: &str, clicks: u32) {
    browser.evaluate(&format!(
        "for (let detail = 1; detail <= {clicks}; detail += 1) \
         document.querySelector('{selector}').dispatchEvent(new MouseEvent('click', {{ bubbles: true, detail }}))"
    ));
    browser.until(IS_IDLE);
}

#[test]
fn every_quick_click_on_undo_hint_and_the_next_operation_counts() {
    let home = Home::new();
    let server = PlaygroundProcess::start(&home, &["torn-write"]);
    let Some(mut browser) = Browser::open(&server.url) else { return };
    let browser = &mut browser;
    browser.until_text("○ Goal");
    browser.double_click_until("#inbox-0 .step", IS_IDLE);
    browser.until(IS_IDLE);
    assert_eq!(browser.evaluate(SCRIPT_BOX), "step 0\nstep 0");
    click_quickly(browser, "#undo", 2);
    assert_eq!(browser.evaluate(SCRIPT_BOX), "");
    click_quickly(browser, "#hint", 2);
    assert_eq!(browser.evaluate("document.querySelectorAll('#hints li').length"), 2);

    // The process ends after four operations, and the further clicks must not add a rejected line.
    click_quickly(browser, "#inbox-0 .step", 6);
    assert_eq!(browser.evaluate(SCRIPT_BOX), ["step 0"; 4].join("\n"));
}

#[test]
fn the_page_shows_that_a_move_is_under_way() {
    let home = Home::new();
    let server = PlaygroundProcess::start(&home, &["torn-write"]);
    let Some(mut browser) = Browser::open(&server.url) else { return };
    browser.until_text("○ Goal");
    browser.evaluate(
        "{ const realFetch = fetch; const held = new Promise((resolve) => (window.release = resolve)); \
         window.fetch = (...request) => held.then(() => realFetch(...request)); }",
    );
    browser.click("#inbox-0 .step", "Run next operation");
    browser.until_text("Playing…");
    browser.evaluate("release()");
    browser.until_text_is_gone("Playing…");
}

#[test]
fn free_play_announces_a_payment_that_was_taken_back() {
    let home = Home::new();
    let server = PlaygroundProcess::start(&home, &["torn-write"]);
    let Some(mut browser) = Browser::open(&server.url) else { return };
    browser.until_text("○ Goal");
    let script = "protocol pow with 2 members\nsubmit A to 0\nmine 0\nmine 1\nmine 1\nrun";
    open_address(&mut browser, &json!({ "script": script }));
    browser.until_text("Payment taken back! Payment A had 1 confirmation on the chain of miner 0");
}
