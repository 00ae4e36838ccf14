"""METRICS.md, from the tables of metrics in the source."""

import re

from . import ROOT
from .markdown import escape, table

# The help is a row's last argument. SECONDS and HISTOGRAM name no type.
ROW = re.compile(r'^ *([A-Z]+)\((\w+),\s*(?:(gauge|counter),)?[^"]*"(.*)"\)', re.M)
IMPLIED_TYPES = {"SECONDS": "gauge", "HISTOGRAM": "histogram"}
Metrics = dict[str, tuple[str, str]]  # the type and the help, by name


def read_metrics(path: str, *macros: str) -> Metrics:
    """Returns the rows of a file in src that use one of these macros."""
    rows = ROW.findall((ROOT / "src" / path).read_text("utf-8"))
    return {name: (kind or IMPLIED_TYPES[macro], text) for macro, name, kind, text in rows if macro in macros}


def section(title: str, introduction: str, metrics: Metrics) -> str:
    rows = [(f"`hearsay_{name}`", kind, escape(text)) for name, (kind, text) in metrics.items()]
    return f"\n## {title}\n\n{introduction}\n" + table(["metric", "type", "meaning"], rows)


def write_metrics() -> str:
    common = read_metrics("server/metrics.def", "METRIC", "SECONDS", "HISTOGRAM")
    common |= read_metrics("history/metrics.def", "ALWAYS")
    embedded = read_metrics("server/metrics.def", "EMBEDDED")
    connectors = read_metrics("server/connector_metrics.def", "METRIC")
    # These metrics have labels of their own, so they are in no table.
    others = read_metrics("server/server_metrics.c", "HEAD")
    for metrics, name in (
        (embedded, "member_ill"),
        (connectors, "connector_last_error_timestamp_seconds"),
        (connectors, "alarms_on"),
    ):
        metrics[name] = others.pop(name)
    if others:
        raise SystemExit(f"the metrics {', '.join(others)} have no section: add them to {__file__}")
    sections = [
        section("Every broker", "These metrics exist with both [engines](../operation/ENGINES.md).", common),
        section(
            "The embedded engine",
            "This is the default engine. `hearsay_member_ill` has the label `member`, with the member's address.",
            embedded,
        ),
        section(
            "The JetStream engine",
            "With `engine = jetstream`, these metrics replace those of the embedded engine.",
            read_metrics("jetstream/metrics.def", "METRIC"),
        ),
        section(
            "Work groups",
            "Each [work group](WORK.md) has these metrics, with the label `group`. They describe the whole cluster, "
            "so all brokers have the same values. The two counters of finished jobs and failed attempts are the "
            "exception: add them up over all brokers.",
            read_metrics("server/dispatch/group_metrics.def", "METRIC"),
        ),
        section(
            "Bridges, hooks and alarms",
            "Each [bridge](BRIDGES.md), [hook](HOOKS.md), [alarm and republish section](ALARMS.md) has these metrics, "
            "with the labels `kind` and `name`. The time of the last error appears after the first error, and also has "
            "the label `error`. Only alarms have `hearsay_alarms_on`, whose one label is `name`.",
            connectors,
        ),
        section(
            "Statistics",
            "A broker has these metrics if it keeps [statistics](STATISTICS.md).",
            read_metrics("history/metrics.def", "METRIC"),
        ),
    ]
    return "".join(sections)
