# shellcheck shell=bash disable=SC2034 # the variables are for the scripts that source this file
# Shared by the packaging scripts: the architectures, and a private apt.

ROOT=$(CDPATH='' cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd -P)
LIB=$ROOT/deploy/package/lib
export CCACHE_BASEDIR=$ROOT CCACHE_NOHASHDIR=1
# shellcheck source=deploy/dependencies.sh
. "$ROOT/deploy/dependencies.sh"
# shellcheck source=deploy/profiles/profile.sh
. "$ROOT/deploy/profiles/profile.sh"

is_debian || die "this build uses Debian's libraries: install podman or Docker, and run ./dev package as a user who may use it; or use Debian 12 or 13"
NATIVE=$(dpkg --print-architecture)
ARCHITECTURES=(amd64 arm64 armhf)
MONITORING_FILES=(deploy/helm/orlop/files/alerts.yml docs/monitoring/grafana.json)
WHEEL_GLIBC=2.28 # the oldest on which a wheel installs: RHEL 8, Debian 10
VERSION=$(sed -n "s/^    version: '\(.*\)',$/\1/p" "$ROOT/meson.build")

# Sets ARCH, TRIPLET (the prefix of its compiler), CPU (Meson's name) and EMULATOR.
choose_architecture() {
    ARCH=$1
    case $ARCH in
    amd64) TRIPLET=x86_64-linux-gnu CPU=x86_64 ;;
    arm64) TRIPLET=aarch64-linux-gnu CPU=aarch64 ;;
    armhf) TRIPLET=arm-linux-gnueabihf CPU=arm ;;
    *) die "unknown architecture '$ARCH' (choose ${ARCHITECTURES[*]})" ;;
    esac
    EMULATOR=qemu-$CPU
}

# Sets CHOSEN to the architectures named in the arguments, or to all of them.
parse_architectures() {
    local arch
    CHOSEN=("$@")
    [ $# -gt 0 ] || CHOSEN=("${ARCHITECTURES[@]}")
    for arch in "${CHOSEN[@]}"; do
        choose_architecture "$arch"
    done
}

# build_directory release|static|wheel: where that build is for ARCH.
build_directory() {
    local directory=$ROOT/build
    [ "$1" = release ] || directory+=-$1
    [ "$ARCH" = "$NATIVE" ] || directory+=-$ARCH
    echo "$directory"
}

# hardening_flags COMPILER: the options of deploy/hardening.txt that it knows.
hardening_flags() {
    local flag
    command -v "$1" >/dev/null || die "the compiler $1 is not installed"
    printf %s '-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=3'
    while read -r flag; do
        if "$1" -Werror "$flag" -S -x c -o - /dev/null >/dev/null 2>&1; then printf ' %s' "$flag"; fi
    done < <(grep '^-' "$ROOT/deploy/hardening.txt")
}

# Runs a command, and shows its output only if it fails.
quietly() {
    local output
    output=$("$@" 2>&1) || {
        printf '%s\n' "$output" >&2
        die "$1 failed, see above"
    }
}

# Passes on the output of ninja. Of its progress, that is a line for every five percent.
ninja_progress() {
    local line step shown=0
    while IFS= read -r line; do
        if [[ $line =~ ^\[([0-9]+)/([0-9]+)\] ]]; then
            step=$((20 * BASH_REMATCH[1] / BASH_REMATCH[2]))
            [ "$step" -eq "$shown" ] || say "${BASH_REMATCH[1]} of ${BASH_REMATCH[2]} build steps are done"
            shown=$step
        elif [[ $line != 'ninja: Entering '* && $line != 'ninja: no work '* ]]; then
            printf '%s\n' "$line"
        fi
    done
}

# cached DIRECTORY FUNCTION: unless DIRECTORY exists, runs FUNCTION in an empty directory, which then gets that name.
cached() {
    mkdir -p "${1%/*}"
    (
        flock 9
        [ ! -d "$1" ] || exit 0
        rm -rf "$1.part"
        mkdir "$1.part"
        cd "$1.part" || exit
        # RocksDB and OpenSSL record when they were built. The result outlives a commit, so the date is fixed: 1980.
        SOURCE_DATE_EPOCH=315532800 "$2" >&2
        mv "$1.part" "$1"
    ) 9>"$1.lock"
}

# conda_install DIRECTORY PACKAGE...: for a function that `cached DIRECTORY` runs. The programs will be in DIRECTORY/env/bin.
conda_install() {
    need_micromamba
    say "downloading conda-forge's ${*:2} into $1"
    quietly micromamba create --yes --prefix "$PWD/env" --relocate-prefix "$1/env" --override-channels --channel conda-forge "${@:2}"
}

# mirror LABEL: where this machine's apt gets that archive.
mirror() {
    # shellcheck disable=SC2016 # apt's variable
    apt-get indextargets --format '$(REPO_URI)' 'Created-By: Packages' "Label: $1" | sed -n 1p | grep . ||
        die "apt has no package lists of the archive $1: add it to apt's sources, run 'apt-get update', then try again"
}

# private_apt_update deb|deb-src [SUITE]: sets up an apt for ARCH in ./apt, with this machine's Debian mirrors, for its
# own release or for SUITE. It needs no root and changes nothing outside that directory.
private_apt_update() {
    local only=()
    [ $# -eq 1 ] || only=('Label: Debian' 'Component: main') # the security archive has no other suites
    mkdir -p apt/{lists,archives}/partial
    touch apt/status
    cat >apt/config <<CONFIG
#clear APT::Update;
#clear APT::Architectures;
APT { Architecture "$ARCH"; Architectures "$ARCH"; Install-Recommends "false"; Sandbox::User "$(id -un)"; };
Acquire::Languages "none";
Dir { Cache "$PWD/apt"; State "$PWD/apt"; State::status "$PWD/apt/status"; };
Dir::Etc { SourceList "$PWD/apt/sources.list"; SourceParts "/dev/null"; };
CONFIG
    apt-get indextargets --format "$1 \$(REPO_URI) ${2:-\$(RELEASE)} \$(COMPONENT)" 'Created-By: Packages' \
        'Origin: Debian' "${only[@]}" | sort -u >apt/sources.list
    [ -s apt/sources.list ] || die "apt has no package lists from a Debian mirror: run 'apt-get update' as root, then try again"
    private_apt update --error-on=any
}

private_apt() { quietly apt-get -c "$PWD/apt/config" -q -y "$@"; }

# dpkg-query, about the packages in SYSROOT.
sysroot_query() { dpkg-query --admindir="$SYSROOT/var/lib/dpkg" "$@"; }

# The static libraries from which the linker took code, according to these map files.
linked_archives() { grep -ohE '^/[^(]+\.a\(' "$@" | tr -d '(' | sort -u; }
