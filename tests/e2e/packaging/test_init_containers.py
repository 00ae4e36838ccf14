"""The recipes of INSTALL.md for the folder of `hearsay init`. Mount namespaces stand in for Docker and Kubernetes."""

import re
import shlex

import pytest
import yaml

from support.documents import source
from support.image import ENTRY, VARIABLES, start
from support.machines import AS_SERVICE, SERVICE_UID, Network, from_guide
from support.mosquitto_setups import LOGIN, PASSWORDS
from support.translation import translate

pytestmark = pytest.mark.loopback_only
INSTALL = "docs/operation/INSTALL.md"
TRANSLATE = "init --from-mosquitto /etc/mosquitto/mosquitto.conf"
ALICE = "-u alice -P alice-pw -q 1 -t door -m open"


def in_container(machine, words, mounts, folder="/", env=None):
    """Returns a script that runs a command as the image's user, in a root that has only the programs and the mounts."""
    root = machine.folder / "root"
    lines = [f"mkdir -p {root}; mount -t tmpfs -o mode=755 none {root}; cd {root}; mkdir -p usr run/bin etc proc dev; mkdir -m 1777 tmp",
             "for name in bin lib lib64 sbin; do ln -s usr/$name $name; done; cp /etc/hosts /etc/nsswitch.conf etc",
             "for name in usr run/bin proc dev; do mount --rbind /$name $name; done",
             *(f"mkdir .{inside}; mount --bind {outside} .{inside}" for inside, outside in mounts.items()),
             f"exec chroot . {AS_SERVICE} env -C {folder} " + shlex.join([*map("=".join, {**VARIABLES, **(env or {})}.items()), *words])]
    return "unshare --mount sh -ec " + shlex.quote("umask 022\n" + "\n".join(lines))


def write_mosquitto(machine, conf):
    machine.write("etc/mosquitto/mosquitto.conf", conf.replace("@", "/etc/mosquitto"))
    machine.write("etc/mosquitto/passwd", PASSWORDS)


def test_docker(tmp_path):
    # Broken if the container lacks the users, or one of the files that Mosquitto's configuration names.
    with Network(tmp_path) as network:
        machine = network.add("host.lan", "192.168.1.11")
        machine.run("hearsay tls init --host host.lan --dir /etc/mosquitto/certs")
        write_mosquitto(machine, LOGIN + "log_dest file /var/log/mosquitto.log\nlistener 8883\ncertfile @/certs/host.lan.crt\n"
                        "keyfile @/certs/host.lan.key\nconnection hub\naddress localhost:1999\nusername a\npassword b\ntopic up out\n")
        init, enter, chown, docker, _ = from_guide(INSTALL, "Containers")[0].split("\n")
        assert f"  {enter}\n  {chown}\n  {docker}\n" in machine.run(f"{init}; rm -r broker")
        said = machine.run(init.replace("init", TRANSLATE) + f"\n{enter}\n" + chown.replace("3000", str(SERVICE_UID)))
        options, arguments = re.search("docker run (.*) hearsay (--.*)", said).groups()
        assert re.findall(r"-p (\S+)", options) == ["127.0.0.1:3000:3000", "1883:1883", "8883:8883"]
        mounts = {inside: f"{machine.folder}/home/broker{outside}" for outside, inside in re.findall(r'-v "\$PWD(\S*):(\S+)"', options)}
        machine.start(in_container(machine, ENTRY + arguments.split(), mounts, re.search(r"-w (\S+)", options)[1]) + " 2>/run/broker.log")
        machine.wait_until_ready()
        machine.run(f"mosquitto_pub -h host.lan {ALICE}; mosquitto_pub -h host.lan --cafile /etc/mosquitto/certs/ca.crt {ALICE}")
        machine.run("mosquitto_pub -h host.lan -t door -m open", fails=True)
        machine.run("curl -f -u alice:alice-pw --cacert /etc/mosquitto/certs/ca.crt https://host.lan:8883/latest/door")
        assert "are not used" not in machine.read("run/broker.log")

        said = machine.run("hearsay invite localhost:3100 --dir broker | hearsay join --container --dir second")
        enter, chown, docker = said.splitlines()[-3:]
        machine.run(f"{enter}\n" + chown.replace("3000", str(SERVICE_UID)))
        assert docker.endswith(f"-e HEARSAY_PORT=3100 --network host hearsay {arguments}")
        mounts = {inside: outside.replace("/home/broker", "/home/second") for inside, outside in mounts.items()}
        machine.start(in_container(machine, ENTRY + arguments.split(), mounts, "/conf") + " 2>/run/second.log")
        machine.run("until curl -sf localhost:3100/readyz; do sleep 0.1; done\n"
                    f"mosquitto_pub -h host.lan -p 8983 --cafile /etc/mosquitto/certs/ca.crt {ALICE}")


