# shellcheck shell=bash
# For ./dev: keeps the user's settings out of the tests. deploy/dependencies.sh has already fixed the locale.

# Tests put Unix sockets there, whose paths have at most 107 bytes, and libraries for LD_PRELOAD, which splits at spaces.
suits_tests() {
    local probe status=0
    [[ $1 =~ ^/[A-Za-z0-9/_.-]{1,24}$ ]] && probe=$(mktemp -p "$1" 2>/dev/null) || return 1
    chmod u+x "$probe"
    [ -x "$probe" ] || status=1 # mounted noexec
    rm "$probe"
    return "$status"
}

# A killed program cannot remove its temporary files, so each run has its own directory, and removes it.
use_own_tmpdir() {
    TMPDIR=$(mktemp -d -p "$1" orlopXXXX)
    chmod 1777 "$TMPDIR"
    export TMPDIR
    trap remove_own_tmpdir EXIT
}

remove_own_tmpdir() {
    if [ -n "${KEEP:-}" ]; then
        say "the tests' files are in $TMPDIR" >&2
    else
        find "$TMPDIR" -xdev -type d ! -perm -u=rwx -exec chmod u+rwx {} \; || true # rm reports what remains
        rm -rf --one-file-system "$TMPDIR"
    fi
}

# The proxies stay for downloads. testlib's environment() removes them for all other programs.
isolate_tests() {
    local directory
    unset "${!ETCD@}" "${!ORLOPCTL_@}" "${!AWS_@}" "${!OTEL_@}" "${!GOFAIL_@}" NOTIFY_SOCKET KUBECONFIG ORLOP_LIBRARY \
        COLUMNS NO_COLOR RUSTFLAGS "${!CGO_@}"
    no_proxy=localhost,127.0.0.1,::1,127.0.0.0/8${no_proxy:+,$no_proxy}${NO_PROXY:+,$NO_PROXY}
    export no_proxy NO_PROXY=$no_proxy
    for directory in "${TMPDIR:-/tmp}" /tmp /var/tmp; do
        if suits_tests "$directory"; then
            use_own_tmpdir "$directory"
            return
        fi
    done
    die "the tests need a temporary directory with a short path, in which programs may run: set TMPDIR to one"
}
