//! Locates an executable and inspects it to determine how to load the runtime into it.

use std::ffi::OsStr;
use std::fs::File;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};

use nix::unistd::{AccessFlags, access};

const PT_INTERP: u64 = 3;
const SETUID_OR_SETGID: u32 = 0o6000;
/// The maximum number of nested `#!` interpreters that Linux follows.
const INTERPRETERS_MAX: usize = 5;

/// Searches for a program in the same way as `execvp`.
pub fn find(program: &str, search_path: &OsStr) -> Option<PathBuf> {
    let is_executable = |path: &PathBuf| path.is_file() && access(path, AccessFlags::X_OK).is_ok();
    if program.contains('/') {
        return Some(program.into()).filter(is_executable);
    }
    std::env::split_paths(search_path).map(|dir| dir.join(program)).find(is_executable)
}

/// `ldd`, which RocksDB runs, tries these loaders and continues if one cannot be executed. They
/// therefore get an error, whereas any other 32-bit program ends the run.
pub fn is_32_bit_loader(program: &Path) -> bool {
    program.ends_with("ld-linux.so.2") || program.ends_with("ld-linux-x32.so.2")
}

/// The program in the `#!` line of a script.
fn interpreter(script: &Path) -> Option<String> {
    let mut start = [0; 256];
    let length = File::open(script).ok()?.read_at(&mut start, 0).ok()?;
    let line = String::from_utf8_lossy(start[..length].strip_prefix(b"#!")?);
    line.lines().next()?.split_whitespace().next().map(str::to_owned)
}

/// Whether the loader may run `program` in secure-execution mode, which ignores `LD_PRELOAD`
/// (ld.so(8)).
fn gains_privileges(program: &Path) -> bool {
    program.metadata().is_ok_and(|file| file.is_file() && file.mode() & SETUID_OR_SETGID != 0)
        || rustix::fs::getxattr(program, "security.capability", &mut [0_u8; 64]).is_ok()
}

/// A dynamically linked program that exists on every system. None of its code runs.
const PLACEHOLDER: &str = "/bin/sh";

/// How the runtime starts a program.
#[derive(Clone, Default)]
pub struct Executable {
    /// The path of a static executable, which the runtime loads itself.
    pub static_path: Option<PathBuf>,
    pub is_go: bool,
}

impl Executable {
    /// The file to pass to `execve` for the program at `path`.
    pub fn file<'a>(&self, path: &'a Path) -> &'a Path {
        if self.static_path.is_some() { PLACEHOLDER.as_ref() } else { path }
    }
}

/// Inspects a program, or the interpreter of a script. The error describes a kind of program that
/// is not supported. Checking up front matters because a program that is rejected only after it
/// starts has already run outside the simulation.
///
/// `directory` is the working directory of the process that executes the program.
pub fn inspect(path: &Path, directory: &Path) -> Result<Executable, &'static str> {
    let path = directory.join(path);
    let next = |script: &PathBuf| interpreter(script).map(|program| directory.join(program));
    let programs = std::iter::successors(Some(path.clone()), next);
    let program = programs.take(1 + INTERPRETERS_MAX).last().expect("the list starts with `path`");
    if gains_privileges(&program) {
        return Err("a program with setuid, setgid or file capabilities");
    }
    let found = match File::open(&program) {
        Ok(file) => inspect_elf(&file, &program).transpose()?.unwrap_or_default(),
        Err(_) if access(&program, AccessFlags::X_OK).is_ok() => {
            return Err("an unreadable program");
        }
        Err(_) => Executable::default(),
    };
    if found.static_path.is_some() && program != path {
        return Err("a script with a statically linked interpreter");
    }
    Ok(found)
}

/// Returns `None` if the file is not a valid ELF file.
fn inspect_elf(file: &File, path: &Path) -> Option<Result<Executable, &'static str>> {
    let number = |offset: u64, length: usize| {
        let mut bytes = [0; 8];
        file.read_exact_at(&mut bytes[..length], offset).ok().map(|()| u64::from_le_bytes(bytes))
    };
    let text = |offset: u64, length: u64| {
        let mut bytes = vec![0; length.min(4_096) as usize];
        file.read_exact_at(&mut bytes, offset).ok()?;
        Some(String::from_utf8_lossy(&bytes).into_owned())
    };
    match text(0, 5)?.as_str() {
        "\x7fELF\x01" => return Some(Err("a 32-bit program")),
        "\x7fELF\x02" => {}
        _ => return None,
    }
    // The offsets are those of `Elf64_Ehdr`, `Elf64_Shdr` and `Elf64_Phdr`.
    let section_names = number(40, 6)? + 64 * number(62, 2)?;
    let names = text(number(section_names + 24, 8)?, number(section_names + 32, 8)?);
    let is_go = names.is_some_and(|names| names.contains(".go.buildinfo"));
    let mut segments = (number(32, 6)?..).step_by(56).take(number(56, 2)? as usize);
    let Some(loader) = segments.find(|&segment| number(segment, 4) == Some(PT_INTERP)) else {
        return Some(Ok(Executable { static_path: Some(path.canonicalize().ok()?), is_go }));
    };
    let loader = text(number(loader + 8, 8)?, number(loader + 32, 8)?)?;
    if loader.contains("musl") {
        return Some(Err("a program that is dynamically linked with musl"));
    }
    Some(Ok(Executable { static_path: None, is_go }))
}
