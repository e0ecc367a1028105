# shellcheck shell=bash
# The build directories of ./dev, which sources this file and lists them.

build_dir() {
    case $1 in
    release) echo "$ROOT/build" ;;
    bundled | training | debug | asan | tsan | fuzz | failpoints | coverage) echo "$ROOT/build-$1" ;;
    *) die "unknown build '$1' (choose release, bundled, static, debug, asan, tsan, fuzz, failpoints)" ;;
    esac
}

# bundled_rocksdb bundled|training
bundled_rocksdb() { "$ROOT/deploy/package/lib/rocksdb" "$(dpkg --print-architecture)" "${1#bundled}"; }
has_bundled_rocksdb() { [[ $1 == bundled || $1 == training ]]; }

# The builds with the bundled RocksDB use the compiler and the profile of the tarball. With the same name, ccache shares their objects.
debian_gcc() { echo "$(/usr/bin/gcc -dumpmachine)-gcc"; }
native_profile() { profile_file "$(dpkg --print-architecture)" "$(debian_gcc)"; }

# Meson adds ccache only to its own choice of a compiler.
with_ccache() { echo "$(command -v ccache || true) $1"; }

configure() {
    local kind=$1 dir=$2 variables=()
    local options=(-Db_ndebug=false) # asserts stay on in every build
    case $kind in
    release) options+=(--buildtype=release) ;;
    bundled) variables+=("CFLAGS=${CFLAGS:-} $(profile_cflags "$(native_profile)")") ;;
    training) variables+=("CFLAGS=-DORLOP_TRAINING $TRAINING_FLAGS" "LDFLAGS=$TRAINING_FLAGS") ;;
    failpoints) options+=(--buildtype=release -Dfailpoints=true -Dtests=disabled) ;;
    debug) options+=(--buildtype=debug) ;;
    # The sanitizers' reports need only line numbers, which every build has. With ASan, -Og compiles in under half the time of -O2.
    asan) options+=(-Ddebug=false -Doptimization=g "-Db_sanitize=address,undefined" -Dtests=enabled) ;;
    tsan) options+=(-Ddebug=false -Doptimization=1 -Db_sanitize=thread -Dtests=enabled) ;; # its few tests take less than the compiler
    coverage)
        # The counters are mapped from a file, so that those of a killed server count too.
        options+=(--buildtype=release -Doptimization=1 -Dtests=enabled -Dc_link_args=-fprofile-instr-generate
            "-Dc_args=-fprofile-instr-generate -fcoverage-mapping -fcoverage-compilation-dir=. -fprofile-update=atomic -mllvm -runtime-counter-relocation")
        ;;
    fuzz)
        # The last option makes the libraries report their coverage.
        options+=(-Ddebug=false "-Db_sanitize=address,undefined" -Db_lundef=false -Dtests=enabled
            -Dfuzz=true -Doptimization=1 -Dc_args=-fsanitize=fuzzer-no-link)
        ;;
    esac
    [[ $kind != fuzz && $kind != coverage ]] || variables+=("CC=$(with_ccache clang)")
    if has_bundled_rocksdb "$kind"; then
        options+=(--buildtype=release "-Dpkg_config_path=$(bundled_rocksdb "$kind")/pkgconfig")
        variables+=("CC=$(with_ccache "$(debian_gcc)")")
    fi
    [ ! -f /etc/debian_version ] || options+=("--libdir=$(debian_libdir)")
    # An earlier, interrupted setup leaves a folder that meson will not take again.
    [ ! -d "$dir" ] || find "$dir" -mindepth 1 -maxdepth 1 ! -name packages -exec rm -rf {} +
    env "${variables[@]}" meson setup "$dir" "$ROOT" "${options[@]}" || return
    [ "$kind" != bundled ] || unpack_profile "$(native_profile)" orlop "$dir"
}

# What Meson fixes when it sets a directory up. The first line identifies the sources; a change of the others alone is ignored,
# so that a shell with other variables can use the same build.
setup_facts() {
    local name inputs=''
    ! has_bundled_rocksdb "$1" || inputs=$(hash_of <(cat "$ROOT"/deploy/{package/lib/rocksdb,profiles/profile.sh}))
    [ "$1" != bundled ] || inputs+=" $(profile_hash "$(native_profile)")"
    echo "$ROOT $inputs"
    for name in CC CFLAGS CPPFLAGS LDFLAGS PKG_CONFIG_PATH; do echo "$name=${!name:-}"; done
}

set_up_again() {
    local kind=$1 dir out
    dir=$(build_dir "$kind")
    say "setting up ${dir#"$ROOT"/}/ ($kind)" >&2
    ! has_bundled_rocksdb "$kind" || bundled_rocksdb "$kind" >/dev/null || die "the bundled RocksDB is not available, see above" # with its progress
    out=$(configure "$kind" "$dir" 2>&1) || { printf '%s\n' "$out" >&2; die "meson setup failed, see above"; }
    setup_facts "$kind" >"$dir/set-up-for"
}

# Configures a build directory once, and again after the clone was moved or copied.
set_up() {
    local dir
    dir=$(build_dir "$1")
    [[ ! -e $dir || -w $dir ]] || die "$dir belongs to another user: run 'sudo chown -R $(id -u) $(printf %q "$dir")', then try again"
    [ "$(head -n 1 "$dir/set-up-for" 2>/dev/null)" = "$(setup_facts "$1" | sed -n 1p)" ] || set_up_again "$1"
}

# After a failed build: whether the cause may be the directory's setup instead of the source. Its variables have changed, or a
# library or Meson was replaced or removed.
has_stale_setup() {
    local dir
    dir=$(build_dir "$1")
    [ "$(cat "$dir/set-up-for")" != "$(setup_facts "$1")" ] || ! { ninja -C "$dir" build.ninja && ninja -C "$dir" -n; } >/dev/null 2>&1
}

# build KIND [TARGET...]: compiles what changed. Quiet when there is nothing to do.
build() {
    local kind=$1 dir out
    shift
    dir=$(build_dir "$kind")
    set_up "$kind"
    if ! out=$(ninja -C "$dir" -n "$@" 2>&1) || ! grep -q 'no work to do' <<<"$out"; then
        say "building ${dir#"$ROOT"/}/"
        ninja -C "$dir" "$@" || { has_stale_setup "$kind" && set_up_again "$kind" && ninja -C "$dir" "$@"; } ||
            die "the $kind build failed, see above"
    fi
}

# install_targets KIND: what `meson install` needs, so that the tests need not be built for it.
install_targets() {
    build "$1" build.ninja >&2 # the names of the libraries change with the version
    installed_targets "$(build_dir "$1")"
}
