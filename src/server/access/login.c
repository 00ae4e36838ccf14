/* login.c - checks secrets without blocking the loop, and keeps the list of waiting logins.
 *
 * The hash of a password is slow by design, so a separate thread computes it while the connection
 * waits. Devices reconnect with the same password again and again, so the verdict is cached under a
 * salted digest of the hash and the password. When the thread is done, the front repeats the login,
 * which now finds the verdict in the cache. A quick hash, such as that of a generated secret, is
 * checked at once. */
#include "server/access/access_private.h"

#include "base/hash.h"
#include "base/mem.h"
#include "front/refusal.h"

#include <string.h>

struct login_job {
    uint64_t conn;
    char     digest[SECRET_HASH_BYTES], hash[SECRET_HASH_BYTES];
    uint8_t  secret[SECRET_PASSWORD_BYTES_MAX];
    size_t   secret_n;
    uint32_t iterations;
    bool     is_right;
};

/* ---- waiting ---- */

void
login_wait(struct conn *c, struct mono until)
{
    struct access *a = c->server->access;
    conn_brake(c, BRAKE_LOGIN, true);
    conn_pending_login(c)->at = until;
    if (list_is_empty(&c->login->wait))
        list_push_back(&a->waits, &c->login->wait);
    if (a->wake.slot == 0)
        loop_timer_set(a->server->loop, &a->wake,
                       mono_after(server_now(a->server), LOGINS_RETRY_MS));
}

static void
resume_login(struct conn *c)
{
    if (c->login)
        list_remove(&c->login->wait);
    conn_brake(c, BRAKE_LOGIN, false);
    conn_again(c);
}

static void
give_up_login(struct conn *c)
{
    list_remove(&c->login->wait);
    if (conn_is_closing(c))
        return;
    conn_report_closing(c, "login_timeout",
                        "its login waited too long behind failed logins with the same address and "
                        "user name; correct the passwords of these clients");
    conn_close(c);
}

static void
on_wake(void *ctx)
{
    struct access *a     = ctx;
    struct mono    now   = server_now(a->server);
    uint32_t       woken = 0;
    LIST_EACH(node, &a->waits)
    {
        struct conn *c = LIST_OF(node, struct pending_login, wait)->conn;
        if (c->login->ends.ms != 0 && mono_reached(now, c->login->ends))
            give_up_login(c);
        else if (mono_reached(now, c->login->at))
            resume_login(c);
        else
            continue;
        if (++woken == LOGINS_WAKE_MAX)
            break;
    }
    if (!list_is_empty(&a->waits))
        loop_timer_set(a->server->loop, &a->wake,
                       mono_after(now, woken == LOGINS_WAKE_MAX ? 1 : LOGINS_RETRY_MS));
}

/* ---- the cache of verdicts ---- */

static struct verdict_set *
verdict_set_of(const struct access *a, const char *digest)
{
    return &a->verdicts[hash64(str_of(digest)) % VERDICTS_SETS];
}

/* Returns NULL if the cache has no verdict for this digest. */
static const struct cached_verdict *
find_verdict(const struct access *a, const char *digest)
{
    const struct verdict_set *set = verdict_set_of(a, digest);
    for (int i = 0; i < VERDICTS_WAYS; i++)
        if (strcmp(set->at[i].digest, digest) == 0)
            return &set->at[i];
    return NULL;
}

static void
keep_verdict(const struct access *a, const struct login_job *j)
{
    struct verdict_set *set = verdict_set_of(a, j->digest);
    if (find_verdict(a, j->digest))
        return;
    memmove(&set->at[1], &set->at[0], sizeof *set - sizeof set->at[0]);
    memcpy(set->at[0].digest, j->digest, VERDICT_BYTES);
    set->at[0].is_right = j->is_right;
}

/* ---- the hashing thread ---- */

/* Finds an earlier job with the same hash and password. Hundreds of devices that share a password
 * may reconnect at once. */
static const struct login_job *
find_same_job(void *const *job, uint32_t count, const struct login_job *of)
{
    for (uint32_t i = 0; i < count; i++) {
        const struct login_job *j = job[i];
        if (strcmp(j->digest, of->digest) == 0)
            return j;
    }
    return NULL;
}

