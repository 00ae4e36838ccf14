/* key_fetch.c - keeps an issuer's keys equal to the key set at its URL.
 *
 * The set is fetched regularly, and when a token has an unknown key, since the issuer may have
 * begun to use a new one.  Anybody can send such tokens, so they cause at most one fetch in
 * DEMAND_EVERY_MS.
 *
 * After a failure, the last keys stay in use.  A copy in the data folder lets a broker start while
 * the issuer is down.  Its first line is a digest of the URL and the set, so that neither a damaged
 * copy nor the keys of an earlier URL are trusted. */
#include "server/jwt/issuer.h"

#include "base/mem.h"
#include "base/trace.h"
#include "io/http_client.h"
#include "io/marker.h"
#include "io/secret.h"
#include "io/tls_authorities.h"

#include <errno.h>
#include <stdio.h>

enum {
    TIMEOUT_MS      = 10000,
    RETRY_MS        = 30000,
    DEMAND_EVERY_MS = 10000,
    LOGIN_WAIT_MS   = 2000, /* logins wait only for so long after a fetch has begun */
    WARN_EVERY_MS   = 3600000,
};

struct key_fetch {
    struct issuer        *issuer;
    struct http_client   *client;
    struct x509_store_st *authorities; /* NULL until the next fetch loads them */
    struct loop_timer     timer;
    struct mono           began_at, next_demand_at, next_warning_at;
    bool                  is_running;
    char                  file[sizeof "jwt-.keys" + SECTION_NAME_BYTES_MAX];
    char                  saved_digest[SECRET_HASH_BYTES]; /* of the copy on disk, or empty */
};

/* ---- the copy on disk ---- */

static void
make_digest(const struct key_fetch *f, struct str set, char digest[SECRET_HASH_BYTES])
{
    struct buf text;
    buf_init(&text, 0);
    buf_sayf(&text, "%s\n", f->issuer->options.keys_url);
    CHECK(buf_add(&text, set) == ERR_OK);
    secret_digest(buf_str(&text), digest);
    buf_fini(&text);
}

static void
load_copy(struct key_fetch *f, const char *folder)
{
    char       digest[SECRET_HASH_BYTES];
    struct buf text;
    buf_init(&text, JWT_KEYS_BYTES_MAX + SECRET_HASH_BYTES);
    (void)marker_read(folder, f->file, &text);
    struct str all = buf_str(&text), head = str_cut(all, 0, str_index(all, '\n'));
    struct str set = str_cut(all, head.n + 1, all.n);
    make_digest(f, set, digest);
    if (str_eq(head, str_of(digest)) && !jwt_keys_parse(&f->issuer->keys, JWT_KEYS_PUBLISHED, set))
        memcpy(f->saved_digest, digest, sizeof digest);
    buf_fini(&text);
}

/* An old copy that cannot be replaced is removed, because it may have a revoked key. */
static void
save_copy(struct key_fetch *f, const char *folder, struct str set)
{
    char       digest[SECRET_HASH_BYTES];
    struct buf text;
    make_digest(f, set, digest);
    if (strcmp(digest, f->saved_digest) == 0)
        return;
    buf_init(&text, 0);
    buf_sayf(&text, "%s\n", digest);
    CHECK(buf_add(&text, set) == ERR_OK);
    f->saved_digest[0] = '\0';
    if (marker_write(folder, f->file, buf_str(&text)) == ERR_OK) {
        memcpy(f->saved_digest, digest, sizeof digest);
    } else {
        int  error      = errno;
        bool is_removed = marker_remove(folder, f->file) == ERR_OK;
        tracef(TRACE_WARN,
               "the keys of tokens cannot be saved in %s: %s. Check the disk and the permissions "
               "of the data folder%s",
               f->file, strerror(error),
               is_removed ? "" : ", and remove that file, whose keys are outdated");
    }
    buf_fini(&text);
}

/* ---- fetching ---- */

static void
warn_of_failure(struct key_fetch *f, struct mono now, const char *why)
{
    if (!mono_reached(now, f->next_warning_at))
        return;
    f->next_warning_at = mono_after(now, WARN_EVERY_MS);
    tracef(TRACE_WARN,
           "cannot get the keys of [jwt \"%s\"]: %s. Meanwhile, the broker %s. Check keys-url and "
           "the issuer",
           f->issuer->section->name, why,
           f->issuer->keys.count > 0 ? "uses the keys that it has" : "refuses these tokens");
}

