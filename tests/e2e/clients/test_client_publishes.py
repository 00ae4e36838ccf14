"""The publishes of one client share its requests, but keep their order and their own results."""

import pytest

from support.remote_clients import FORMS, assert_refused, finish, stored

CONCURRENT = [form for form in FORMS if form != "blocking"]  # the calls of threads have no order


@pytest.mark.ci
def test_messages_are_stored_in_the_order_of_the_calls(cluster, connect):
    # Broken if a publish overtakes an earlier one, so that an old value stays retained.
    [broker] = cluster.make(1)
    clients = connect(broker, forms=CONCURRENT)
    bodies = [str(number).ljust(100_000 if number % 5 == 0 else 0) for number in range(20)]
    broker.pause()
    calls = [c.publish(c.form, body, retain=True) for body in bodies for c in clients]
    connect(broker)  # a driver begins its commands in order, so all publishes have begun by now
    broker.resume()
    finish(calls)
    for c in clients:
        assert stored(broker, c.form) == bodies
        assert c.retained(c.form).value()["body"] == b"19"


@pytest.mark.ci
def test_one_callers_failure_fails_no_other(cluster, connect):
    # Broken if a refusal, a timeout or a cancellation reaches a caller whose message shares the request.
    [broker] = cluster.make(1, args=["--max-message", "4096"])
    clients, good = connect(broker), []

    def publish_good():
        good.extend((c, f"{len(good)}", c.publish(c.form, f"{len(good)}")) for c in clients)

    impatient = [c.request("nobody", "", timeout=0.1) for c in clients]  # opens the subscription for replies
    assert_refused(impatient, "no_reply")
    broker.pause()
    publish_good()
    cancelled = [c.publish("other", "x", cancel_after=0.2) for c in clients if c.form in CONCURRENT]
    refused = [c.publish(*draft) for c in clients for draft in [("bad/#", "x"), ("large", "x" * 5000)]]
    publish_good()
    assert_refused((c.request("nobody", "", timeout=0.2) for c in clients), "no_reply")
    assert all(call.error().name == "TimeoutError" for call in cancelled)
    publish_good()
    broker.resume()
    assert all(call.error().name == "HearsayError" and call.error().code != "unavailable" for call in refused)
    receipts = [(c.form, body, call.value()["id"]) for c, body, call in good]
    messages = [(form, message["body"], message["id"]) for form in FORMS for message in broker.read_all(form)]
    assert sorted(messages) == sorted(receipts)


@pytest.mark.ci
def test_a_publish_that_waits_for_copies_delays_no_other(cluster, connect):
    # Broken if publishes with different acks share a queue, whose receipts come in order.
    first, second = cluster.make(2)
    cluster.wait_linked()
    clients = connect(first)
    second.pause()
    waiting = [c.publish("safe", "x", acks=2) for c in clients]
    finish(c.publish("quick", "x") for c in clients)
    assert not any(call.done() for call in waiting)
    second.resume()
    assert all(receipt["copies"] == 2 for receipt in finish(waiting))
