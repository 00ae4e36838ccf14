"""Runs `hearsay user` and other commands that log in."""

import json
import subprocess

from support.cluster import BIN, clean_env


def run(*args, stdin="", env=None, cwd=None):
    return subprocess.run(
        [BIN, *map(str, args)], input=stdin, capture_output=True, text=True, timeout=60, env=clean_env(env), cwd=cwd
    )


def works(*args, **more):
    done = run(*args, **more)
    assert done.returncode == 0, done.stderr
    return done


def refused(*args, says, code=5, **more):
    done = run(*args, **more)
    assert done.returncode == code and says in done.stderr, (done.returncode, done.stderr)
    assert done.stderr.count("\n") == 1, done.stderr
    return done


def admin(broker):
    """As whoever can read the broker's folder."""
    return "--host", broker.host, "--data", broker.data


def users(broker):
    listed = json.loads(works("user", "list", "--json", *admin(broker)).stdout)
    return {u.pop("name"): u for u in listed["users"]}