static void
on_answer(void *ctx, const struct http_client_answer *answer)
{
    struct key_fetch     *f    = ctx;
    const struct issuers *all  = f->issuer->all;
    const struct mono     now  = loop_now(all->loop);
    struct jwt_keys       keys = {0};
    char                  status[48];
    snprintf(status, sizeof status, "the server answers with status %d", answer->status);
    const char *why = answer->error ? answer->error
                      : answer->status != 200
                          ? status
                          : jwt_keys_parse(&keys, JWT_KEYS_PUBLISHED, answer->body);
    if (!why) {
        jwt_keys_clear(&f->issuer->keys);
        f->issuer->keys = keys;
        if (all->data_dir[0] != '\0')
            save_copy(f, all->data_dir, answer->body);
        all->on_keys_changed(all->ctx);
        why = keys.count == 0 ? "the set has no public key for a supported algorithm" : NULL;
    }
    if (why)
        warn_of_failure(f, now, why);
    else
        f->next_warning_at = now;
    uint64_t wait_ms = f->issuer->options.refresh_ms;
    f->is_running    = false;
    loop_timer_set(all->loop, &f->timer,
                   mono_after(now, why && wait_ms > RETRY_MS ? RETRY_MS : wait_ms));
}

/* An unreadable ca-file is a failed fetch, so the broker still starts with its saved keys. */
static bool
load_authorities(struct key_fetch *f)
{
    struct buf why;
    if (f->authorities || !str_starts(str_of(f->issuer->options.keys_url), STR("https:")))
        return true;
    buf_init(&why, 0);
    buf_sayf(&why, "ca-file: ");
    f->authorities = tls_authorities_load(f->issuer->options.ca_file, &why);
    buf_sayf(&why, "%c", '\0');
    if (!f->authorities)
        on_answer(f, &(struct http_client_answer){.error = (const char *)buf_str(&why).p});
    buf_fini(&why);
    return f->authorities;
}

static void
begin_fetch(void *ctx)
{
    struct key_fetch *f = ctx;
    if (f->is_running || !load_authorities(f))
        return;
    const struct http_client_request request = {
        .url              = f->issuer->options.keys_url,
        .ca_file          = f->issuer->options.ca_file,
        .authorities      = f->authorities,
        .timeout_ms       = TIMEOUT_MS,
        .answer_bytes_max = JWT_KEYS_BYTES_MAX,
        .on_answer        = on_answer,
        .ctx              = f,
    };
    f->is_running = true;
    f->began_at   = loop_now(f->issuer->all->loop);
    http_client_send(f->client, &request);
}

void
key_fetch_refresh(struct key_fetch *f)
{
    struct loop *loop  = f->issuer->all->loop;
    f->next_warning_at = loop_now(loop);
    tls_authorities_drop(f->authorities);
    f->authorities = NULL;
    loop_timer_set(loop, &f->timer, loop_now(loop));
}

bool
key_fetch_on_unknown_key(struct key_fetch *f)
{
    const struct mono now = loop_now(f->issuer->all->loop);
    if (!f->is_running && mono_reached(now, f->next_demand_at)) {
        f->next_demand_at = mono_after(now, DEMAND_EVERY_MS);
        begin_fetch(f);
    }
    return f->is_running && mono_since(now, f->began_at) < LOGIN_WAIT_MS;
}

struct key_fetch *
key_fetch_new(struct issuer *issuer)
{
    struct key_fetch *f = mem_new(sizeof *f);
    f->issuer           = issuer;
    f->client           = http_client_new(issuer->all->loop);
    f->timer            = (struct loop_timer){.fire = begin_fetch, .ctx = f};
    snprintf(f->file, sizeof f->file, "jwt-%s.keys", issuer->section->name);
    if (issuer->all->data_dir[0] != '\0')
        load_copy(f, issuer->all->data_dir);
    return f;
}

void
key_fetch_free(struct key_fetch *f)
{
    if (!f)
        return;
    loop_timer_stop(f->issuer->all->loop, &f->timer);
    http_client_free(f->client);
    tls_authorities_drop(f->authorities);
    mem_free(f);
}
