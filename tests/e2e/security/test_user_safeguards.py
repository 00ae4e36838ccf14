"""Changes of users that grant more than they seem to: the command and the page warn, or ask first."""

import base64
import hashlib
import json

import pytest

from support import nats
from support.browser_page import Page
from support.cluster import hearsay, wait_for
from support.terminal import Terminal
from support.user_commands import admin, users, works

CLIENT_ID_WARNING = "any client id, and read their history"


def is_open(broker):
    return broker.http("GET", "/users").status == 200


def write_mosquitto_files(folder):
    salt = b"twelve bytes"
    salt_text, digest = (base64.b64encode(p).decode() for p in (salt, hashlib.pbkdf2_hmac("sha512", b"word", salt, 101)))
    (folder / "passwords").write_text("".join(f"{name}:$7$101${salt_text}${digest}\n" for name in ("door", "lamp")))
    (folder / "acls").write_text("topic read public/#\npattern readwrite devices/%c/#\n")
    return folder / "passwords", folder / "acls"


def test_import_admits_strangers_only_when_asked(broker, tmp_path):
    # Broken if callers without a login, whom Mosquitto refused, can read topics after the move.
    def rights():
        return [users(broker)["anonymous"][name] for name in ("publish", "subscribe")]

    passwords, acls = write_mosquitto_files(tmp_path)
    for files in ([passwords], [passwords, acls]):
        said = works("user", "import", *files, *admin(broker), env={"HEARSAY_ALLOW_ANONYMOUS": "true"}).stderr
        assert "'anonymous' was added without rights" in said and "--allow-anonymous" in said
        assert rights() == [[], []]
        assert broker.http("GET", "/topics/public/x?wait=0").status == 401
        works("user", "remove", "anonymous", *admin(broker))
    assert said.count(CLIENT_ID_WARNING) == 1

    said = works("user", "import", passwords, "--allow-anonymous", *admin(broker)).stderr
    assert "may publish and read everything" in said and rights() == [["#", "$*/#"], ["#", "$*/#", "$SYS/#"]]
    works("user", "import", passwords, acls, "--allow-anonymous", *admin(broker))
    granted = [["devices/%c/#"], ["public/#", "devices/%c/#"]]
    assert rights() == granted
    assert "keep their rights" in works("user", "import", passwords, acls, *admin(broker)).stderr
    assert rights() == granted

    acls.write_text("pattern read news/%c\npattern read homes/%u\n")
    works("user", "import", passwords, acls, "--allow-anonymous", *admin(broker))
    assert rights() == [[], ["news/%c"]]


def test_a_client_id_rule_is_warned_of(broker):
    # Broken if an operator believes that %c keeps the devices of one user apart.
    assert CLIENT_ID_WARNING in works("user", "add", "lamp", "--subscribe", "lamps/%c", *admin(broker)).stderr
    assert CLIENT_ID_WARNING in works("user", "set", "lamp", "--publish", "lamps/%c", *admin(broker)).stderr
    assert CLIENT_ID_WARNING not in works("user", "set", "lamp", "--subscribe", "lamps/%u", *admin(broker)).stderr


@pytest.mark.long
@pytest.mark.skipif(not nats.IS_INSTALLED, reason=nats.MISSING)
def test_a_client_id_rule_in_the_file_is_warned_of(tmp_path):
    # Broken if only the command warns of %c. The engine jetstream also has users in its file.
    for rule, warns in (("%c", True), ("%u", False)):
        (tmp_path / "conf").write_text(f'engine = jetstream\nnats = nats://127.0.0.1:1\n[user "lamp"]\nsubscribe = lamps/{rule}\n')
        done = hearsay("broker", "--check-config", "--config", "conf", cwd=tmp_path)
        assert done.returncode == 0 and (CLIENT_ID_WARNING in done.stderr) == warns, done.stderr


def test_the_command_asks_before_it_opens_the_cluster(broker):
    # Broken if a person opens the cluster by mistake, or if a script waits for an answer.
    remove = "user", "remove", "anonymous", *admin(broker)
    works("user", "add", "anonymous", *admin(broker))
    for answer, code in (("\n", 1), ("no\n", 1), ("\x04", 1), ("y\n", 0)):
        terminal = Terminal(*remove, env={"HEARSAY_YES": "1"})
        assert "may do everything" in terminal.wait("open the cluster? [y/N] ")
        terminal.type(answer)
        assert terminal.end() == code
        assert is_open(broker) == (code == 0)

    works("user", "add", "anonymous", *admin(broker))
    assert Terminal(*remove, "--yes").end() == 0 and is_open(broker)
    works("user", "add", "anonymous", *admin(broker))
    assert "warning: 'anonymous' was removed" in works(*remove).stderr and is_open(broker)


@pytest.mark.long
def test_the_page_asks_before_it_opens_the_cluster(broker):
    # Broken if two clicks open the cluster, or if the page shows a %c rule as if it kept devices apart.
    def remove_anonymous(reply):
        return page(f"""const asked = new Promise(done => page.once('dialog', d => d.{reply}().then(() => done(d.message()))));
                        await page.click('[aria-label="Remove anonymous"]'); return asked""")

    secret = works("user", "add", "ada", "--role", "admin", *admin(broker)).stdout.strip()
    works("user", "add", "anonymous", "--publish", "lamps/%c", *admin(broker))
    with Page(broker.url("/")) as page:
        page.wait("#login", "Sign in")
        page(f"await page.fill('#login-user', 'ada'); await page.fill('#login-secret', {json.dumps(secret)});"
             "await page.keyboard.press('Enter')")
        page.wait("#sign", "Sign out")
        page.open_tab("Users")
        page.wait("#users-warning", CLIENT_ID_WARNING)
        for _ in range(2):
            assert "may do everything" in remove_anonymous("dismiss")
        assert not is_open(broker)
        remove_anonymous("accept")
        wait_for(lambda: is_open(broker), what="the removal")
