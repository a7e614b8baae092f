//! Ends nodes that are still starting.
//!
//! A node writes its pid file once it listens. If the command that started it was killed before that, only the list of
//! processes knows the node. It must not write to its folder while that is copied or moved.

use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::Path;

use crate::error::TestnetError;
use crate::folder::Endpoint;
use crate::process::{self, Signal};

/// Kills every process that runs one of these nodes, and waits until it is gone. Where the system has no `/proc`, it
/// does nothing.
///
/// # Errors
/// [`TestnetError::Slow`].
pub(crate) fn kill<'a>(nodes: impl IntoIterator<Item = &'a Endpoint>) -> Result<(), TestnetError> {
    let nodes: Vec<&Endpoint> = nodes.into_iter().collect();
    for entry in fs::read_dir("/proc").into_iter().flatten().flatten() {
        let Some(pid) = entry.file_name().to_str().and_then(|name| name.parse().ok()) else { continue };
        if let Some(node) = nodes.iter().find(|node| runs(&entry.path(), node)) {
            process::signal(pid, Signal::KILL);
            process::wait_gone(node, pid)?;
        }
    }
    Ok(())
}

/// Whether the process with this folder in `/proc` is the node, as [`process::start`] starts it.
fn runs(process: &Path, node: &Endpoint) -> bool {
    let config = node.folder.join("node.toml");
    let line = fs::read(process.join("cmdline")).unwrap_or_default();
    let mut arguments = line.split(|byte| *byte == 0).skip(1);
    let is_node = arguments.next() == Some(b"node")
        && arguments.any(|argument| argument == config.as_os_str().as_bytes());
    // A container's process may have another file at the same path.
    let identity = |path: &Path| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
    let seen = process.join("root").join(config.strip_prefix("/").unwrap_or(&config));
    is_node && identity(&config).is_some_and(|own| identity(&seen) == Some(own))
}

#[cfg(test)]
mod tests {
    use std::io::Read;
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn a_node_without_a_pid_file_ends_and_an_editor_of_its_settings_does_not() {
        let folder = tempfile::tempdir().expect("a folder");
        let config = folder.path().join("node.toml");
        fs::write(&config, "").expect("written");
        // Scripts that wait for input. Their names become the first argument, as `node` is for `synod`.
        let mut children = ["node", "edit"].map(|name| {
            fs::write(folder.path().join(name), "echo; read line").expect("written");
            let mut command = Command::new("sh");
            command.arg(name).arg("--config").arg(&config).current_dir(folder.path());
            let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("started");
            // The system shows a new process's arguments only after a moment.
            child.stdout.as_mut().expect("a pipe").read_exact(&mut [0]).expect("it runs");
            child
        });
        let node = Endpoint {
            name: "node0".to_owned(),
            folder: folder.path().to_owned(),
            rpc: String::new(),
            ws: String::new(),
            web: String::new(),
            getwork: None,
            p2p: ([127, 0, 0, 1], 0).into(),
            peer_id: String::new(),
        };
        kill(&[node]).expect("it ends");
        let [_, editor] = &mut children;
        assert!(editor.try_wait().expect("a child").is_none());
        // Without input, the script ends by itself.
        drop(editor.stdin.take());
        editor.wait().expect("a child");
        assert!(!Path::new(&format!("/proc/{}", children[0].id())).exists(), "the node still runs");
    }
}
