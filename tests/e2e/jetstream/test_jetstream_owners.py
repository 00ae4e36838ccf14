"""With engine = jetstream, too, another user cannot disconnect an MQTT client by using its id."""
import pytest

from support.jetstream import broker_of, needs_nats, serve
from support.owned_sessions import NEW, REFUSED, Device, secret, visit
from support.users import digest


@pytest.mark.long
@needs_nats
def test_only_its_own_user_takes_over_a_client(cluster, tmp_path):
    # Broken if another user, at the same broker or another, could end a client's connection; or its own user could not.
    users = "".join(f'[user "{name}"]\nhash = {digest(secret(name))}\nsubscribe = #\n' for name in ("lamp", "other"))
    (tmp_path / "hearsay.conf").write_text('[user "anonymous"]\n' + users)
    options = [*serve(cluster).options(), "--config", "hearsay.conf"]
    here, there = broker_of(cluster, *options), broker_of(cluster, *options)
    with Device(here, "lamp-1", "lamp", clean=True) as kept, Device(here, "lamp-2", "lamp", clean=True) as moved:
        assert visit(here, "lamp-1", "other", clean=True) == REFUSED
        visit(there, "lamp-1", "other", clean=True)
        assert visit(there, "lamp-2", "lamp", clean=True) == NEW
        assert moved.read() is None  # so this broker has heard of both CONNECTs at the other one
        assert kept.is_served()
