"""Runs Celery on Hearsay. Only this subpackage needs Celery. docs/guides/CELERY.md is its manual.

    broker_transport = "hearsay.celery:Transport"
    broker_url = "hearsay://one:3000;hearsay://two:3000"
    result_backend = "hearsay.celery:Backend"

A queue is a work group, a broadcast is a topic, and a result is a retained message that expires. _names.py has the topics.
"""

from ._backend import Backend
from ._settings import IgnoredSetting
from ._transport import Transport

__all__ = ["Backend", "IgnoredSetting", "Transport"]
