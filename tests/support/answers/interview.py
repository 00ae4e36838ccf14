"""Asks the brokers of a site, and keeps the questions with their answers."""

from support.answers.comparison import Exchange
from support.answers.filling import query
from support.answers.moment import Moment
from support.answers.site import PATIENCE_S
from support.cluster import wait_for


class Interview:
    """Each method takes the arguments of the site's client of that name, and these:

    at       the broker to ask; by default both, one after the other
    until    for a figure that lags: repeats the question until this function accepts the answer
    varying  see Moment.mask()
    """

    def __init__(self, site, stored):
        self.site, self.stored = site, stored
        self.notes, self.mishaps = [], []

    def ask(self, question, client, at=None, until=None, varying="", user="ada"):
        """Returns the last answer. `client` takes a broker, and returns its answer."""
        for broker in [at] if at else self.site.brokers:
            if until:
                self.wait(lambda: until(client(broker)), question)
            answer = client(broker)
            place = f"as {user or 'nobody'} at broker {'ab'[self.site.brokers.index(broker)]}"
            self.notes.append((Exchange(question, answer, place), varying))
        return answer

    def wait(self, condition, what):
        """Goes on after a timeout, because the next answers show what has happened instead."""
        try:
            wait_for(condition, PATIENCE_S, what)
        except AssertionError as error:
            self.mishaps.append(f"{self.site.program}: {error}")

    def http(self, request, body=None, headers=None, user="ada", **options):
        question = " ".join(str(part) for part in (request, headers, body) if part)
        return self.ask(question, lambda at: self.site.http(at, request, body, headers, user), user=user, **options)

    def influxql(self, statement, database, parameters="", user="ada"):
        request, question = f"GET {query(statement, database)}{parameters}", f"{statement} in {database}{parameters}"
        return self.ask(question, lambda at: self.site.http(at, request, user=user), user=user)

    def run(self, line, stdin="", user="ada", **options):
        question = f"{line} <<< {stdin!r}" if stdin else line
        return self.ask(question, lambda at: self.site.run(at, line, stdin, user), user=user, **options)

    def sql(self, query, file="broker.db", **options):
        return self.ask(query, lambda at: self.site.sql(at, query, file), **options)

    def json(self, *requests, last_message=None, user="ada", **options):
        question = f"JSON socket: {requests}"
        return self.ask(question, lambda at: self.site.json(at, requests, last_message, user), user=user, **options)

    def mqtt(self, client_id, *filters, version=5, user="ada", **options):
        question = f"MQTT client {client_id} subscribes to {filters}"
        return self.ask(
            question, lambda at: self.site.mqtt(at, client_id, filters, version, user), user=user, **options
        )

    def exchanges(self):
        moment = Moment(self.site.streams() - self.stored.streams, self.stored.lamport)
        return [Exchange(e.question, moment.mask(e.answer, varying), e.place) for e, varying in self.notes]
