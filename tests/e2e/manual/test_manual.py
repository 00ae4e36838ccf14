"""The manual pages, and what the shells complete."""

import os
import re
import shutil
import subprocess

import pytest

from support.cluster import BIN, ROOT, clean_env, hearsay
from support.terminal import Terminal


def names(path, pattern):
    with open(os.path.join(ROOT, path)) as f:
        return re.findall(pattern, f.read(), re.M)


COMMANDS = names("src/cli/commands.def", r"^(?:LAYER_)?COMMAND\((\w+)")
HEADER = ["awk", "-f", "tools/libhearsay.awk", "include/hearsay.h"]


def page(*command):
    done = subprocess.run(command, capture_output=True, text=True, cwd=ROOT, timeout=30, env=clean_env())
    assert (done.returncode, done.stderr) == (0, "")
    return done.stdout


def pages():
    yield "hearsay.1", page(BIN, "--help=man")
    yield "hearsay.conf.5", page(BIN, "broker", "--help=conf")
    yield "libhearsay.3", page(*HEADER)
    for command in COMMANDS:
        yield f"hearsay-{command}.1", page(BIN, command, "--help=man")


def read(text):
    """As people see it, in one line."""
    return re.sub(r"\s+", " ", re.sub(r"\\f[BIR]|\\&", "", text).replace("\\-", "-").replace("\\e", "\\"))


# ---- the manual ------------------------------------------------------------


def test_each_option_is_on_its_page():
    # Broken if somebody adds an option, a command or a function that the manual does not know.
    for command in COMMANDS:
        says = read(page(BIN, command, "--help=man"))
        options = re.findall(r"^  (?:-\w, )?(--[\w-]+)", hearsay(command, "--help").stdout, re.M)
        assert options and all(f"{option} " in says for option in options), command
    says = read(page(BIN, "broker", "--help=conf"))
    for name in names("src/server/config/config.def", r'^OPTION\(\w+, \w+, "([\w-]+)"'):
        assert name == "config" or f".TP {name} " in says, name
    says = read(page(BIN, "--help=man"))
    assert all(f"hearsay-{command} (1)" in says for command in COMMANDS)
    says = page(*HEADER)
    assert all(name in says for name in names("include/hearsay.symbols", r"^\w+$"))


def test_what_messages_are_told_with():
    # Broken if --format or --exec cannot be used without reading the source.
    letters = re.findall(r"%\w", "".join(names("src/cli/print/format.h", r"^ \*   .*")))
    variables = names("src/cli/pubsub/execute.c", r'variable\("(\w+)"')
    assert len(letters) > 8 and len(variables) > 4
    for command in ("subscribe", "sub"):
        says = hearsay(command, "--help").stdout
        assert all(re.search(rf"{name}\b", says) for name in letters + variables), command


@pytest.mark.long
def test_man_has_nothing_against_the_pages(tmp_path):
    # Broken if a page is cut, or shows roff instead of text.
    if not shutil.which("man"):
        pytest.skip("man is not installed")
    files = []
    for name, text in pages():
        files.append(str(tmp_path / name))
        (tmp_path / name).write_text(text)
    done = subprocess.run(["man", "--warnings", "-E", "UTF-8", "-l", *files], capture_output=True, text=True,
                          timeout=60, env=clean_env({"LC_ALL": "C.UTF-8", "MANWIDTH": "80"}))
    assert (done.returncode, done.stderr) == (0, "")
    assert done.stdout.count("\nNAME\n") == len(files) and not re.search(r"^\.[A-Z]|\\f[BIR]", done.stdout, re.M)


# ---- completion ------------------------------------------------------------


def completions(name):
    return os.path.join(ROOT, "src/cli/completion", name)


SHELLS = {
    "bash": (["--norc", "--noprofile", "-i"], f". {completions('hearsay.bash')}"),
    "zsh": (["-f", "-i"], f"fpath=({os.path.dirname(completions('_hearsay'))} $fpath); autoload -U compinit; "
                          "compinit -u -D; setopt NO_ALWAYS_LAST_PROMPT"),
}


def complete(t, text, to):
    """A busy machine's broker may not answer in time for a shell: people press Tab again."""
    t.type(text)
    for _ in range(20):
        t.type("\t")
        try:
            return t.wait(to, 1)
        except AssertionError:
            pass
    raise AssertionError(f"{text!r} did not become {to!r}")


