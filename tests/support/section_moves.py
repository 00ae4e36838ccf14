"""How `hearsay rename --move` and the web UI both have to rewrite sections."""

import re

# The names, the kind, and the section, in which {OLD|NEW} changes; then a part of the problem, if there is one.
MOVES = [
    ("s/a s/b", "alarm", "topic = s/+; when = value('t') < 1", None),
    ("s/a s/b", "alarm", "topic = s/ab; when = text('s/a') = 's/a'", None),
    ("s/a#u s/b#v", "alarm", "topic = s/a; when = value('t') < 1; title = s/a › T", None),
    ("s/a x", "alarm", "topic = s/+{|; topic = x}; silent = 1h", None),
    ("s/a s/b", "alarm", "topic = {s/a|s/b}; topic = s/b; silent = 1h; message = It's a value (or text)", None),
    ("s/a it's", "alarm", "topic = o; when = VALUE_{OF( 's/a' ,|of('it''s', }'t') > value('t')", None),
    ("s/a# b#t", "alarm", "when = value({|'t'}) > value_of({'s/a'|'b', 't'}); topic = {s/a|b}", None),
    ("s/a s/b", "alarm", "topic = s/+; when = topic IN ('x', '{s/a|s/b}') AND value('s/a')", None),
    ("s/a#t s/a#u", "alarm", "topic = s/a; silent = 1h; field = {t|u}", None),
    ("a#t b#", "alarm", "topic = {a|b}; silent = 1h{; field = t|}", None),
    ("t/a/S b", "alarm", "topic = {t/a/S|b}; when = value(); no-data = 1h; device = {t/a/L|b}", None),
    ("a b", "alarm", "topic = o; when = value(); no-data = 1h; device = {a|b}", None),
    ("a b", "republish", "topic = {a|b} -> out; body = json_object('a', value())", None),
    ("s/a x", "hook", "topic = $alarms/+/{s/a|x}; url = http://127.0.0.1:9", None),
    ("s/a s/b", "republish", "topic = in -> s/a", "publishes to"),
    ("s/a s/b", "alarm", "topic = s/+; when = level(2) = 'a'", "by hand"),
    ("old b", "alarm", "topic = +; when = topic LIKE 'ol%'", "by hand"),
    ("a b", "alarm", "topic = a/availability; when = body = 'offline'", "by hand"),
    ("a b", "alarm", "topic = o; when = value_of('a/battery')", "by hand"),
    ("a b", "alarm", "topic = o; when = value(); no-data = 1h; device = a/#", "by hand"),
    ("s/a x", "hook", "topic = $alarms/+/s/#; url = http://127.0.0.1:9", "by hand"),
    ("a ab", "hook", "topic = $alarms/#; url = http://127.0.0.1:9; when = text('topic') = 'a'", "by hand"),
    ("a b", "hook", "topic = $alarms/#; url = http://127.0.0.1:9; when = topic = '$alarms/x/a'", "by hand"),
    ("s/a s/b", "hook", "topic = $alarms/+/s/#; url = http://127.0.0.1:9; when = topic LIKE '%/s/%'", None),
    ("s/a x", "alarm", "topic = s/+; when = value(); no-data = 1h; device = s/+{|; topic = x; device = x}", None),
    ("a b", "alarm", "topic = {a|b}; topic = o; when = value(); no-data = 1h; device = {a|b}", None),
    ("s/a#t s/b#u", "alarm", "topic = s/+; when = value('t')", "other topics"),
    ("a#t b#t", "alarm", "topic = a; when = value('t') > value('h')", "different topics"),
]


def parse_sides(lines):
    """Returns the old and the new options, as GET /sections shows them."""
    sides = [{}, {}]
    for options, side in zip(sides, (r"\1", r"\2")):
        for line in re.sub(r"\{([^|]*)\|([^}]*)\}", side, lines).split("; "):
            name, value = line.split(" = ", 1)
            options[name] = [*options.get(name, []), value] if name in ("topic", "device") else value
    return sides
