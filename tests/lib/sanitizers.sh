# shellcheck shell=bash
# For ./dev: collects the sanitizers' reports in files. A report then fails its part even if it comes from a process
# that a test expects to fail, restarts, or never asks for its exit status.

# collect_reports DIRECTORY. gcc's UBSan writes only its summary there, and the rest to stderr.
collect_reports() {
    install -d -m 1777 "$1"
    export ASAN_OPTIONS="${ASAN_OPTIONS:-}:log_path=$1/report"
    export UBSAN_OPTIONS="${UBSAN_OPTIONS:-}:log_path=$1/report:print_summary=1:print_stacktrace=1"
    export TSAN_OPTIONS="${TSAN_OPTIONS:-}:log_path=$1/report:halt_on_error=1"
}

# take_reports DIRECTORY: prints and deletes them. It fails if there is none.
take_reports() {
    local files
    mapfile -t files < <(grep -rlE '^SUMMARY: \w+Sanitizer' "$1")
    [ ${#files[@]} -gt 0 ] && head -n 80 "${files[@]:0:5}" && rm "${files[@]}"
}

# canaries_are_caught KIND DIRECTORY: each deliberate fault of that build ends its process, and leaves a report.
canaries_are_caught() {
    local fault faults=(overflow freed leak)
    [ "$1" != tsan ] || faults=(race)
    for fault in "${faults[@]}"; do
        ! "$BUILD/tests/lib/c/canary" "$fault" 2>/dev/null && take_reports "$2" >/dev/null || return
    done
}
