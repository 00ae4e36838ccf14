/* readings_kit.h - files of statistics without a log, under a clock that the test sets, and the
 * frames between them.  For the tests in src/history/store. */
#ifndef TESTS_READINGS_KIT_H
#define TESTS_READINGS_KIT_H

#include "base/blob.h"
#include "base/prng.h"
#include "base/varint_buf.h"
#include "core/topics/deletions.h"
#include "core/types/vector.h"
#include "history/store/exchange.h"
#include "history/store/keeper.h"
#include "tests/store_kit.h"

#define START_MS (20000 * DAY_MS)

struct site {
    char                       dir[64], path[128];
    struct statistics         *st;
    struct statistics_settings settings;
    struct clocks              now;
};

/* Does one piece of work, and returns true if more is waiting. */
static inline bool
site_step(struct site *f)
{
    statistics_configure(f->st, &f->settings, &f->now);
    return statistics_work(f->st, &(struct statistics_news){.has_room = true});
}

/* Moves the clock, and does all the work that is due. */
static inline void
site_wait(struct site *f, int64_t ms)
{
    f->now.wall.ms += ms;
    f->now.boot_ms += (uint64_t)ms;
    for (int i = 0; site_step(f); i++)
        assert_in_range(i, 0, 10000);
}

static inline void
site_stop(struct site *f)
{
    statistics_close(f->st);
    f->st = NULL;
}

static inline void
site_restart(struct site *f)
{
    static struct prng nonces;
    struct buf         problem = {0};
    struct statistics *opened  = NULL;
    site_stop(f);
    f->settings.nonce = prng_next(&nonces);
    assert_int_equal(statistics_open(&opened, f->path, STR("c"), NULL, &problem), ERR_OK);
    f->st = opened;
    site_wait(f, 0);
}

static inline void
site_open(struct site *f, int64_t readings_days)
{
    *f = (struct site){.settings = {.keep_ms         = 400 * DAY_MS,
                                    .readings_ms     = (uint64_t)(readings_days * DAY_MS),
                                    .keeps_texts     = true,
                                    .shrinks_at_once = true,
                                    .rules           = reading_rules_new(NULL, 0)},
                       .now      = {{START_MS}, 1, true}};
    kit_folder(f->dir);
    snprintf(f->path, sizeof f->path, "%s/" STATISTICS_FILE, f->dir);
    site_restart(f);
}

static inline void
site_close(struct site *f)
{
    site_stop(f);
    blob_drop(f->settings.rules);
    blob_drop(f->settings.deletions);
    kit_folder_gone(f->dir);
}

static inline void
site_commit(struct site *f)
{
    assert_int_equal(statistics_commit(f->st), ERR_OK);
}

/* Loses all changes since the last commit, as an error or a crash does. */
static inline void
site_roll_back(struct site *f)
{
    keeper_fail(f->st, ERR_IO);
    assert_int_equal(keeper_settle(f->st), ERR_IO);
    f->st->retry_at_ms = 0;
    site_wait(f, 0);
}

/* Counts a message or an import that has this sample. */
static inline void
site_count(struct site *f, const char *topic, const struct sample *s)
{
    struct buf headers = {0}, body = {0}, block = {0};
    if (s->is_point) {
        buf_sayf(&headers, POINTS_TOPIC_HEADER "%s\n", topic);
        assert_int_equal(block_encode(f->st->coder, s, 1, &block), 1);
        varint_append_text(&body, buf_str(&block));
    } else {
        buf_sayf(&headers, "meta-measured: %lld\n", (long long)s->ms);
        if (s->expires_ms != 0)
            buf_sayf(&headers, "meta-message-expiry: %lld\n",
                     (long long)(s->expires_ms - s->message_ms) / 1000);
        for (const struct reading *r = s->reading; r < s->reading + s->count; r++) {
            buf_sayf(&body, "%c\"%.*s\":", r == s->reading ? '{' : ',', STR_ARG(r->field));
            if (r->kind == READING_TEXT)
                buf_sayf(&body, "\"%.*s\"", STR_ARG(r->text));
            else
                buf_sayf(&body, "%.17g", r->number);
        }
        buf_sayf(&body, "}");
    }
    statistics_count(f->st, &(struct entry){.mark    = s->id,
                                            .lamport = s->lamport,
                                            .wall    = {s->message_ms},
                                            .topic   = str_of(s->is_point ? POINTS_TOPIC : topic),
                                            .headers = buf_str(&headers),
                                            .body    = buf_str(&body)});
    assert_int_equal(vector_raise(&f->st->cursor, s->id), ERR_OK);
    f->st->change_count++;
    buf_fini(&headers);
    buf_fini(&body);
    buf_fini(&block);
}

