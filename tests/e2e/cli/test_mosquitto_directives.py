"""`hearsay init --from-mosquitto` knows the directives of Mosquitto 2.1, and its report is honest about them."""
import re

import pytest

from support.cluster import hearsay

# The names that Mosquitto 2.1.2 accepts, including those that its manual has dropped.
DIRECTIVES = """
accept_protocol_versions acl_file address addresses allow_anonymous allow_duplicate_messages allow_zero_length_clientid auth_plugin
auth_plugin_deny_special_chars auto_id_prefix autosave_interval autosave_on_changes bind_address bind_interface bridge_alpn
bridge_attempt_unsubscribe bridge_bind_address bridge_cafile bridge_capath bridge_certfile bridge_ciphers bridge_ciphers_tls1.3
bridge_identity bridge_insecure bridge_keyfile bridge_max_packet_size bridge_max_topic_alias bridge_outgoing_retain bridge_protocol_version
bridge_psk bridge_receive_maximum bridge_reload_type bridge_require_ocsp bridge_session_expiry_interval bridge_tcp_keepalive
bridge_tcp_user_timeout bridge_tls_use_os_certs bridge_tls_version cafile capath certfile check_retain_source ciphers ciphers_tls1.3
cleansession clientid clientid_prefixes connection connection_messages crlfile dhparamfile disable_client_cert_date_checks
enable_control_api enable_proxy_protocol global_max_clients global_max_connections global_plugin http_dir idle_timeout include_dir
keepalive_interval keyfile listener listener_allow_anonymous listener_auto_id_prefix local_cleansession local_clientid local_password
local_username log_dest log_facility log_timestamp log_timestamp_format log_type max_connections max_inflight_bytes max_inflight_messages
max_keepalive max_packet_size max_qos max_queued_bytes max_queued_messages max_topic_alias max_topic_alias_broker maximum_qos memory_limit
message_size_limit mount_point notification_topic notifications notifications_local_only packet_buffer_size password password_file
per_listener_settings persistence persistence_file persistence_location persistent_client_expiration pid_file plugin plugin_load plugin_use
port protocol proxy_protocol_v2_require_tls psk_file psk_hint queue_qos0_messages remote_clientid remote_password remote_username
require_certificate restart_timeout retain_available retain_expiry_interval retained_persistence retry_interval round_robin set_tcp_nodelay
socket_domain start_type sys_interval threshold tls_engine tls_engine_kpass_sha1 tls_keyform tls_version topic try_private
upgrade_outgoing_qos use_identity_as_username use_subject_as_username use_username_as_clientid user username websockets_headers_size
websockets_log_level websockets_origin
""".split()
OPEN = "listener 1883\nallow_anonymous true\n"
HASH = "$6$c2FsdHNhbHRzYWx0$" + "A" * 86 + "=="


def translate(folder, conf):
    (folder / "mosquitto.conf").write_text(conf)
    return hearsay("init", "--from-mosquitto", "mosquitto.conf", "--dry-run", cwd=folder)


def verdicts(done):
    assert done.returncode == 0, done.stderr
    return {line: verdict for verdict, line in re.findall(r"^(\w+ ?\w+) +mosquitto.conf:\d+: (.*?) \(", done.stdout, re.M)}


def test_every_directive_is_known(tmp_path):
    # Broken if a valid file of a current Mosquitto ends the command. The values do not matter here.
    for at in range(0, len(DIRECTIVES), 15):  # the command shows only 20 errors
        done = translate(tmp_path, OPEN + "".join(f"{name} 1\n" for name in [*DIRECTIVES[at:at + 15], "no_such_thing"]))
        assert re.findall(r"'(\S+)' is not a known directive", done.stderr) == ["no_such_thing"]


@pytest.mark.parametrize("line, verdict", [
    ("persistence false", "lacking"), ("persistence true", "not needed"), ("retained_persistence false", "lacking"),
    ("autosave_interval 0", "lacking"), ("autosave_interval 86400", "lacking"), ("autosave_interval 60", "not needed"),
    ("log_dest none", "lacking"), ("log_type none", "lacking"), ("enable_control_api true", "lacking"),
    ("retain_expiry_interval 60", "not needed"), ("listener_auto_id_prefix site-", "lacking"),
    ("max_inflight_messages 1", "lacking"),
    ("plugin /usr/lib/mosquitto_persist_sqlite.so", "not needed")])
def test_a_wish_that_hearsay_does_not_meet_is_lacking(tmp_path, line, verdict):
    # Broken if somebody who spares an SD card is told that nothing changes.
    assert verdicts(translate(tmp_path, OPEN + line + "\n"))[line] == verdict


def test_the_plugins_for_files_work_like_the_directives(tmp_path):
    # Broken if the form that Mosquitto 2.1 recommends loses the users, or if a second file of rules is passed over.
    (tmp_path / "passwd").write_text(f"lamp:{HASH}\n")
    (tmp_path / "acl").write_text("user lamp\ntopic write lamps/#\n")
    plugins = "".join(f"plugin /usr/lib/mosquitto_{kind}_file.so\nplugin_opt_{kind}_file {name}\n"
                      for kind, name in (("password", "passwd"), ("acl", "acl")))
    new, old = (translate(tmp_path, "listener 1883\n" + conf) for conf in (plugins, "password_file passwd\nacl_file acl\n"))
    assert set(verdicts(new).values()) == {"taken over"} and "plugin_opt_acl_file acl" in verdicts(new)
    assert "lamps/#" in new.stdout and new.stdout.split(" lacking\n")[1] == old.stdout.split(" lacking\n")[1]
    for conf in plugins + "acl_file acl\n", plugins + plugins, "plugin mosquitto_acl_file.so\n":
        assert "no listener can be taken over" in translate(tmp_path, OPEN + conf).stderr
