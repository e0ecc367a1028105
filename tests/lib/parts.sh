# shellcheck shell=bash
# For ./dev: reads the table tests/parts, and the list tests/gate.

# column PART NAME: the words in that column of tests/parts.
column() {
    awk -F ' *[|] *' -v part="$1" -v name="$2" '
        $1 == "# part" { for (i = 1; i <= NF; i++) number[$i] = i }
        !/^#/ && NF > 1 { words[$1] = $number[name] }
        END { print words[part in words || part !~ /[.]gate$/ ? part : "*.gate"] }' "$ROOT/tests/parts"
}

gate_parts() { awk '!/^#/ && NF && !seen[$1]++ { print $1 ".gate" }' "$ROOT/tests/gate"; }
gate_tests() { awk -v part="$1" '$1 ".gate" == part { printf "%s ", $2 }' "$ROOT/tests/gate"; }

# parts_of TIER: TIER is a regular expression, or `all`, which has the whole of each part instead of its tests of the gate.
parts_of() {
    local part
    if [ "$1" = all ]; then
        parts_of 'quick|ci|full' | grep -v '[.]gate$'
        return
    fi
    awk -F ' *[|] *' -v tier="^($1)\$" '!/^#/ && $2 ~ tier { print $1 }' "$ROOT/tests/parts" | while read -r part; do
        if [ "$part" = '*.gate' ]; then gate_parts | grep -vxFf <(awk '{ print $1 }' "$ROOT/tests/parts"); else echo "$part"; fi
    done
}

is_part() { grep -qxFe "$1" <<<"$(parts_of '.+')"; }

# The part NAME.VARIANT has the tests of NAME.
part_runner() {
    local runner
    for runner in "$ROOT"/tests/*/"${1%.*}"/run "$ROOT/tests/${1%.*}/run"; do
        [ ! -e "$runner" ] || break
    done
    echo "$runner"
}
part_build() { echo "${OTHER_BUILD:-$(column "$1" build)}"; }
has_sanitizer() { [[ $(part_build "$1") =~ ^(asan|tsan|fuzz)$ ]]; }

part_targets() {
    local word words
    read -ra words <<<"$(column "$1" targets)"
    for word in "${words[@]}"; do
        case $word in
        programs) printf '%s\n' orlop orlopctl orloputl ;;
        installed) install_targets "$(part_build "$1")" ;;
        tests/unit/*_test.c) (cd "$ROOT" && compgen -G "$word" | sed -E 's,.*/(.*)\.c$,tests/unit/\1,') ;;
        *.c) (cd "$ROOT" && compgen -G "$word" | sed 's/\.c$//') ;;
        *) echo "$word" ;;
        esac
    done
}
