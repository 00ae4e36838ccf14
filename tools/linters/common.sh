# shellcheck shell=bash
# common.sh - how tools/lint and tools/format find their files and programs, from the root of the tree.
#
# Two lists name the files that are older than a check.  A file that moves keeps its place in them,
# and nothing is ever added.
#   tools/lint-exempt              from clang-tidy, shellcheck and pyflakes
#   tools/linters/exempt-0.3.0     from ESLint, tsc, mypy and the formatters

npm_folder=build/linters
# shellcheck disable=SC2034  # for the scripts that include this one
npm_bin=$npm_folder/node_modules/.bin

fail() {
    echo "${0##*/}: $*" >&2
    exit 1
}

# Sets `files` to the files at or below these paths, or to all files.  This works without git, too.
find_files() {
    local build=${BUILD:-build} relative paths
    relative=$(realpath -e --relative-to=. -- "${@:-.}") || fail 'give paths from the root of the tree'
    mapfile -t paths <<<"$relative"
    files=$(find "${paths[@]}" \( -path ./build -o -path "./$build" -o -name .git -o -name node_modules \) -prune \
        -o -type f \( -name '*.*' -o -perm -u+x \) -print | sed 's,^\./,,' | sort -u)
}

with_suffix() { grep -E "\.($1)\$" <<<"$files"; }
with_interpreter() { # only of the programs that have no suffix
    local file line
    grep -E '(^|/)[^./]+$' <<<"$files" | while read -r file; do
        read -r line <"$file"
        [[ ! $line =~ ^#!.*[/\ ]($1)( |$) ]] || echo "$file"
    done
}
shell_files() { cat <(with_suffix sh) <(with_interpreter '(ba|da)?sh'); }
python_files() { cat <(with_suffix py) <(with_interpreter 'python[0-9.]*'); }
javascript_files() { cat <(with_suffix '[cm]?js') <(with_interpreter 'node(js)?'); }

only_new() { grep -Fxv -f tools/linters/exempt-0.3.0; }

# Runs the command with the lines of standard input as further arguments, unless there are none.
run_on_files() {
    local chosen
    mapfile -t chosen
    [ ${#chosen[@]} -eq 0 ] || "$@" "${chosen[@]}"
}

require_programs() {
    local program missing=()
    for program; do command -v "$program" >/dev/null || missing+=("$program"); done
    [ ${#missing[@]} -eq 0 ] || fail "not installed: ${missing[*]}; run tools/setup --tests --ci"
}

# Debian 12 has no Prettier, and its ESLint and TypeScript are too old for the web UI.
install_npm_packages() {
    cmp -s tools/linters/package-lock.json $npm_folder/installed.json && return
    mkdir -p $npm_folder && rm -f $npm_folder/installed.json && cp tools/linters/package{,-lock}.json $npm_folder &&
        (cd $npm_folder && npm ci --ignore-scripts --no-audit --no-fund --loglevel=error >/dev/null &&
            cp package-lock.json installed.json) && return
    fail 'npm could not install the packages of tools/linters/package.json; the reason is above'
}
