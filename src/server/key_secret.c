#include "server/key_secret.h"

#include "base/big_endian.h"
#include "base/digits.h"
#include "base/trace.h"
#include "front/key_hash.h"
#include "front/move.h"
#include "front/releases.h"
#include "io/entropy.h"
#include "io/tls.h"
#include "server/access/gate.h"
#include "server/core_access.h"
#include "server/sections/sections.h"
#include "server/server_private.h"

#include <string.h>

#define REPEATS "so a reader may not recognise the repeat of an earlier publish"

/* The words of a record.  A blank follows each. */
enum { GENERATION, TIME, KEY, SECRET_HIGH, SECRET_LOW, WORDS };
enum { WORD_BYTES = DIGITS_HEX64 + 1, BODY_BYTES = WORDS * WORD_BYTES };

struct stored_secret {
    bool           exists;
    uint64_t       id, generation, time_ms, key;
    struct hash128 secret;
};

static bool
are_equal(struct hash128 a, struct hash128 b)
{
    return memcmp(a.b, b.b, sizeof a.b) == 0;
}

static bool
is_set(struct hash128 secret)
{
    return !are_equal(secret, (struct hash128){0});
}

static uint64_t
name_key(struct hash128 derived)
{
    return hash64((struct str){derived.b, sizeof derived.b});
}

static struct stored_secret
parse_record(const struct section_record *r)
{
    uint64_t word[WORDS];
    if (r->body.n < BODY_BYTES)
        return (struct stored_secret){0};
    for (size_t i = 0; i < WORDS; i++)
        if (!digits_read_hex64(buf_str(&r->body).p + i * WORD_BYTES, &word[i]))
            return (struct stored_secret){0};
    struct stored_secret stored = {true, r->id, word[GENERATION], word[TIME], .key = word[KEY]};
    be_put(stored.secret.b, word[SECRET_HIGH], 8);
    be_put(stored.secret.b + 8, word[SECRET_LOW], 8);
    return stored;
}

static void
store_record(struct server *s, uint64_t generation)
{
    const struct key_secret *k           = &s->key_secret;
    const uint64_t           word[WORDS] = {[GENERATION]  = generation,
                                            [TIME]        = (uint64_t)server_wall(s).ms,
                                            [KEY]         = name_key(k->derived),
                                            [SECRET_HIGH] = be_get(k->in_force.b, 8),
                                            [SECRET_LOW]  = be_get(k->in_force.b + 8, 8)};
    char                     body[BODY_BYTES];
    memset(body, ' ', sizeof body);
    for (size_t i = 0; i < WORDS; i++)
        digits_hex64(body + i * WORD_BYTES, word[i]);
    sections_put(s, SECTION_KEY_HASH, entropy_u64(),
                 (struct str){(const uint8_t *)body, sizeof body}, true);
}

static bool
is_better(const struct stored_secret *a, const struct stored_secret *b)
{
    if (!a->exists || !b->exists)
        return a->exists;
    if (a->generation != b->generation)
        return a->generation > b->generation;
    return a->time_ms != b->time_ms ? a->time_ms < b->time_ms : a->id < b->id;
}

/* Finds the best of all records, and the best of those for this broker's first key. */
static void
find_records(const struct server *s, struct stored_secret *best, struct stored_secret *own)
{
    const uint64_t key = name_key(s->key_secret.derived);
    *best = *own = (struct stored_secret){0};
    if (!s->sections)
        return;
    LIST_EACH(node, &s->sections->records[SECTION_KEY_HASH])
    {
        const struct stored_secret r = parse_record(LIST_OF(node, struct section_record, link));
        if (is_better(&r, best))
            *best = r;
        if (r.key == key && is_better(&r, own))
            *own = r;
    }
}

/* Returns true if the writer of `own` did not know that the cluster had a secret already. */
static bool
has_missed_secret(const struct stored_secret *own, const struct stored_secret *best)
{
    return own->generation == 0 && best->time_ms < own->time_ms &&
           !are_equal(own->secret, best->secret);
}

static bool
has_older_member(const struct server *s)
{
    return s->sections && server_find_known_older_member(s, RELEASE_0_6_0);
}

static bool
may_write_record(const struct server *s)
{
    return s->sections && sections_are_loaded(s) && server_may_promise(s) &&
           gate_state(s) != GATE_WAITING && server_stop_phase(s) < STOP_REPLICATE;
}

/* An empty log has no hashes to keep, and has to stay empty: at its next start, the broker would
 * otherwise not wait for the users of the cluster that it joins (access/gate.h). */
static bool
may_store(const struct server *s)
{
    return (!server_broker(s) || server_vector(s)->count > 0) && may_write_record(s);
}

void
key_secret_review(struct server *s)
{
    struct key_secret   *k = &s->key_secret;
    struct stored_secret best, own;
    k->derived = tls_keys_derived_secret(s->conns.tls);
    find_records(s, &best, &own);
    bool has_key    = is_set(k->derived);
    bool is_settled = own.exists && (!has_missed_secret(&own, &best) || has_older_member(s));
    /* Without any record, the key may have been replaced before the first could be stored. */
    bool has_earlier = best.exists || (has_key && is_set(k->in_force));
    if (is_settled)
        k->in_force = own.secret;
    else if (!has_earlier || (has_key && has_older_member(s)))
        k->in_force = k->derived;
    else if (best.exists)
        k->in_force = best.secret;
    key_hash_set_secret(k->in_force);
    k->is_unstored = has_key && !is_settled;
    if (k->is_unstored && may_store(s))
        store_record(s, best.exists ? best.generation + 1 : 0);
}

struct hash128
server_key_secret(const struct server *s)
{
    return s->key_secret.in_force;
}

/* An empty log is no obstacle here, because the administrator is about to fill it. */
bool
server_adopt_key_secret(struct server *s, struct hash128 secret)
{
    struct stored_secret best, own;
    if (are_equal(secret, s->key_secret.in_force))
        return true;
    if (!may_write_record(s) || has_older_member(s))
        return false;
    find_records(s, &best, &own);
    s->key_secret.in_force = secret;
    store_record(s, best.generation + 1);
    key_secret_review(s);
    return true;
}

void
key_secret_turn(struct server *s)
{
    if (s->key_secret.is_unstored && may_store(s))
        key_secret_review(s);
}

void
key_secret_on_reload(struct server *s)
{
    const struct key_secret  before = s->key_secret;
    const struct key_secret *now    = &s->key_secret;
    key_secret_review(s);
    if (are_equal(before.derived, now->derived))
        return;
    /* The record of a first key may have come from a peer before this reload. */
    if (!is_set(before.derived) && are_equal(now->in_force, now->derived))
        tracef(TRACE_WARN, "the first cluster key changes the key_hash of all messages, " REPEATS
                           ". Let publishers and workers finish their retries before you go on");
    else if (has_older_member(s))
        tracef(TRACE_WARN,
               "a member runs a release before 0.6.0, so this change of the cluster key changes "
               "the key_hash of all messages, " REPEATS
               ". Upgrade all brokers before you replace a key");
    else if (!are_equal(before.in_force, now->in_force))
        tracef(TRACE_WARN,
               "this change of the cluster key changes the key_hash of all messages, " REPEATS
               ". Let publishers and workers finish their retries before you go on");
}
