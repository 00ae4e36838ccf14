import gc
import os
import resource
import signal
import sys

import pytest

# Some tests run their own file as a program in a namespace, so child processes have to find `support`, too.
TESTS = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path.insert(0, TESTS)
os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [TESTS, os.environ.get("PYTHONPATH")]))

from support import cluster as harness, described, disk, isolation, levels, nats, speed  # noqa: E402

# Whoever starts the tests in the background leaves Ctrl-C ignored, and a program that finds it
# so goes on ignoring it; what is caught here is not ignored in what we start.
signal.signal(signal.SIGINT, signal.default_int_handler)

# Some tests open thousands of sockets, and an ordinary user begins with a limit of 1,024 files.
soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
resource.setrlimit(resource.RLIMIT_NOFILE, (max(soft, min(hard, 4096)), hard))


def pytest_configure(config):
    config.addinivalue_line("markers", "loopback_only: runs in a network namespace of its own; see isolation.py")
    config.addinivalue_line("markers", "order_across_topics: with engine = jetstream, needs a single stream")
    config.addinivalue_line("markers", "both_engines: has to pass with E2E_ENGINE=jetstream, too")
    config.addinivalue_line("markers", "not_emulated(reason): cannot pass under qemu-user")
    for level, command in levels.COMMANDS.items():
        config.addinivalue_line("markers", f"{level}: runs in `{command}`")


@pytest.hookimpl(hookwrapper=True)
def pytest_collection():
    """The collected tests live until the end, so the garbage collector need not walk through them again and again."""
    gc.disable()
    yield
    gc.freeze()
    gc.enable()


def pytest_report_header(config):
    return f"hearsay: {harness.BIN}"


def select(config, items, is_wanted):
    left = {i for i in items if not is_wanted(i)}
    config.hook.pytest_deselected(items=list(left))
    items[:] = [i for i in items if i not in left]


def shares_a_fixture(item):
    return any(definitions[-1].scope == "module" for definitions in item._fixtureinfo.name2fixturedefs.values())


@pytest.hookimpl(tryfirst=True)  # `-m` and `--dist loadgroup` read the markers in the same hook
def pytest_collection_modifyitems(config, items):
    """With E2E_ENGINE=jetstream, only the tests that are marked `both_engines` run, unless E2E_UNMARKED is set."""
    if harness.JETSTREAM and not os.environ.get("E2E_UNMARKED"):
        select(config, items, lambda item: item.get_closest_marker("both_engines"))
    if speed.IS_BENCHMARK:
        select(config, items, lambda item: "speed_goal" in item.fixturenames)
    if harness.EMULATED:
        select(config, items, lambda item: not item.get_closest_marker("not_emulated"))
    if os.geteuid() != 0:
        items[:] = [isolation.in_user_namespace(i) if i.get_closest_marker("loopback_only") else i for i in items]
    for item in items:
        if harness.JETSTREAM and not nats.IS_INSTALLED:
            item.add_marker(pytest.mark.skip(reason=nats.MISSING))
        item.add_marker(levels.level_of(item))
        # Any worker takes the next test, except that the fixtures of a module are made by only one worker.
        if shares_a_fixture(item):
            item.add_marker(pytest.mark.xdist_group(item.path.stem))
    # These groups take longest, so they begin first.
    items.sort(key=lambda item: not item.get_closest_marker("xdist_group"))


def pytest_runtest_setup(item):
    levels.current = "long" if harness.JETSTREAM else levels.level_of(item)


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


@pytest.fixture
def small(cluster, tmp_path):
    """Makes brokers whose data lies on a tmpfs of so many bytes."""
    disks = []

    def make(port, size, *args):
        d = disk.SmallDisk(str(tmp_path / f"disk-{port}"), size)
        disks.append(d)
        b = cluster.add(port, args=["--data", os.path.join(d.path, "data"), *args])
        b.data = os.path.join(d.path, "data")
        b.db = os.path.join(b.data, "broker.db")
        b.disk = d
        return b

    yield make
    for b in cluster.brokers:
        if b.process is not None and hasattr(b, "disk"):
            assert b.stop() == 0
    for d in disks:
        d.close()


@pytest.fixture
def speed_goal():
    """Takes a figure and its upper limit. Only `make bench-goals` fails if the figure is above the limit."""

    def judge(what, figure, limit):
        print(f"\n{what}: {figure:.3g}, goal {limit}", end=" ")
        assert figure <= limit or not speed.IS_BENCHMARK, what

    return judge


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    """A failed test shows what its brokers said."""
    outcome = yield
    report = outcome.get_result()
    c = item.funcargs.get("cluster") if hasattr(item, "funcargs") else None
    if report.when == "call" and report.failed and c:
        for b in c.brokers:
            report.sections.append((f"broker {b.port}", b.stderr()[-6000:]))
