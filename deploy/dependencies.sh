# shellcheck shell=bash
# What the build needs, and how to get it. Sourced by ./dev and by the scripts in deploy/package.

say() { printf 'dev: %s\n' "$*"; }
die() {
    printf 'dev: %s\n' "$*" >&2
    exit 1
}

# cloud-init and systemd set no HOME, which ccache and Go need too. Without it, ~ comes from the user database.
[ -n "${HOME:-}" ] || unset HOME
export HOME=~
ORLOP_CACHE=${ORLOP_CACHE:-${XDG_CACHE_HOME:-$HOME/.cache}/orlop}

# Scripts parse the output of tools, and ccache's results depend on the locale.
unset CDPATH LANGUAGE "${!LC_@}"
export LANG=C.UTF-8

# llhttp came with Debian 13 and Ubuntu 26.04. Ubuntu 24.04 to 25.10 call themselves trixie/sid.
HTTP_PARSER_PACKAGE=libllhttp-dev
! grep -qsE '^(1[0-2]\b|bullseye|bookworm|trixie/sid)' /etc/debian_version || HTTP_PARSER_PACKAGE=libhttp-parser-dev

# Each row has a package's name in Debian, Fedora and Arch, or - if there is none. Then follows what shows that it is present on
# a system without apt: a program, a header or a pkg-config module. Any one of them is enough. A row without any is optional there.
BUILD_TOOLS=(
    'meson meson meson meson'
    'ninja-build ninja-build ninja ninja ninja-build samu'
    "gcc gcc gcc ${CC:-cc}"
    'g++'
    'ccache'
    'pkg-config pkgconf-pkg-config pkgconf pkg-config'
    'protobuf-compiler protobuf-compiler protobuf protoc'
    'protobuf-c-compiler protobuf-c-compiler protobuf-c protoc-gen-c'
)
BUILD_LIBRARIES=(
    'librocksdb-dev rocksdb-devel rocksdb rocksdb/c.h rocksdb.pc'
    'liblz4-dev lz4-devel lz4 lz4.h liblz4.pc'
    'libnghttp2-dev libnghttp2-devel libnghttp2 nghttp2/nghttp2.h libnghttp2.pc'
    'libuv1-dev libuv-devel libuv uv.h libuv.pc'
    'libprotobuf-c-dev protobuf-c-devel protobuf-c protobuf-c/protobuf-c.h libprotobuf-c.pc'
    'libssl-dev openssl-devel openssl openssl/ssl.h libssl.pc'
    'libyaml-dev libyaml-devel libyaml yaml.h yaml-0.1.pc'
    'libjson-c-dev json-c-devel json-c json-c/json.h json-c.pc'
    'zlib1g-dev zlib-devel zlib zlib.h zlib.pc'
    "$HTTP_PARSER_PACKAGE llhttp-devel llhttp llhttp.h http_parser.h libllhttp.pc"
    'libcurl4-openssl-dev libcurl-devel curl curl/curl.h libcurl.pc'
    'libxxhash-dev xxhash-devel xxhash xxhash.h'
    'libcrypt-dev libxcrypt-devel libxcrypt crypt.h'
    'libsqlite3-dev sqlite-devel sqlite sqlite3.h sqlite3.pc'
    'libedit-dev'
)
TEST_TOOLS=(
    'libcriterion-dev - criterion criterion.pc'
    'ca-certificates'
    'curl curl curl curl'
    'iproute2'
    'openssl openssl openssl openssl'
    'procps'
    'python3 python3 python python3'
    'xz-utils'
)
LIBRARY_PACKAGES=("${BUILD_LIBRARIES[@]%% *}")
RUN_PACKAGES=("${BUILD_TOOLS[@]%% *}" "${LIBRARY_PACKAGES[@]}")
# shellcheck disable=SC2034 # for the scripts that source this file
TEST_PACKAGES=("${RUN_PACKAGES[@]}" "${TEST_TOOLS[@]%% *}") # of every part
# Those of Debian 12. A system that has them has the other packages in new enough versions too.
OLDEST_VERSIONS=(meson=1.0 librocksdb-dev=7.8 libnghttp2-dev=1.52 libssl-dev=3.0)

