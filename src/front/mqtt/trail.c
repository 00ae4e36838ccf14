#include "front/mqtt/trail.h"

#include "base/big_endian.h"
#include "codec/mqtt.h"
#include "core/types/types_text.h"
#include "front/cluster_id.h"

enum {
    HASH_DIGITS   = 8,
    HOP_BYTES     = 1 + DIGITS_HEX64,
    VIA_BYTES_MAX = HASH_DIGITS + TRAIL_BRIDGES_MAX * HOP_BYTES,
};

struct trail {
    struct str id, time, via;
};

/* Finds the trail among the properties.  Appends all other properties to `others`, unless that is
 * NULL. */
static struct trail
split_properties(struct str properties, struct buf *others)
{
    struct trail         trail = {0};
    struct mqtt_property p;
    for (struct str rest = properties; mqtt_property_next(&rest, &p); properties = rest) {
        if (str_eq(p.name, STR(TRAIL_ID)))
            trail.id = p.text;
        else if (str_eq(p.name, STR(TRAIL_TIME)))
            trail.time = p.text;
        else if (str_eq(p.name, STR(TRAIL_VIA)))
            trail.via = p.text;
        else if (others && !str_eq(p.name, STR(TRAIL_RESENT)))
            CHECK(buf_add(others, str_cut(properties, 0, properties.n - rest.n)) == ERR_OK);
    }
    return trail;
}

static bool
is_valid(const struct trail *trail, const char *body_hash)
{
    return trail->via.n <= VIA_BYTES_MAX && trail->via.n % HOP_BYTES == HASH_DIGITS &&
           str_starts(trail->via, (struct str){(const uint8_t *)body_hash, HASH_DIGITS});
}

void
trail_extend(struct buf *out, struct server *s, const struct entry *e, struct str properties)
{
    char               id[MARK_TEXT_BYTES] = "", time[WALL_TEXT_BYTES], via[VIA_BYTES_MAX];
    struct mqtt_writer w                   = {.out = out, .version = MQTT_5};
    struct trail       trail               = split_properties(properties, out);
    size_t             via_bytes           = HASH_DIGITS;
    digits_hex64(via, hash64(e->body));
    if (is_valid(&trail, via)) {
        via_bytes = trail.via.n;
        memcpy(via, trail.via.p, via_bytes);
    } else {
        if (e->live == 0 && e->mark.seq != 0)
            mark_text(e->mark, id);
        wall_text(e->wall, time);
        trail = (struct trail){.id = str_of(id), .time = str_of(e->wall.ms != 0 ? time : "")};
    }
    if (via_bytes < VIA_BYTES_MAX) {
        via[via_bytes] = ',';
        digits_hex64(via + via_bytes + 1, server_cluster_id(s));
        via_bytes += HOP_BYTES;
    }
    if (trail.id.n > 0)
        mqtt_put_user(&w, STR(TRAIL_ID), trail.id);
    if (trail.time.n > 0)
        mqtt_put_user(&w, STR(TRAIL_TIME), trail.time);
    mqtt_put_user(&w, STR(TRAIL_VIA), (struct str){(const uint8_t *)via, via_bytes});
}

struct trail_verdict
trail_judge(const struct server *s, struct str properties, struct str topic, struct str body)
{
    struct trail_verdict verdict = {0};
    struct trail         trail   = split_properties(properties, NULL);
    char                 body_hash[DIGITS_HEX64];
    if (trail.via.n == 0)
        return verdict;
    digits_hex64(body_hash, hash64(body));
    if (!is_valid(&trail, body_hash))
        return verdict;
    verdict.is_loop = trail.via.n == VIA_BYTES_MAX;
    for (size_t at = HASH_DIGITS; at < trail.via.n; at += HOP_BYTES) {
        uint64_t cluster;
        verdict.is_from_here =
            digits_read_hex64(trail.via.p + at + 1, &cluster) && server_is_own_cluster(s, cluster);
        verdict.is_loop |= verdict.is_from_here;
    }
    if (trail.id.n > 0) {
        const struct str part[] = {
            {(const uint8_t *)body_hash, sizeof body_hash}, trail.id, STR("\0"), topic};
        struct hash128 key = hash128(part, sizeof part / sizeof *part);
        digits_hex64(verdict.key, be_get(key.b, 8));
        digits_hex64(verdict.key + DIGITS_HEX64, be_get(key.b + 8, 8));
    }
    return verdict;
}

bool
trail_take_resent(struct str *properties)
{
    struct mqtt_property p;
    struct str           rest = *properties;
    for (size_t begin = 0; mqtt_property_next(&rest, &p); begin = properties->n - rest.n) {
        if (rest.n == 0 && str_eq(p.name, STR(TRAIL_RESENT))) {
            properties->n = begin;
            return true;
        }
    }
    return false;
}

static struct str
last_cluster(const struct trail *trail)
{
    return trail->via.n < HOP_BYTES ? STR("")
                                    : str_cut(trail->via, trail->via.n - HOP_BYTES, trail->via.n);
}

/* Within one cluster, the Lamport time decides, and its bridge has applied that already. */
bool
trail_is_later_elsewhere(struct str properties, struct str other_properties)
{
    struct trail a = split_properties(properties, NULL),
                 b = split_properties(other_properties, NULL);
    return a.time.n > 0 && a.time.n == b.time.n && memcmp(a.time.p, b.time.p, a.time.n) > 0 &&
           !str_eq(last_cluster(&a), last_cluster(&b));
}

bool
trail_connects_from_here(const struct server *s, struct str properties)
{
    struct mqtt_property p;
    uint64_t             cluster;
    while (mqtt_property_next(&properties, &p))
        if (str_eq(p.name, STR(TRAIL_CLUSTER)) && p.text.n == DIGITS_HEX64 &&
            digits_read_hex64(p.text.p, &cluster) && server_is_own_cluster(s, cluster))
            return true;
    return false;
}

bool
trail_is_confirmed(struct str properties)
{
    struct mqtt_property p;
    while (mqtt_property_next(&properties, &p))
        if (p.id == MQTT_USER_PROPERTY && str_eq(p.name, STR(TRAIL_CONFIRMED)))
            return true;
    return false;
}
