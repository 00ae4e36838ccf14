/* conn_admit.c - applies a listener's policy (listener_policy.h) to its connections, before any
 * front sees their bytes. */
#include "server/server_private.h"

#include "base/mem.h"
#include "codec/http.h"
#include "front/access.h"
#include "front/refusal.h"

static bool
refuse_connection(struct conn *c, const char *code, const char *why)
{
    conn_report_refusal(c, &(struct refusal){.kind = REFUSAL_CONNECTION, .code = code}, "%s", why);
    conn_close(c);
    return false;
}

static const struct endpoint *
sender_of(struct conn *c)
{
    if (c->sender.family == 0)
        sock_remote(c->sock, &c->sender);
    return &c->sender;
}

/* The permissions of a Unix socket decide who may be its proxy. */
void
conn_expect_proxy_header(struct conn *c)
{
    if (!c->policy->socket_path && !proxy_networks_contain(&c->policy->trusted, sender_of(c))) {
        refuse_connection(c, "untrusted_proxy",
                          "this listener serves only proxies; connect through the proxy, or add "
                          "this address to trusted-proxies");
        return;
    }
    c->proxy_header = mem_new(sizeof *c->proxy_header);
    buf_init(c->proxy_header, 0);
    conn_deadline(c, mono_after(server_now(c->server), CLIENT_HEAD_MS));
}

void
conn_free_proxy_header(struct conn *c)
{
    if (c->proxy_header)
        buf_fini(c->proxy_header);
    mem_free(c->proxy_header);
    c->proxy_header = NULL;
}

bool
conn_take_proxy_header(struct conn *c, struct str *in)
{
    struct endpoint client;
    size_t          earlier = c->proxy_header->n, used;
    CHECK(buf_add(c->proxy_header, str_cut(*in, 0, PROXY_HEADER_BYTES_MAX - earlier)) == ERR_OK);
    enum err e = proxy_header_decode(buf_str(c->proxy_header), &client, &used);
    if (e == ERR_MORE)
        return false;
    if (e != ERR_OK)
        return refuse_connection(
            c, "bad_proxy_header",
            "the connection does not begin with a valid PROXY header of at most 4096 bytes; turn "
            "the PROXY protocol on at the proxy, or set proxy-protocol = no");
    c->sender = client;
    sock_set_remote(c->sock, &client);
    *in = str_cut(*in, used - earlier, in->n);
    conn_free_proxy_header(c);
    return true;
}

/* A broker of the cluster shows the cluster's key instead of a certificate. */
bool
conn_admit_first_bytes(struct conn *c, struct str in)
{
    struct endpoint claimed;
    size_t          used;
    if (proxy_header_decode(in, &claimed, &used) == ERR_OK)
        return refuse_connection(c, "unexpected_proxy_header",
                                 "the client has sent a PROXY header; if it is your proxy, give it "
                                 "a [listener] with proxy-protocol = yes");
    if (c->policy->requires_certificate && sock_has_tls(c->sock) && !server_trusts_client(c) &&
        !sock_has_present_key(c->sock, c->server->conns.tls))
        return refuse_connection(
            c, "certificate_required",
            "the client has shown no certificate, which tls-client-required demands; give it one "
            "that the authority in tls-client-ca has signed");
    return true;
}

void
conn_follow_forwarded(struct conn *c, const struct http_headers *headers)
{
    const struct proxy_networks *trusted = &c->policy->trusted;
    struct endpoint              client  = trusted->count > 0 ? *sender_of(c) : c->sender;
    for (uint32_t i = trusted->count > 0 ? headers->count : 0; i-- > 0;)
        if (str_eq_nocase(headers->at[i].name, STR("X-Forwarded-For")) &&
            !proxy_follow_forwarded(trusted, headers->at[i].value, &client))
            break;
    sock_set_remote(c->sock, &client);
    if (trusted->count > 0) /* a proxy sends the requests of many clients over one connection */
        c->program.row = NULL;
}

bool
conn_is_at_main_port(const struct conn *c)
{
    return !c->policy->section;
}

bool
conn_is_at_operators_port(const struct conn *c)
{
    return c->policy->is_for_operators;
}

bool
conn_is_local(const struct conn *c)
{
    struct endpoint client;
    sock_remote(c->sock, &client);
    return conn_is_at_main_port(c) && endpoint_is_loopback(&client) &&
           (c->sender.family == 0 || endpoint_is_loopback(&c->sender));
}
