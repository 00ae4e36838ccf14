# shellcheck shell=bash disable=SC2154  # ./test sets the tables
# records.sh - remembers which parts of ./test have passed, so that ./test release can resume.
#
# The file build/passed/PART has the checksums of the program and of the tests in its first line,
# and the counts of the part's steps below it.  Tests also run the tools and the manual, so their
# checksum covers the whole tree, except for the files that only other kinds of part read.  After a
# fix to an end-to-end test, for example, thousands of seeds need not run again.

records=build/passed
# These variables change what is tested, or what counts as a failure.
variables='MUST|WERROR|CC|[A-Z]*FLAGS|BUILD|T?SAN|NATS.*|LIBCURL|ONLY|TEST_FILES|LINT|GOLDEN|SPEED_GOALS|BROKER_BIN'
variables+='|[A-Z_]*SEEDS?|FIRST|WITH|WITHOUT|CLIENTS|PYTEST_ADDOPTS|(E2E|CRASH|CHAOS)_.*'
declare -A checksums unread=(
    [unit]='^(tests/(e2e|support|chaos|last-release)/|.*/mutants/)'
    [tests]='^(tests/last-release/|.*/mutants/.*patch$)'
    [tree]='^$'
)

list_tree() {
    find . \( -path ./build -o -name .git -o -name __pycache__ -o -name .pytest_cache \) -prune -o -type f -printf '%P\n' | sort
}
checksum() { sha256sum | cut -d ' ' -f 1; }

compute_checksums() { # a kind of part
    local tests
    tests=$(
        list_tree | grep -Ev "${unread[$1]}" | xargs -d '\n' sh -c 'sha256sum "$@" && stat -c %a "$@"' -
        env | grep -E "^($variables)=" | sort
        id -u # tests that need root are skipped for others
        # A new Debian gets the last commit instead of the tree.
        [ "$1" != tree ] || git rev-parse 'HEAD^{tree}' 2>/dev/null
    )
    echo "program $(checksum <build/hearsay), tests $(checksum <<<"$tests")"
}

# ./test calls this function once, after it has built the program.
take_checksums() {
    local kind
    for kind in "${!unread[@]}"; do checksums[$kind]=$(compute_checksums "$kind"); done
}

kind_of() { awk -v part="$1" '$1 == part { print $4 }' <<<"$parts"; }

forget_part() { rm -f "$records/$1"; }

# Records the part if each of its steps has passed, and nobody has edited its files meanwhile.  A step
# whose tests were all skipped has not passed.
record_part() { # the part, and the file with its counts
    local kind
    kind=$(kind_of "$1")
    [ -n "$kind" ] && [ -s "$2" ] && awk '!$1 || $2 { exit 1 }' "$2" || return 0
    [ "$(compute_checksums "$kind")" = "${checksums[$kind]}" ] || return 0
    mkdir -p $records && cat - "$2" <<<"${checksums[$kind]}" >"$records/$1"
}

# Prints the recorded counts, or fails if the part has to run.
recall_part() {
    [ "$(head -n 1 "$records/$1" 2>/dev/null)" = "${checksums[$(kind_of "$1")]}" ] && tail -n +2 "$records/$1"
}