/* The deletion takes effect with the next piece of work. */
static inline void
site_delete(struct site *f, const struct deletion *d)
{
    char                key[DELETION_KEY_BYTES];
    struct buf          body = {0}, replaced = {0};
    struct deletions   *old    = f->settings.deletions;
    const struct record record = deletion_record(d, key, &body);
    f->settings.deletions      = deletions_add(old, &record, 1, &replaced);
    blob_drop(old);
    buf_fini(&body);
    buf_fini(&replaced);
}

/* Appends the topic's samples in these times, and returns the size of the largest window. */
static inline size_t
site_scan(struct site *f, const char *topic, struct span times, struct samples *out)
{
    const struct kept_topic *t       = catalog_topic(f->st, str_of(topic));
    struct scan              scan    = {.times = times};
    size_t                   largest = 0;
    while (t && scan_next(f->st, t, &scan)) {
        for (size_t i = 0; i < scan.samples.count; i++)
            samples_add(out, &scan.samples.at[i]);
        largest = scan.samples.count > largest ? scan.samples.count : largest;
    }
    scan_fini(&scan);
    return largest;
}

/* Commits, runs a statement, and returns its first number, or -1. */
static inline int64_t
site_query(struct site *f, const char *text)
{
    sqlite3_stmt *q;
    site_commit(f);
    assert_int_equal(sqlite3_prepare_v2(f->st->db, text, -1, &q, NULL), SQLITE_OK);
    int64_t number = keeper_number(f->st, q, -1);
    sqlite3_finalize(q);
    f->st->change_count++;
    site_commit(f);
    return number;
}

/* Takes a question to `peer`, and its answer back. */
typedef void frame_carrier(struct site *asker, struct site *peer, struct str question, void *ctx);

static inline void
carry_faithfully(struct site *asker, struct site *peer, struct str question, void *ctx)
{
    struct buf answer = {0};
    (void)ctx;
    statistics_answer(peer->st, question, &(struct vector){0}, &answer);
    statistics_take_answer(asker->st, peer->settings.nonce, buf_str(&answer));
    buf_fini(&answer);
}

/* Lets one of the sites ask all others until it is done.  Their logs are empty. */
static inline void
site_fetch(struct site *f, struct site *all, uint32_t count, frame_carrier *carry, void *ctx)
{
    struct exchange_members members = {0};
    struct site            *peer[MEMBERS_MAX];
    struct buf              question = {0};
    for (struct site *other = all; other < all + count; other++) {
        peer[members.count]       = other;
        members.at[members.count] = (struct exchange_member){other->settings.nonce, true, true};
        members.count += other != f;
    }
    exchange_reset(f->st);
    for (uint32_t member, i = 0;
         statistics_ask(f->st, &members, &(struct vector){0}, &question, &member) != EXCHANGE_DONE;
         i++) {
        assert_in_range(i, 0, 2000);
        if (question.n > 0)
            carry(f, peer[member], buf_str(&question), ctx);
        for (uint32_t k = 0; question.n == 0 && k < count; k++)
            site_wait(&all[k], 15000);
        buf_reset(&question);
    }
    buf_fini(&question);
}

#endif
