# shellcheck shell=bash
# Counts and prints the results of the simulators, for the part that PART names.

passed=0 failed=0

# report NAME SECONDS STATUS WHY
report() {
    if [ "$3" -eq 0 ]; then
        echo "ok $1 ($2s)"
        passed=$((passed + 1))
    else
        echo "FAIL $1: $4 -- run alone: ./dev test $PART $1"
        failed=$((failed + 1))
    fi
}

# run_mutations NAME PROGRAM ARGUMENTS: the table is kept, so that the next run tries its seeds first.
run_mutations() {
    local name=$1 table=$ORLOP_CACHE/$1 hints=$ORLOP_CACHE/$1 status=0
    shift
    [ -e "$hints" ] || hints=$(dirname "${BASH_SOURCE[0]}")/mutant_seeds
    SECONDS=0
    "$@" --mutations --hints "$hints" | tee "$table.$$" || status=$?
    mv "$table.$$" "$table"
    report "$name" "$SECONDS" "$status" "a deliberate mistake was not caught (status $status)"
}

summarize() {
    echo "$passed passed, $failed failed"
    [ "$failed" -eq 0 ] && [ "$passed" -gt 0 ]
}