@pytest.mark.ci
@pytest.mark.parametrize("shell", SHELLS)
def test_a_shell_completes(broker, tmp_path, shell):
    # Broken if nobody is helped, or a topic that a stranger named runs as a command.
    if not shutil.which(shell):
        pytest.skip(f"{shell} is not installed")
    for topic in ("stocks", "news/$(touch pwned)"):
        broker.publish(topic, "x")
    folder = tmp_path / "empty"
    folder.mkdir()
    args, load = SHELLS[shell]
    t = Terminal(*args, program=shell, env={
        "PATH": f"{os.path.dirname(BIN)}:{os.environ['PATH']}", "HEARSAY_PORT": str(broker.port), "PS1": "> ",
        "HEARSAY_HOST": broker.ip, "TERM": "dumb", "HOME": str(folder), "HISTFILE": ""})
    t.type(f"cd {folder}; {load}; echo rea''dy\n")
    t.wait("ready\n")
    t.type("hearsay subscribe --top\t")
    t.wait("--topic ")
    complete(t, "st", "stocks ")
    t.type("--from earl\t--coun\t1 --quiet\n")
    t.wait("\nx\n")
    t.type("hearsay publish --topic ")
    complete(t, "news/", "pwned\\) ")
    t.type("body\n")
    t.wait(f"{broker.read_all()[0]['id'].split('-')[0]}-3")
    t.type("ls; echo en''d\n")
    assert "pwned\n" not in t.wait("end\n")
    t.type("exit\n")
    t.end()
    assert [m["topic"] for m in broker.read_all()] == ["stocks"] + 2 * ["news/$(touch pwned)"]


def test_no_completion_ends_a_quote(broker, tmp_path):
    # Broken if a topic becomes a command where the words before it have an open quote: bash writes $'...' for letters
    # that the locale does not know, and leaves `...` in it as it is.
    for topic in ("zz/plain", "zz/\xfc`touch pwned`"):
        broker.publish(topic, "x")
    line = "hearsay subscribe --topic zz"
    for locale, count in (("C", 1), ("C.UTF-8", 2)):
        done = subprocess.run(["bash", "-c", f". {completions('hearsay.bash')}; _hearsay; printf '%s\\n' \"${{COMPREPLY[@]}}\""],
                              capture_output=True, text=True, timeout=30, cwd=tmp_path, env=clean_env({
                                  "PATH": f"{os.path.dirname(BIN)}:{os.environ['PATH']}", "LC_ALL": locale,
                                  "COMP_LINE": line, "COMP_POINT": str(len(line)),
                                  "HEARSAY_PORT": str(broker.port), "HEARSAY_HOST": broker.ip}))
        assert "zz/plain" in done.stdout and len(done.stdout.splitlines()) == count, done
        assert not re.search(r"(?<!\\)`", done.stdout), done


@pytest.mark.ci
def test_fish_completes(broker, tmp_path):
    # As above.
    if not shutil.which("fish"):
        pytest.skip("fish is not installed")
    broker.publish("stocks", "x")

    def complete(line):
        done = subprocess.run(["fish", "--no-config", "-c", f"source {completions('hearsay.fish')}; complete -C '{line}'"],
                              capture_output=True, text=True, timeout=30, cwd=tmp_path, env=clean_env({
                                  "PATH": f"{os.path.dirname(BIN)}:{os.environ['PATH']}", "HOME": str(tmp_path),
                                  "HEARSAY_PORT": str(broker.port), "HEARSAY_HOST": broker.ip}))
        return [word.split("\t")[0] for word in done.stdout.splitlines()]

    assert complete("hearsay subs") == ["subscribe"]
    assert complete("hearsay subscribe --topic st") == ["stocks"]
    assert complete("hearsay subscribe --cursor") == ["--cursor-file"]


def test_a_broker_that_is_away_is_no_matter(tmp_path):
    # Broken if a shell prints an error into the line that somebody types, or stands still.
    for words in (["subscribe", "--port", "1", "--topic", ""], ["nonsense", ""], ["publish", "--port", "x", "-t", ""],
                  ["publish", "--user", "ada", "--topic", ""]):
        done = hearsay("--complete", *words, cwd=tmp_path, env={"HEARSAY_PORT": "1"}, timeout=3)
        assert (done.returncode, done.stdout, done.stderr) == (0, "", "")
    for words in (["publish", "--cafile", ""], ["restore", ""], ["export", "--force", "x"]):
        assert hearsay("--complete", *words).stdout == "/\n"  # the shell's own names of files
    assert hearsay("--complete", "copy", "--from", "").stdout == ""
    assert hearsay("--complete", "user", "re").stdout.split() == ["remove"]


def test_the_help_of_status_explains_each_column():
    # Broken if `hearsay status` gets a column that its help does not define.
    with open(f"{ROOT}/src/cli/status.c") as f:
        titles = set(re.findall(r'\.title = "(.*?)"', f.read()))
    terms = re.findall(r"^([A-Z, ]+): ", hearsay("status", "--help").stdout, re.M)
    assert len(titles) > 20 and titles == set(", ".join(terms).split(", "))
