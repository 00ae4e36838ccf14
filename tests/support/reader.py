"""Types the commands of a page into one shell, word for word, and compares their output with the page.

The pages name fixed ports, so a test that uses this needs the mark `loopback_only`. Three brokers run on ports 3000 to
3002, unless the page starts a broker before its first client. A command in the background has to print the first line
of its output before the next command is typed, and the rest by the end of the page.
"""

import contextlib
import os
import re
import select
import shlex
import signal
import subprocess

from support.cluster import BIN, ROOT, Http, clean_env, wait_for
from support.documents import steps

BROKER = re.compile(r"(build/)?hearsay broker(?!.*--check-config)")
CLIENT = re.compile(r"curl|sqlite3|mosquitto_|\bnc |hearsay (?!broker|init|key|tls)")
# A person repeats these commands until a message has arrived or the brokers have met.
READS = re.compile(r"curl(?!.* (-d|-X|-T|--data\S*) )|sqlite3|cat |grep |(build/)?hearsay (status|clients|topics|history|alarms --|groups jobs)")
# These commands wait for messages that their page does not publish, so the reader publishes some.
WAITS = re.compile(r"hearsay subscribe (?!.*--(count|order|until))|curl -N|wait=60|cat\) \| nc")
# The shell reports a killed job during whichever command runs when it notices the end.
JOB_NOTICE = re.compile(r"bash: line \d+: +\d+ (Killed|Terminated) .*\n(\(wd now: .*\n)?")
TOPICS = ("stocks", "stocks/nyse", "news/today")
FILES = {"access.log": "GET /index.html\nGET /favicon.ico\n", "lines.txt": "one\ntwo\n",
         ".home/.curlrc": "fail\nsilent\nshow-error\n", ".home/hosts": "127.0.0.1 localhost\n127.0.1.1 broker.lan\n"}
# In a mount namespace of its own, the shell can resolve the name that the guides give to the reader's machine.
SHELL = ["unshare", "--mount", "sh", "-c", "mount --bind .home/hosts /etc/hosts && exec bash -o pipefail"]
# The parts of an output that vary, and what may stand in their place. A reading such as 21.5 must not vary.
VARYING = [(r"\bA[XYZ](?:…|\.\.\.)", r"[\w-]+"), (r"…|\.\.\.", ".*?"), (r"\b[0-9a-f]{16}\b", "[0-9a-f]{16}"),
           (r"\d{4}-\d\d-\d\dT[\d:.]+Z", r"[-0-9T:.]+Z"), (r"\d+\.\d+", None), (r"\d+", r"\d+"), (r" +", " +")]


def pattern(output):
    """Returns a regular expression for an output that a page shows."""
    kinds = [*VARYING, (r"(?s:.)", None)]
    return re.sub("|".join(f"({shown})" for shown, _ in kinds),
                  lambda m: kinds[m.lastindex - 1][1] or re.escape(m[0]), output)


def is_ready(port):
    try:
        with Http(port, "localhost", 2) as h:
            return h("GET", "/readyz").status == 200
    except OSError:
        return False


