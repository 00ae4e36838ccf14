import os
import signal
import sys

import pytest

sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))

import cluster as harness  # noqa: E402
import described  # noqa: E402
import isolation  # noqa: E402
import nats  # noqa: E402

# Whoever starts the tests in the background leaves Ctrl-C ignored, and a program that finds it
# so goes on ignoring it; what is caught here is not ignored in what we start.
signal.signal(signal.SIGINT, signal.default_int_handler)


def pytest_configure(config):
    config.addinivalue_line("markers", "loopback_only: runs in a network namespace of its own; see isolation.py")
    config.addinivalue_line("markers", "order_across_topics: with engine = jetstream, needs a single stream")


def pytest_report_header(config):
    return f"hearsay: {harness.BIN}"


def read_list(name):
    with open(os.path.join(os.path.dirname(os.path.abspath(__file__)), name)) as f:
        return {line.split("#")[0].strip() for line in f}


def select(config, items, is_wanted):
    """Keeps the items whose name, in the form `file.py::test`, is wanted."""
    left = {i for i in items if not is_wanted(i.nodeid.split("[")[0].split("/")[-1])}
    config.hook.pytest_deselected(items=list(left))
    items[:] = [i for i in items if i not in left]


def pytest_collection_modifyitems(config, items):
    """`./test` leaves the tests that take long to `./test all`: long.txt names them. E2E_SHORT is 1
    for all others, 0 for them alone. With E2E_ENGINE=jetstream, only the tests of both_engines.txt run,
    unless E2E_UNLISTED is set."""
    if os.geteuid() != 0:
        items[:] = [isolation.in_user_namespace(i) if i.get_closest_marker("loopback_only") else i for i in items]
    if harness.JETSTREAM and not os.environ.get("E2E_UNLISTED"):
        both = read_list("both_engines.txt")
        select(config, items, lambda name: (name in both or name.split("::")[0] in both) and "-" + name not in both)
    if harness.JETSTREAM and not nats.IS_INSTALLED:
        for item in items:
            item.add_marker(pytest.mark.skip(reason=nats.MISSING))
    if harness.EMULATED:
        native = read_list("not_emulated.txt")
        select(config, items, lambda name: name not in native)
    if short := os.environ.get("E2E_SHORT"):
        long = read_list("long.txt")
        select(config, items, lambda name: (name in long) != (short == "1"))


@pytest.fixture(scope="session")
def description(tmp_path_factory):
    """The OpenAPI description, or None if BROKER_BIN is a release without one. It comes from a broker of its own,
    because tests count the requests of theirs."""
    c = harness.Cluster(tmp_path_factory.mktemp("description"))
    try:
        answer = c.make(1)[0].http("GET", "/openapi.json")
    finally:
        c.close()
    return None if answer.status == 404 else described.Description(answer.json())


@pytest.fixture(autouse=True)
def own_network(request):
    """Without root, a marked test only starts another pytest, in which this fixture then takes effect."""
    if not request.node.get_closest_marker("loopback_only") or os.geteuid() != 0:
        yield
        return
    with isolation.new_network(), pytest.MonkeyPatch.context() as patch:
        for name in [name for name in os.environ if name.lower().endswith("_proxy")]:
            patch.delenv(name)
        yield


@pytest.fixture(autouse=True)
def sampled_answers(description):
    """Fails a test whose HTTP answers differ from the description."""
    sample = harness.sample = described.Sample()
    yield sample
    harness.sample = None
    if description and (found := {text for answer in sample.answers() for text in description.differences(*answer)}):
        pytest.fail("answers differ from the description in src/front/http/openapi:\n" + "\n".join(sorted(found)))


@pytest.fixture
def cluster(request, tmp_path, own_network):
    """A folder for brokers; whatever was started in it is ended, and its complaints fail
    the test."""
    with nats.cluster_in(tmp_path) as c:
        if c.servers and request.node.get_closest_marker("order_across_topics"):
            c.engine_env["HEARSAY_STREAMS"] = "1"
        yield c


@pytest.fixture
def three(cluster):
    """Three brokers that know each other, ready and linked."""
    cluster.make(3)
    cluster.wait_linked()
    return cluster


@pytest.fixture
def broker(cluster):
    """One broker alone."""
    return cluster.make(1)[0]


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """A failed test shows what its brokers said."""
    outcome = yield
    report = outcome.get_result()
    c = item.funcargs.get("cluster") if hasattr(item, "funcargs") else None
    if report.when == "call" and report.failed and c:
        for b in c.brokers:
            report.sections.append((f"broker {b.port}", b.stderr()[-6000:]))
