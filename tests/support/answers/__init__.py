"""Compares the answers of two programs that serve the same stored state; see docs/internals/TESTING.md.

site.py         two brokers, their clocks, and a client for each protocol
filling.py      what the release stores
reading.py      the questions that change nothing
changing.py     the questions that change something
interview.py    asks a question, and keeps the answer
moment.py       masks what differs from run to run
comparison.py   finds the differences
corrections.py  the differences that are intended
"""