class Reader:
    def __init__(self, folder, env=None):
        self.folder = folder
        self.brokers = {}  # process ids by port
        self.awaited = []  # (command, file with its output, pattern) of the commands in the background
        self.where, self.typed = "", 0
        for name, text in FILES.items():
            self.write(name, text)
        (folder / "build").mkdir()
        (folder / "build/hearsay").symlink_to(BIN)
        env = {"PATH": f"{folder}/build:/usr/bin:/usr/sbin:{os.environ['PATH']}", "HOME": f"{folder}/.home",
               "CURL_HOME": f"{folder}/.home", "PYTHONUNBUFFERED": "1", **(env or {})}
        self.shell = subprocess.Popen(SHELL, cwd=folder, env=clean_env(env), encoding="utf-8",
                                      stdin=subprocess.PIPE, stdout=subprocess.PIPE, start_new_session=True)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        os.killpg(self.shell.pid, signal.SIGKILL)  # the shell and everything that it has started
        self.shell.communicate()

    def write(self, name, text):
        (self.folder / name).parent.mkdir(exist_ok=True)
        (self.folder / name).write_text(text, "utf-8")

    def type(self, command):
        """Returns the exit code, the id of the last process in the background, and the file with the output."""
        self.typed += 1
        log = self.folder / f".home/{self.typed}.log"
        print(f"eval {shlex.quote(command)} >{shlex.quote(str(log))} 2>&1 </dev/null; echo $? ${{!:-0}}",
              file=self.shell.stdin, flush=True)
        assert select.select([self.shell.stdout], [], [], 120)[0], f"{self.where}: does not end: {command}"
        code, pid = map(int, self.shell.stdout.readline().split())
        return code, pid, log

    def run(self, command, output=""):
        def works():
            nonlocal said
            code, _, log = self.type(command)
            said = JOB_NOTICE.sub("", log.read_text("utf-8")).strip()
            wanted = pattern(output) or (".+" if "cursor=earliest" in command else ".*")
            return (code != 0) == ("# fails" in command) and re.fullmatch(wanted, said, re.S)

        said = "nothing, or it does not end"
        with contextlib.suppress(AssertionError):
            return wait_for(works, 20 if READS.match(command) else 0)
        raise AssertionError(f"{self.where}: {command}\nfailed, or printed\n{said}\nwhere the page has\n{output}")

    def expect(self, command, log, wanted, meanwhile=lambda: None):
        with contextlib.suppress(AssertionError):
            return wait_for(lambda: re.search(wanted, log.read_text("utf-8"), re.S) or meanwhile(), 60)
        raise AssertionError(f"{self.where}: {command}\nprinted\n{log.read_text('utf-8')}\nbut not\n{wanted}")

    def start(self, command, output=""):
        command = re.sub(r"\s*&?(\s\s+#.*)?$", "", command)
        _, pid, log = self.type(command + " &")
        self.expect(command, log, pattern(output.split("\n")[0]))
        self.awaited.append((command, log, pattern(output)))
        return pid, log

    def start_broker(self, command, output=""):
        named = re.search(r"--port (\d+)", command)
        config = re.search(r"--config (\S+)", command)
        if config and not named:
            named = re.search(r"^port = (\d+)", self.type(f"cat {config[1]}")[2].read_text("utf-8"), re.M)
        port = int(named[1]) if named else 3000
        if port in self.brokers:
            self.type(f"wait {self.brokers[port]}")  # The page has to have ended that broker.
        self.brokers[port], log = self.start(command, output)
        wait_for(lambda: is_ready(port), 20, f"{self.where}: {command}, whose output is in {log}")

    def publish_samples(self):
        for topic in TOPICS:
            self.run(f"hearsay publish --topic {topic} 'Stock update'")

    def enter(self, command, output):
        if BROKER.match(command):
            self.start_broker(command, output)
        elif command.endswith("&"):
            self.start(command, output)
        elif WAITS.search(command):
            _, log = self.start(command)
            self.expect(command, log, pattern(output or "Stock update"), self.publish_samples)
        else:
            self.run(command, output)

    def run_in_tree(self, command):
        env = clean_env({"PATH": "/usr/bin:" + os.environ["PATH"], "HEARSAY_SETUP": "skip"})
        done = subprocess.run(["bash", "-c", command], cwd=ROOT, env=env, stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=120)
        assert done.returncode == 0, f"{self.where}: {command}\n{done.stdout}{done.stderr}"

    def follow(self, name):
        """Does everything that the page says."""
        commands = [argument[0] for _, kind, argument in steps(name) if kind == "run"]
        first = next((c for c in commands if BROKER.match(c) or CLIENT.search(c)), None)
        if first and not BROKER.match(first):
            self.write("globalState.csv", "localhost,3000\nlocalhost,3001\nlocalhost,3002\n")
            for port in 3000, 3001, 3002:
                self.start_broker(f"hearsay broker --port {port}")
        for line, kind, argument in steps(name):
            self.where = f"{name}:{line}"
            if kind == "file":
                self.write(*argument)
            elif kind == "tree":
                self.run_in_tree(argument)
            elif kind == "run":
                self.enter(*argument)
            else:
                pid = self.brokers.pop(argument)
                self.run(f"kill {pid} && wait {pid}" if kind == "stop" else f"kill -9 {pid} && ! wait {pid}")
        for awaited in self.awaited:
            self.expect(*awaited)
