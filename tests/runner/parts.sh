# shellcheck shell=bash disable=SC2154  # ./test sets the tables
# parts.sh - chooses the parts of ./test, runs them, and adds up their results.
#
# ./test supplies the tables `commands`, `subjects`, `parts` and `schedule`, a function for each
# part, and the empty folder `results`.  If `resumes` is set, a part that has passed is not repeated.

# ---- steps, of which the parts consist ----

# Prints the last number that stands before the word in the step's last two lines.
count() { tail -n 2 "$log" | grep -aoE "[0-9]+ $1" | tail -n 1 | grep -oE '[0-9]+' || echo 0; }

# Runs a command, and adds the counts at the end of its output to the sums.  A command without
# counts is one test.
step() {
    local log status passed failed
    log=$(mktemp -p "$results")
    echo "\$ ${*/#"$PWD"\//}"
    "$@" 2>&1 | tee "$log"
    status=${PIPESTATUS[0]} passed=$(count passed) failed=$(($(count failed) + $(count 'errors?')))
    if [ "$status" -ne 0 ]; then
        [ "$failed" -gt 0 ] || failed=1
        # A long output is often cut, or read from its end, so the failures are repeated there.
        {
            case $part in
            build) echo make ;;
            subject-*) echo "./test $level ${chosen_subjects[*]}" ;;
            *) echo "./test $part" ;;
            esac
            { grep -aE -m 20 '^(FAILED |ERROR |seed [0-9]+ failed)|NOT OK: ' "$log" || tail -n 15 "$log"; } | sed 's/^/    /'
        } >>"$results/failures"
    elif [ "$passed" -eq 0 ] && [ "$(count skipped)" -eq 0 ]; then
        passed=1
    fi
    echo "$passed $failed $(count skipped)" >>"$results/$part.sums"
    return "$status"
}

# ---- choosing and running the parts ----

# Prints the _test.c files of these subjects.  A file belongs to the longest folder that contains it.
unit_files_of() { # subjects
    find src sim tests bench -name '*_test.c' | sort | awk -v wanted=" $* " '
        NR == FNR {
            owner["sim/whole/scenarios/" $1] = $1
            for (i = 3; i <= NF; i++) owner[$i] = $1
            next
        }
        {
            folder = $0
            while (sub(/\/[^\/]*$/, "", folder) && !(folder in owner)) continue
            if (folder in owner && index(wanted, " " owner[folder] " ")) print
        }' <(echo "$subjects") -
}

usage() {
    sed -n '3,/^set -u/s/^# //p' "$0"
    printf '\nThe subjects, and the folders of their unit tests:\n'
    sed -nE 's/^( +[^ ]+ +)[^ ]+ */\1/p' <<<"$subjects"
    printf '\nThe parts, and the first command that runs each:\n'
    sed -nE 's/^( +[^ ]+ +[^ ]+ +)[^ ]+ +[^ ]+ +/\1/p' <<<"$parts"
    exit 2
}

add_needs() { [ "$1" = - ] || read -r -a needs <<<"${needs[*]} --${1//,/ --}"; }

# Sets `chosen` to the names of parts, `chosen_subjects`, and `needs` to the options for tools/setup.
# A subject may raise `level`, the command whose tests run for the subjects.
choose_parts() { # a command, or parts and subjects
    local word name command options is_known
    chosen=' ' chosen_subjects=() needs=(--tests)
    for word; do
        is_known=''
        while read -r name command _; do
            [[ -n $name && $name == "$word" ]] || continue
            is_known=yes chosen+='subject-e2e subject-unit ' chosen_subjects+=("$name")
            [[ $commands != *"<$level>"*"<$command>"* ]] || level=$command
            [ "$level" = test ] || add_needs ci
            [[ $level == test || $level == ci ]] || add_needs long,nats
        done <<<"$subjects"
        while read -r name command options _; do
            [[ -n $name && ($name == "$word" || $command == "$word" || $commands == *"<$command>"*"<$word>"*) ]] || continue
            is_known=yes chosen+="$name "
            add_needs "$options"
        done <<<"$parts"
        [[ -n $is_known || $word == -* ]] || printf "test: '%s' is not a command, a subject or a part.\n\n" "$word"
        [ -n "$is_known" ] || usage
    done
}

has_chosen() { # any of these parts
    local name
    for name; do [[ $chosen != *" $name "* ]] || return 0; done
    return 1
}

run_parts() { # their names
    local part began
    for part; do
        has_chosen "$part" || continue
        began=$SECONDS
        printf '\n== %s (after %d s)\n' "$part" "$SECONDS"
        if [ -n "$resumes" ] && recall_part "$part" >"$results/$part.sums"; then
            echo "It has already passed with this program and these tests. To repeat it, run ./test $part"
            printf ' earlier  %s\n' "$part" >>"$results/times"
            continue
        fi
        forget_part "$part"
        "part_$part"
        record_part "$part" "$results/$part.sums"
        printf '%6d s  %s\n' $((SECONDS - began)) "$part" >>"$results/times"
    done
}

run_schedule() {
    local waiting computing
    # shellcheck disable=SC2086  # lists of words
    while IFS='|' read -r -u 3 waiting computing; do
        if ! has_chosen $waiting; then
            run_parts $computing
            continue
        fi
        # In a pipeline, both sides get the user's Ctrl-C.  The second side's output comes afterwards.
        # It may get a twentieth of a core, so a unit test needs longer there before it counts as hung.
        {
            renice -n 5 -p "$BASHPID" &>/dev/null
            TEST_SECONDS=1200 run_parts $computing
        } >"$results/beside" 2>&1 |
            run_parts $waiting
        cat "$results/beside"
    done 3<<<"$schedule"
    # A subshell that has died leaves no counts, which must not look like a success.
    for part in $chosen; do
        grep -q " $part\$" "$results/times" || step sh -c 'echo "The part did not run to its end."; exit 1'
    done
}

finish() {
    [ ! -s "$results/times" ] || { printf '\n== times\n' && cat "$results/times"; }
    [ ! -s "$results/failures" ] || { printf '\n== what failed\n' && cat "$results/failures"; }
    awk -v seconds="$SECONDS" '
        { passed += $1; failed += $2; skipped += $3 }
        END {
            print "\nthat took " seconds " s" (skipped ? "; " skipped " skipped, for the reasons above" : "")
            print passed + 0 " passed, " failed + 0 " failed"
            exit failed > 0
        }' "$results"/*.sums
    exit
}