static void
run_hash_jobs(void *ctx, void *const *job, uint32_t count)
{
    (void)ctx;
    for (uint32_t i = 0; i < count; i++) {
        struct login_job       *j      = job[i];
        const struct login_job *same   = find_same_job(job, i, j);
        const struct str        secret = {j->secret, j->secret_n};
        j->is_right = same ? same->is_right : secret_matches(str_of(j->hash), secret);
        explicit_bzero(j->secret, sizeof j->secret);
    }
}

static void
on_hash_done(void *ctx, void *job)
{
    struct access    *a = ctx;
    struct login_job *j = job;
    struct conn      *c = pool_find(&a->server->conns.pool, j->conn);
    keep_verdict(a, j);
    a->iterations_pending -= j->iterations;
    mem_free(j);
    if (c && !conn_is_closing(c))
        resume_login(c);
}

/* Queues a copy of the job and pauses the connection. If the queue is full, the login is tried
 * again later. Always returns BUSY. */
static enum err
queue_hash_job(struct conn *c, const struct login_job *of)
{
    struct access *a = c->server->access;
    if (!a->hasher)
        a->hasher = worker_start(&(struct worker_config){.loop     = a->server->loop,
                                                         .name     = "logins",
                                                         .jobs_max = LOGINS_MAX,
                                                         .run      = run_hash_jobs,
                                                         .done     = on_hash_done,
                                                         .ctx      = a});
    bool is_full =
        a->iterations_pending > 0 && a->iterations_pending + of->iterations > LOGINS_ITERATIONS_MAX;
    struct login_job *j = mem_new(sizeof *j);
    *j                  = *of;
    if (!is_full && worker_give(a->hasher, j) == ERR_OK) {
        a->iterations_pending += of->iterations;
        login_wait(c, MONO_NEVER);
    } else {
        explicit_bzero(j, sizeof *j);
        mem_free(j);
        login_wait(c, server_now(a->server));
    }
    return ERR_BUSY;
}

static enum err
check_slowly(struct conn *c, const struct user *u, struct str secret)
{
    struct access   *a = c->server->access;
    struct login_job j = {.conn = pool_handle(c), .secret_n = secret.n};
    struct buf       text;
    if (secret.n == 0 || secret.n > sizeof j.secret)
        return ERR_REFUSED;
    buf_init(&text, 0);
    buf_sayf(&text, "%s %s ", a->salt, u->hash);
    CHECK(buf_add(&text, secret) == ERR_OK);
    secret_digest(buf_str(&text), j.digest);
    explicit_bzero(text.p, text.cap);
    buf_fini(&text);
    if (!a->verdicts)
        a->verdicts = mem_new(VERDICTS_SETS * sizeof *a->verdicts);
    const struct cached_verdict *v = find_verdict(a, j.digest);
    if (v)
        return v->is_right ? ERR_OK : ERR_REFUSED;
    j.iterations = secret_iterations(str_of(u->hash));
    memcpy(j.hash, u->hash, sizeof u->hash);
    memcpy(j.secret, secret.p, secret.n);
    enum err e = queue_hash_job(c, &j);
    explicit_bzero(&j, sizeof j);
    return e;
}

enum err
login_check(struct conn *c, const struct user *u, struct str secret)
{
    struct str hash = str_of(u->hash);
    switch (secret_kind_of(hash)) {
    case SECRET_NONE:
        return ERR_REFUSED;
    case SECRET_QUICK:
        return secret_matches(hash, secret) ? ERR_OK : ERR_REFUSED;
    case SECRET_SLOW:
        break;
    }
    return check_slowly(c, u, secret);
}

/* ---- start and stop ---- */

/* A broker that has said "ready" must not wait again after a restart, so its marker goes now. */
static void
on_caught_up(void *ctx)
{
    struct access *a = ctx;
    gate_review(a->server);
    on_wake(a);
}

void
logins_init(struct access *a)
{
    char hash[SECRET_HASH_BYTES];
    secret_make(a->salt, hash);
    list_init(&a->waits);
    a->wake = (struct loop_timer){.fire = on_wake, .ctx = a};
    a->hook = (struct lifecycle_hook){.on_caught_up = on_caught_up, .ctx = a};
    server_add_hook(a->server, &a->hook);
}

void
logins_fini(struct access *a)
{
    if (a->hasher)
        worker_stop(a->hasher);
    mem_free(a->verdicts);
}
