//! Chooses the liborlop to link, in this order:
//! 1. the one in ORLOP_LIB_DIR;
//! 2. the one for static programs, if pkg-config finds that;
//! 3. an installed one that has every function that this crate calls;
//! 4. one built from the repository around this crate, and linked statically.
use std::path::{Path, PathBuf};
use std::process::{exit, Command};
use std::{env, fs, io};

const NO_SOURCE: &str = "liborlop is not installed, or is older than this crate, and this copy of the crate has no C source to build it from.
Install the package liborlop-dev, or set ORLOP_LIB_DIR to the directory of liborlop.so, or add the crate with `cargo add orlop --git URL`.";

fn main() {
    for name in ["ORLOP_LIB_DIR", "PKG_CONFIG_PATH", "LIBRARY_PATH", "DOCS_RS"] {
        println!("cargo:rerun-if-env-changed={name}");
    }
    if env::var_os("DOCS_RS").is_some() {
        return; // documentation links nothing
    }
    match library_directories().and_then(with_run_directory) {
        Ok(directories) => directories.iter().for_each(|d| println!("cargo:rustc-link-search=native={}", d.display())),
        Err(error) => {
            eprintln!("{error}");
            exit(1);
        }
    }
}

/// `cargo run` and `cargo test` load libraries only from those search paths that are inside the target directory.
fn with_run_directory(mut directories: Vec<PathBuf>) -> io::Result<Vec<PathBuf>> {
    let links = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets OUT_DIR")).join("run");
    if links.exists() {
        fs::remove_dir_all(&links)?;
    }
    fs::create_dir(&links)?;
    for name in ["liborlop.so.0", "liborlop-server.so.0"] {
        // By this name, because an upgrade of the library removes the file behind it.
        if let Some(library) = directories.iter().map(|directory| directory.join(name)).find(|library| library.exists()) {
            std::os::unix::fs::symlink(library, links.join(name))?;
        }
    }
    directories.push(links);
    Ok(directories)
}

fn library_directories() -> io::Result<Vec<PathBuf>> {
    if let Some(directory) = env::var_os("ORLOP_LIB_DIR").map(PathBuf::from) {
        if directory.is_relative() {
            let advice = format!("ORLOP_LIB_DIR is {directory:?}, but cargo runs its steps in several directories. Set an absolute path.");
            return Err(io::Error::new(io::ErrorKind::InvalidInput, advice));
        }
        return Ok(vec![directory]);
    }
    if env::var_os("TARGET") != env::var_os("HOST") {
        println!("cargo:warning=cross-compiling: unless the target's sysroot has liborlop.so, set ORLOP_LIB_DIR to its directory");
        return Ok(vec![]);
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").expect("cargo sets OUT_DIR"));
    let flags = pkg_config_flags();
    let installed: Vec<_> = flags.iter().filter_map(|flag| flag.strip_prefix("-L")).map(PathBuf::from).collect();
    if flags.iter().any(|flag| flag == "-static") {
        link_static_runtimes(&flags)?;
        installed.iter().for_each(|directory| println!("cargo:rerun-if-changed={}", directory.display()));
        return Ok(installed);
    }
    if let Some(directory) = probe(&installed, &out)? {
        return Ok(vec![directory]);
    }
    build_from_source(&out)?;
    Ok(vec![out.join("static")])
}

fn pkg_config_flags() -> Vec<String> {
    let flags = Command::new("pkg-config").args(["--libs", "orlop"]).output().map(|o| o.stdout).unwrap_or_default();
    String::from_utf8_lossy(&flags).split_whitespace().map(String::from).collect()
}

/// That liborlop replaces parts of the C library, so the whole program must be static, which a build script cannot choose.
fn link_static_runtimes(flags: &[String]) -> io::Result<()> {
    if !env::var("CARGO_CFG_TARGET_FEATURE").unwrap_or_default().split(',').any(|feature| feature == "crt-static") {
        let target = env::var("TARGET").expect("cargo sets TARGET");
        let advice = format!(
            "PKG_CONFIG_PATH names the liborlop for static programs, but this program is not static. Unset it, or run:
RUSTFLAGS='-C target-feature=+crt-static' cargo build --target {target}"
        );
        return Err(io::Error::new(io::ErrorKind::InvalidInput, advice));
    }
    for name in flags.iter().filter_map(|flag| flag.strip_prefix("-l")).filter(|name| *name != "orlop") {
        println!("cargo:rustc-link-lib=static:-bundle={name}");
    }
    Ok(())
}

/// Links a C program that calls every function of src/sys.rs. Builds of different commits can have the same version.
/// Returns the library's directory, because rustc's linker has fewer default directories than the system's.
fn probe(directories: &[PathBuf], out: &Path) -> io::Result<Option<PathBuf>> {
    let names = include_str!("src/sys.rs").split("pub fn orlop_").skip(1).filter_map(|rest| rest.split('(').next());
    let calls: Vec<_> = names.map(|name| format!("void orlop_{name}(void); orlop_{name}();")).collect();
    fs::write(out.join("probe.c"), format!("int main(void) {{ {} }}\n", calls.join("\n")))?;
    let mut cc = Command::new("cc");
    cc.current_dir(out).args(["-o", "probe", "probe.c", "-lorlop", "-Wl,--trace"]);
    for directory in directories {
        cc.arg("-L").arg(directory);
    }
    let Some(linked) = cc.output().ok().filter(|o| o.status.success()) else { return Ok(None) };
    let inputs = String::from_utf8_lossy(&linked.stdout);
    let library = inputs.lines().map(Path::new).find(|input| input.ends_with("liborlop.so") || input.ends_with("liborlop.a"));
    Ok(library.and_then(Path::parent).map(PathBuf::from))
}

fn build_from_source(out: &Path) -> io::Result<()> {
    let builder = Path::new("../install/build");
    if !builder.exists() {
        return Err(io::Error::new(io::ErrorKind::NotFound, NO_SOURCE));
    }
    let done = Command::new(builder).arg(out).output()?;
    if !done.status.success() {
        let log = String::from_utf8_lossy(&done.stdout) + String::from_utf8_lossy(&done.stderr);
        return Err(io::Error::other(log.trim_end()));
    }
    watch_sources()
}

/// For a path dependency. This crate's own directory is left out, because it may hold cargo's output.
fn watch_sources() -> io::Result<()> {
    for name in ["meson.build", "admin", "base", "proto", "raft", "server", "storage", "watch"] {
        println!("cargo:rerun-if-changed=../../{name}");
    }
    for entry in fs::read_dir("..")? {
        let path = entry?.path();
        if !path.ends_with("rust") {
            println!("cargo:rerun-if-changed={}", path.display());
        }
    }
    Ok(())
}
