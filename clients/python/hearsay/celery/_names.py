"""The topics and work groups of one Celery application.

    $celery/queues/QUEUE/TASK              the tasks of the group celery.QUEUE
    $celery/bindings/EXCHANGE/QUEUE/KEY    retained: the routes from exchanges to queues
    $celery/broadcasts/EXCHANGE[/WORD]     remote control, its replies, events and fanout exchanges
    $celery/results/ID/KIND                retained: the states of a task, or a saved group
    $celery/chords/ID/parts                the jobs of the group celery_chords; _chords.py has the other topics

The namespace "shop" has the topics $celery-shop/..., and the groups celery-shop.QUEUE and celery-shop_chords.
"#" does not match these topics, and the statistics leave them out.
"""

import hashlib
import re

LEVEL_BYTES_MAX = 140  # three levels fit into a topic
GROUP_BYTES_MAX = 59  # the broker appends ".dead" for the group of the dead letters
UNSAFE = re.compile(r"[/+#%\0-\x1f\x7f-\x9f\ud800-\udfff\ufdd0-\ufdef\ufffe\uffff\U00010000-\U0010ffff]")


def encode_name(name: str) -> bytes:
    return name.encode(errors="surrogatepass")


def hash_name(name: str) -> str:
    return hashlib.sha256(encode_name(name)).hexdigest()[:20]


def level_of(name: object) -> str:
    """Returns one level of a topic. Different names get different levels, and usual names stay as they are."""
    text = str(name)
    level = UNSAFE.sub(lambda match: "%" + encode_name(match[0]).hex("%").upper(), text) or "%"
    if len(level.encode()) <= LEVEL_BYTES_MAX:
        return level
    return f"{level.encode()[:100].decode(errors='ignore')}%~{hash_name(text)}"


class Names:
    def __init__(self, namespace: str) -> None:
        self._prefix = f"celery-{namespace}" if namespace else "celery"
        self.chord_group = f"{self._prefix}_chords"

    def topic(self, branch: str, *names: object) -> str:
        return f"${self._prefix}/{branch}/" + "/".join(map(level_of, names))

    def filter(self, branch: str, *names: object, rest: str = "#") -> str:
        return "/".join([f"${self._prefix}", branch, *map(level_of, names), rest])

    def group(self, queue: str) -> str:
        name = f"{self._prefix}.{queue}"
        plain = re.sub(r"[^A-Za-z0-9._-]", "_", name)
        if plain == name and len(name) <= GROUP_BYTES_MAX and not name.endswith(".dead"):
            return name
        return f"{plain[:GROUP_BYTES_MAX - 21]}-{hash_name(queue)}"