def test_a_listener_at_one_address_needs_the_network_of_the_host(tmp_path):
    # Broken if the printed command starts a container that cannot have the listener's address.
    assert " --network host hearsay " in translate(tmp_path, "listener 1883 127.0.0.1\nallow_anonymous true\n", {}, "--container").stdout


def test_a_forgotten_mount_is_named(cluster, tmp_path):
    # Broken if a container starts without the users of its configuration, and does not say why.
    assert translate(tmp_path, LOGIN, {}).returncode == 0
    cluster.folder = tmp_path / "new"
    assert "In a container, mount that folder at /data" in start(cluster, "--config", "hearsay.conf").stderr()


def expand(words, env):
    return [re.sub(r"\$\((\w+)\)", lambda m: env[m[1]], word) for word in words]


def variables_of(container, pod_name):
    fields = {"metadata.name": pod_name, "metadata.namespace": "home"}
    return {item["name"]: fields[item["valueFrom"]["fieldRef"]["fieldPath"]] for item in container["env"]}


def test_kubernetes(tmp_path):
    # Broken if a pod lacks the users or the certificate, or if the secret has the key of the authority.
    *_, brokers = yaml.safe_load_all(source("packaging/kubernetes-init.yaml"))
    pod = brokers["spec"]["template"]["spec"]
    with Network(tmp_path) as network:
        nodes = [network.add(f"hearsay-{i}.hearsay", f"10.0.0.1{i}") for i in range(brokers["spec"]["replicas"])]
        laptop, home = nodes[0], nodes[0].folder / "home"
        laptop.write("run/bin/kubectl", '#!/bin/sh\n[ $1 = apply ] || { mkdir secret; cat > secret/broker.tgz; }\n', 0o755)
        write_mosquitto(laptop, LOGIN)
        [recipe] = from_guide(INSTALL, "Kubernetes")
        laptop.run(recipe.replace("init --container", f"{TRANSLATE} --container") + "chmod -R a+rX secret")
        assert not re.search("ca.key|secret", laptop.run("tar -tzf secret/broker.tgz"))
        for i, node in enumerate(nodes):
            node.run("mkdir -m 2777 conf data")
            volumes = {"secret": home / "secret", "conf": node.folder / "home/conf", "data": node.folder / "home/data"}

            def script(container, words):
                env = variables_of(container, f"hearsay-{i}")
                mounts = {mount["mountPath"]: volumes[mount["name"]] for mount in container["volumeMounts"]}
                return in_container(node, expand(words, env), mounts, container.get("workingDir", "/"), env)

            [unpack], [broker] = pod["initContainers"], pod["containers"]
            node.run(script(unpack, unpack["command"]))
            assert (node.folder / "home/data/broker.db").exists() == (i == 0)
            # The pods share one network here, so each listens only at its own address.
            node.run(f"sed -i 's/= \\*:/= {node.name}:/' conf/broker/hearsay.conf")
            node.start(script(broker, [*ENTRY, *broker["args"], "--bind", node.name]) + " 2>/run/broker.log")
        for i, node in enumerate(nodes):
            node.wait_until_ready()
            network.point("hearsay-ready", f"10.0.0.1{i}")
            laptop.run(f"mosquitto_pub -h hearsay-ready {ALICE}; mosquitto_pub -h hearsay-ready --cafile broker/tls/ca.crt {ALICE}")
            laptop.run("mosquitto_pub -h hearsay-ready -t door -m open", fails=True)


@pytest.mark.parametrize("manifest", ["kubernetes.yaml", "kubernetes-init.yaml"])
def test_every_name_of_the_services_is_allowed(manifest, cluster):
    # Broken if a pod gets 421 for one of the names that Kubernetes resolves, or a foreign name is served.
    *_, brokers = yaml.safe_load_all(source(f"packaging/{manifest}"))
    [container] = brokers["spec"]["template"]["spec"]["containers"]
    words = expand(container["args"], variables_of(container, "hearsay-0"))
    broker = start(cluster, *words[words.index("--allowed-hosts"):])
    names = [service + domain for service in ("hearsay", "hearsay-ready", "hearsay-1.hearsay")
             for domain in ("", ".home", ".home.svc", ".home.svc.cluster.local")]
    assert [name for name in (*names, "evil.home") if broker.http("GET", "/topics", headers={"Host": f"{name}:3000"}).status != 200] == ["evil.home"]
