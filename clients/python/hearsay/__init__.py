"""A client for the Hearsay message broker. Client blocks, and AsyncClient has the same methods for asyncio.

    with hearsay.Client(["http://one:3000", "http://two:3000"]) as client:
        client.publish("orders/new", {"item": "tea"})
        for message in client.follow("orders/#", cursor="earliest"):
            print(message.json())

The logger "hearsay" gets the errors that a client recovers from, such as a lost broker or a failed job.
"""

from . import testing
from ._blocking import Client
from ._client import AsyncClient
from ._errors import FinalFailure, HearsayError, RetryLater
from ._wire import Draft, Gap, Group, GroupWarning, Job, JobChange, JobInfo, JobState, Message, Receipt, Update

__all__ = [
    "AsyncClient",
    "Client",
    "Draft",
    "FinalFailure",
    "Gap",
    "Group",
    "GroupWarning",
    "HearsayError",
    "Job",
    "JobChange",
    "JobInfo",
    "JobState",
    "Message",
    "Receipt",
    "RetryLater",
    "Update",
    "testing",
]
