#include "server/conn/proxy_header.h"

#define V1_SIGNATURE STR("PROXY ")
#define V2_SIGNATURE STR("\r\n\r\n\0\r\nQUIT\n")

enum { V1_BYTES_MAX = 107, V2_HEAD_BYTES = 16 };
enum { V2_LOCAL = 0x20, V2_PROXY = 0x21 };                              /* version and command */
enum { V2_UNSPEC = 0, V2_TCP4 = 0x11, V2_TCP6 = 0x21, V2_UNIX = 0x31 }; /* family and transport */

/* ---- trusted networks ---- */

static void
write_as_ipv6(const struct endpoint *e, uint8_t ip[16])
{
    static const uint8_t mapped[12] = {[10] = 0xff, [11] = 0xff};
    memcpy(ip, e->ip, sizeof e->ip);
    if (e->family == 4) {
        memcpy(ip, mapped, sizeof mapped);
        memcpy(ip + sizeof mapped, e->ip, 4);
    }
}

const char *
proxy_networks_add(struct proxy_networks *trusted, struct str list)
{
    for (struct str item; str_next_item(&list, &item);) {
        size_t          slash = str_index(item, '/');
        struct endpoint address;
        if (endpoint_parse(str_cut(item, 0, slash), 0, &address) != ERR_OK)
            return "write IP addresses or networks without ports, such as 10.0.0.7, 10.1.0.0/16";
        uint64_t bits_max = address.family == 4 ? 32 : 128, bits = bits_max;
        if (slash < item.n &&
            (!str_to_u64(str_cut(item, slash + 1, item.n), &bits) || bits > bits_max))
            return "after the '/', write the number of bits: at most 32 for IPv4, and 128 for IPv6";
        if (trusted->count == PROXY_NETWORKS_MAX)
            return "there are more than 64 addresses; combine them into networks";
        struct proxy_network *network = &trusted->at[trusted->count++];
        write_as_ipv6(&address, network->ip);
        network->prefix_bits = (uint8_t)(128 - bits_max + bits);
    }
    return NULL;
}

bool
proxy_networks_contain(const struct proxy_networks *trusted, const struct endpoint *address)
{
    uint8_t ip[16];
    write_as_ipv6(address, ip);
    for (uint32_t i = 0; address->family != 0 && i < trusted->count; i++) {
        const struct proxy_network *network = &trusted->at[i];
        size_t bytes = network->prefix_bits / 8, bits = network->prefix_bits % 8;
        if (memcmp(ip, network->ip, bytes) == 0 &&
            (bits == 0 || (ip[bytes] ^ network->ip[bytes]) >> (8 - bits) == 0))
            return true;
    }
    return false;
}

/* ---- the PROXY protocol ---- */

static bool
parse_endpoint(struct str ip, struct str port, struct endpoint *e)
{
    uint64_t number;
    return str_to_u64(port, &number) && number <= UINT16_MAX &&
           endpoint_parse(ip, (uint16_t)number, e) == ERR_OK;
}

/* "PROXY TCP4 CLIENT-IP SERVER-IP CLIENT-PORT SERVER-PORT\r\n" */
static enum err
decode_text(struct str in, struct endpoint *client, size_t *used)
{
    enum { PROTOCOL, CLIENT_IP, SERVER_IP, CLIENT_PORT, SERVER_PORT, WORDS };
    struct str      word[WORDS];
    struct endpoint server;
    size_t          end = str_index(str_cut(in, 0, V1_BYTES_MAX), '\n');
    if (end == V1_BYTES_MAX)
        return ERR_PROTO;
    if (end == in.n)
        return ERR_MORE;
    if (in.p[end - 1] != '\r')
        return ERR_PROTO;
    *used           = end + 1;
    struct str rest = str_cut(in, V1_SIGNATURE.n, end - 1);
    for (int i = 0; i < WORDS; i++) {
        word[i] = i == SERVER_PORT ? rest : str_cut(rest, 0, str_index(rest, ' '));
        rest    = str_cut(rest, word[i].n + 1, rest.n);
    }
    if (str_eq(word[PROTOCOL], STR("UNKNOWN")))
        return ERR_OK;
    bool is_valid = parse_endpoint(word[CLIENT_IP], word[CLIENT_PORT], client) &&
                    parse_endpoint(word[SERVER_IP], word[SERVER_PORT], &server) &&
                    str_eq(word[PROTOCOL], client->family == 4 ? STR("TCP4") : STR("TCP6"));
    return is_valid ? ERR_OK : ERR_PROTO;
}

/* The signature is followed by a command, a transport, and the length of the rest.  The rest has
 * the client's and the server's address, and then their ports. */
static enum err
decode_binary(struct str in, struct endpoint *client, size_t *used)
{
    if (in.n < V2_HEAD_BYTES)
        return ERR_MORE;
    const uint8_t command = in.p[12], transport = in.p[13], *rest = in.p + V2_HEAD_BYTES;
    const size_t  rest_bytes = (size_t)in.p[14] << 8 | in.p[15];
    const size_t  ip_bytes   = transport == V2_TCP4 ? 4 : 16;
    if ((command != V2_LOCAL && command != V2_PROXY) ||
        V2_HEAD_BYTES + rest_bytes > PROXY_HEADER_BYTES_MAX)
        return ERR_PROTO;
    if (in.n < V2_HEAD_BYTES + rest_bytes)
        return ERR_MORE;
    *used = V2_HEAD_BYTES + rest_bytes;
    if (command == V2_LOCAL || transport == V2_UNSPEC || transport == V2_UNIX)
        return ERR_OK;
    if ((transport != V2_TCP4 && transport != V2_TCP6) || rest_bytes < 2 * ip_bytes + 4)
        return ERR_PROTO;
    client->family = transport == V2_TCP4 ? 4 : 6;
    client->port   = (uint16_t)(rest[2 * ip_bytes] << 8 | rest[2 * ip_bytes + 1]);
    memcpy(client->ip, rest, ip_bytes);
    return ERR_OK;
}

enum err
proxy_header_decode(struct str in, struct endpoint *client, size_t *used)
{
    *client = (struct endpoint){0};
    if (str_starts(in, V1_SIGNATURE))
        return decode_text(in, client, used);
    if (str_starts(in, V2_SIGNATURE))
        return decode_binary(in, client, used);
    return str_starts(V1_SIGNATURE, in) || str_starts(V2_SIGNATURE, in) ? ERR_MORE : ERR_PROTO;
}

/* ---- X-Forwarded-For ---- */

/* Returns the text after the last `separator`, and leaves the text before it in *rest. */
static struct str
take_last(struct str *rest, uint8_t separator)
{
    size_t at = rest->n;
    while (at > 0 && rest->p[at - 1] != separator)
        at--;
    struct str last = str_cut(*rest, at, rest->n);
    rest->n         = at > 0 ? at - 1 : 0;
    return last;
}

bool
proxy_follow_forwarded(const struct proxy_networks *trusted, struct str list,
                       struct endpoint *client)
{
    while (proxy_networks_contain(trusted, client)) {
        struct endpoint next;
        struct str      item = str_trim(take_last(&list, ',')), ip = item;
        struct str      port = take_last(&ip, ':'); /* some proxies add it */
        if (endpoint_parse(item, 0, &next) != ERR_OK && !parse_endpoint(ip, port, &next))
            return false;
        *client = next;
        if (list.n == 0)
            return true;
    }
    return false;
}
