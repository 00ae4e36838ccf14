"""The parts of tools/reference that write the pages about HTTP, the metrics and the clients."""

import pathlib

ROOT = pathlib.Path(__file__).resolve().parents[2]