has_header() {
    local directory directories
    if command -v "${CC:-cc}" >/dev/null; then
        # shellcheck disable=SC2086 # lists of flags
        "${CC:-cc}" ${CPPFLAGS:-} ${CFLAGS:-} -E -include "$1" -x c /dev/null >/dev/null 2>&1
        return
    fi
    IFS=: read -ra directories <<<"${CPATH:-}"
    for directory in "${directories[@]}" /usr/local/include /usr/include /usr/include/*-linux-*; do
        [ ! -f "$directory/$1" ] || return 0
    done
    return 1
}

has_any() {
    local name
    for name in "$@"; do
        case $name in
        *.h) has_header "$name" ;;
        *.pc) pkg-config --exists "${name%.pc}" 2>/dev/null ;;
        *) command -v "${name%% *}" >/dev/null ;;
        esac && return 0
    done
    return 1
}

# install_command DEBIAN FEDORA ARCH: each is a list of packages. Prints the commands for this system, or for all if it is unknown.
install_command() {
    local commands=("apt-get install -y --no-install-recommends$1" "dnf install$2" "pacman -S --needed$3") command shown=''
    for command in "${commands[@]}"; do
        if command -v "${command%% *}" >/dev/null; then shown=$command; fi
    done
    if [ -n "$shown" ]; then commands=("$shown"); fi
    for command in "${commands[@]}"; do
        [[ $command == *install || $command == *--needed ]] || echo "  sudo $command"
    done
}

# check_installed PACKAGE...: looks for their programs and headers, however they were installed. If some are missing, it prints one
# message that lists them all, and fails.
check_installed() {
    local row words missing='' debian='' fedora='' arch='' unpackaged=''
    for row in "${BUILD_TOOLS[@]}" "${BUILD_LIBRARIES[@]}" "${TEST_TOOLS[@]}"; do
        read -ra words <<<"$row"
        if [[ ${#words[@]} -gt 1 && " $* " == *" ${words[0]} "* ]] && ! has_any "${words[@]:3}"; then
            missing+=" ${words[3]}" debian+=" ${words[0]}" arch+=" ${words[2]}"
            if [ "${words[1]}" = - ]; then unpackaged+=" ${words[2]}"; else fedora+=" ${words[1]}"; fi
        fi
    done
    [ -n "$missing" ] || return 0
    printf '%s\n' 'Cannot build orlop. These programs and headers are missing:' " $missing" 'Install them, then try again:'
    install_command "$debian" "$fedora" "$arch"
    [ -z "$unpackaged" ] || echo "Where the system has no package, as on Fedora, build these from their source:$unpackaged"
    return 1
} >&2

# Prints those of the given Debian packages that are not installed.
missing_packages() {
    local installed
    # It also fails, beside printing the rest, when it has never heard of one of them.
    installed=$(dpkg-query -W -f='${db:Status-Abbrev} ${Package}\n' "$@" 2>/dev/null | awk '$1 == "ii" { print $2 }') || true
    printf '%s\n' "$@" | grep -vxF -e "${installed:-none}" || true
}

cannot_install() {
    say "cannot install packages here; run this line as root, then try again:" >&2
    printf 'apt-get install -y --no-install-recommends %s\n' "$*" >&2
    exit 1
}

is_debian() { grep -qsx 'ID=debian' /etc/os-release; }

# with_apt_lock COMMAND...: waits up to 15 minutes while another process, such as unattended-upgrades, holds a lock of apt.
# apt's own DPkg::Lock::Timeout does not cover the locks of the package lists and the downloads.
with_apt_lock() {
    local errors previous='' deadline=$((SECONDS + 900))
    until errors=$("$@" 2>&1 >&3 3>&-); do
        [ "$errors" = "$previous" ] || printf '%s\n' "$errors"
        [[ $errors == *'Could not get lock'* && $SECONDS -lt $deadline ]] || return 1
        [ -n "$previous" ] || say "waiting for the other process to release apt's lock"
        previous=$errors
        sleep 1
    done >&2 3>&2
}

# run_apt WORD...: apt-get, as root.
run_apt() {
    local as_root=()
    if [ "$(id -u)" -ne 0 ]; then
        command -v sudo >/dev/null || return 1
        as_root=(sudo)
        [ -t 0 ] || as_root=(sudo -n) # nobody is there to type a password
    fi
    with_apt_lock "${as_root[@]}" env LC_ALL=C DEBIAN_FRONTEND=noninteractive apt-get -q "$@"
}

# shellcheck disable=SC2016 # dpkg-query's variable
installed_version() { dpkg-query -W -f='${Version}\n' "$1" 2>/dev/null | sed -n 1p; }
offered_version() { apt-cache policy "$1" 2>/dev/null | awk '$1 == "Candidate:" && $2 != "(none)" { print $2 }'; }

# is_new_enough installed_version|offered_version
is_new_enough() {
    local entry
    for entry in "${OLDEST_VERSIONS[@]}"; do
        dpkg --compare-versions "$("$1" "${entry%=*}")" ge "${entry#*=}" || return 1
    done
}

# shellcheck disable=SC2016 # apt's variable
has_apt_lists() { [ -n "$(apt-get indextargets --format '$(FILENAME)' 'Created-By: Packages' 2>/dev/null)" ]; }

# Whether apt-get can provide the dependencies. If its lists cannot be fetched, need_packages prints the command for root.
has_usable_apt() {
    command -v dpkg-query >/dev/null && command -v apt-get >/dev/null || return 1
    is_new_enough installed_version || ! { has_apt_lists || run_apt update; } || is_new_enough offered_version
}

# Makes sure the given packages are installed, or stops with the line that installs them.
need_packages() {
    local missing=()
    if ! has_usable_apt; then
        check_installed "$@" && return
        ! command -v apt-get >/dev/null || say "this system's packages are too old: orlop needs at least ${OLDEST_VERSIONS[*]//=/ }" >&2
        die "or install podman or Docker, which ./dev then uses"
    fi
    mapfile -t missing < <(missing_packages "$@")
    [ ${#missing[@]} -gt 0 ] || return 0
    say "installing ${missing[*]}" >&2
    { run_apt update && run_apt install -y --no-install-recommends "${missing[@]}"; } || cannot_install "${missing[@]}"
}

need_micromamba() {
    command -v micromamba >/dev/null ||
        die "some tools come from conda-forge: install micromamba (https://mamba.readthedocs.io), then try again"
}

# Meson asks dpkg-architecture for this. Without dpkg-dev it chooses lib64, which Debian does not search.
debian_libdir() { echo "lib/$(gcc -print-multiarch)"; }

# Prints what `meson install` needs in a build directory.
installed_targets() {
    meson introspect "$1" --targets | python3 -c '
import json, os, sys
for target in json.load(sys.stdin):
    if target["installed"]:
        print(os.path.relpath(target["filename"][0], sys.argv[1]))' "$1"
}
