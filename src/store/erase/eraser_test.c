/* Erasing in the real store: rules, expiry, deletions, tombstones, and the size of the file. */
#include "store/store_erase.h"

#include "base/prng.h"
#include "core/topics/filter.h"
#include "core/types/types_erased.h"
#include "store/store_estimate.h"
#include "store/whole/whole.h"
#include "tests/long_test.h"
#include "tests/store_kit.h"

#define START_MS INT64_C(1700000000000) /* the time in the kit's batches */
#define HOUR_MS INT64_C(3600000)
#define RETAIN "retain: 1\n"
#define EXPIRES "meta-message-expiry: 600\n"
#define SECRET "hunter2hunter2"

static struct disk       d, peer;
static struct writer     w;
static struct clocks     clocks;
static struct topic_rule rule;
static struct {
    const char *filter;
    uint64_t    first, last; /* seqs */
} deletion;

/* ---- the fixture ---- */

static int
open_stores(void **state)
{
    (void)state;
    disk_open(&d, false);
    disk_open(&peer, false);
    w      = kit_writer(5);
    clocks = (struct clocks){.wall = {START_MS}, .boot_ms = 1};
    return 0;
}

static void
on_fault(void *ctx, const char *line)
{
    (void)ctx;
    fail_msg("%s", line);
}

static void
on_progress(void *ctx, uint64_t done, uint64_t total)
{
    (void)ctx, (void)done, (void)total;
}

static void
verify_and_close(struct disk *disk)
{
    const struct whole_observer watch = {.fault = on_fault, .progress = on_progress};
    struct whole               *file  = NULL;
    struct whole_report         report;
    struct buf                  problem;
    char                        path[128];
    disk_stop(disk);
    disk_path(disk, "", path);
    buf_init(&problem, 0);
    assert_int_equal(whole_open(&file, path, WHOLE_SHARED, &problem), ERR_OK);
    assert_int_equal(whole_check(file, &watch, &report, &problem), ERR_OK);
    whole_close(file);
    buf_fini(&problem);
    disk_close(disk);
}

/* Every test ends with the check of `hearsay verify`. */
static int
close_stores(void **state)
{
    (void)state;
    verify_and_close(&d);
    verify_and_close(&peer);
    return 0;
}

static int64_t
now_ms(struct disk *disk)
{
    return store_time(disk->s, &clocks).ms;
}

static struct batch *
seal_one(struct writer *by, const char *topic, const char *headers, const char *body)
{
    const struct msg m = {.topic = str_of(topic), .headers = str_of(headers), .body = str_of(body)};
    return kit_seal(by, &m, 1, NULL, 0);
}

static void
publish(const char *topic, const char *headers, const char *body)
{
    disk_put(&d, seal_one(&w, topic, headers, body), now_ms(&d));
}

static void
commit_batch(struct disk *disk, enum commit_kind kind, struct batch *b)
{
    struct commit_result r;
    disk_commit(disk, &(struct commit){.kind = kind, .batch = b}, 1, now_ms(disk), &r);
    assert_int_equal(r.err, ERR_OK);
}

/* Lets `ms` pass, and runs a whole round.  Returns the number of its steps. */
static int
erase_after(int64_t ms)
{
    int steps = 1;
    clocks.wall.ms += ms;
    clocks.boot_ms += (uint64_t)ms;
    store_begin_erasing(d.s);
    while (store_erase(d.s, (struct wall){now_ms(&d)}))
        assert_true(++steps < 10000);
    return steps;
}

static void
empty_the_log(void)
{
    for (struct retained *r; (r = disk_retain(&d, &(struct retention){.bytes = 1}, now_ms(&d)));)
        retained_drop(r);
}

static const struct topic_rule *
find_rule(const void *ctx, struct str topic)
{
    (void)ctx;
    return filter_match(rule.filter, topic) ? &rule : NULL;
}

static void
set_rule(const char *filter, uint32_t keep, uint64_t retention_ms)
{
    rule =
        (struct topic_rule){.filter = str_of(filter), .keep = keep, .retention_ms = retention_ms};
    store_set_rules(d.s, &(struct store_rules){.version = keep + retention_ms, .find = find_rule});
}

static bool
is_concerned(const void *ctx, struct str topic)
{
    (void)ctx;
    return filter_match(str_of(deletion.filter), topic);
}

static bool
is_covered(const void *ctx, const struct entry *e)
{
    (void)ctx;
    return e->mark.seq >= deletion.first && e->mark.seq <= deletion.last;
}

static void
set_deletion(const char *filter, uint64_t first, uint64_t last)
{
    deletion.filter = filter;
    deletion.first  = first;
    deletion.last   = last;
    store_set_deletions(d.s, &(struct store_deletions){NULL, last, is_concerned, is_covered});
}

static bool
is_wanted(const void *ctx, struct str topic)
{
    (void)ctx;
    return topic.p[0] == 'a';
}

static struct page *
read_log(struct disk *disk, struct read read)
{
    read.lsn       = 1;
    read.lsn_last  = (uint64_t)disk_number(disk, "SELECT max(lsn) FROM messages");
    read.bytes_max = SIZE_MAX;
    struct page *p = disk_read(disk, &read);
    assert_int_equal(p->damage_count, 0);
    return p;
}

/* What a reader of the topics that begin with "a" is told: bodies, and the lengths of gaps. */
static void
expect_history(struct disk *disk, const char *wanted)
{
    struct page *p         = read_log(disk, (struct read){.want = is_wanted});
    char         text[256] = "";
    for (uint32_t i = 0; i < p->count && i < 16; i++) {
        const struct entry *e    = &p->entry[i];
        uint64_t            lost = e->gap_to + 1 - e->mark.seq - e->gap_expired;
        if (e->gap_to == 0)
            snprintf(strchr(text, '\0'), 16, "%.*s,", STR_ARG(e->body));
        else if (lost > 0)
            snprintf(strchr(text, '\0'), 16, "gap %d,", (int)lost);
    }
    page_drop(p);
    assert_string_equal(text, wanted);
}

static void
send_log_to_peer(enum commit_kind kind)
{
    struct page *p = read_log(&d, (struct read){.batches = true});
    for (uint32_t i = 0; i < p->count; i++) {
        assert_true(batch_is_valid(p->batch[i]));
        commit_batch(&peer, kind, p->batch[i]);
    }
    page_drop(p);
}

static enum err
find_latest(struct disk *disk, const char *topic)
{
    struct page *p = NULL;
    enum err     e = store_latest(disk->s, str_of(topic), &p);
    page_drop(p);
    return e;
}

static int64_t
count_rows(struct disk *disk, const char *from)
{
    char sql[200];
    snprintf(sql, sizeof sql, "SELECT count(*) FROM %s", from);
    return disk_number(disk, sql);
}

static bool
has_secret(const char *suffix)
{
    char   path[128];
    size_t bytes = (size_t)disk_bytes(&d, suffix);
    char  *text  = mem_new(bytes + 1);
    disk_path(&d, suffix, path);
    FILE *f = fopen(path, "r");
    assert_int_equal(fread(text, 1, bytes, f), bytes);
    bool has = memmem(text, bytes, SECRET, strlen(SECRET)) != NULL;
    fclose(f);
    mem_free(text);
    return has;
}

static void
expect_secret_gone(void)
{
    assert_int_equal(store_deletion_progress(d.s).phase, DELETION_GONE);
    assert_false(has_secret(""));
    assert_false(has_secret("-wal"));
}

/* ---- rules ---- */

/* Broken if `keep` misses older messages, or keeps those that came last instead of the newest. */
static void
keep_leaves_the_newest_messages(void **state)
{
    struct writer away = kit_writer(4);
    (void)state;
    publish("a", "", "1");
    publish("a", "", "2");
    publish("a/other", "", "x");
    publish("a", "", "3");
    disk_put(&d, kit_batch(&w, 1000, "filler"), now_ms(&d));
    publish("a", "", "4");
    erase_after(0);
    set_rule("a", 3, 0);
    erase_after(0);
    expect_history(&d, "gap 1,2,x,3,4,");
    disk_restart(&d);
    set_rule("a", 3, 0);
    publish("a", "", "5");
    disk_put(&d, seal_one(&away, "a", "", "old"), now_ms(&d));
    erase_after(0);
    expect_history(&d, "gap 2,x,3,4,5,gap 1,");
    publish("a", "", "6");
    erase_after(0);
    expect_history(&d, "gap 2,x,gap 1,4,5,gap 1,6,");
    set_rule("a", 0, 0);
    publish("a", "", "7");
    erase_after(0);
    expect_history(&d, "gap 2,x,gap 1,4,5,gap 1,6,7,");
}

/* Broken if a broker that joins misses a retained message, or the empty one that cleared it. */
static void
no_rule_erases_the_retained_message(void **state)
{
    (void)state;
    set_rule("#", 1, 0);
    publish("a", RETAIN, "on");
    publish("b", "", "unseen");
    disk_put(&d, kit_batch(&w, 1000, "b"), now_ms(&d));
    publish("a", "", "1");
    publish("a", "", "2");
    erase_after(0);
    expect_history(&d, "on,gap 1,2,");
    publish("a", RETAIN, "");
    publish("a", "", "3");
    erase_after(0);
    send_log_to_peer(COMMIT_BATCH);
    expect_history(&peer, "gap 1,gap 2,,3,");
}

/* Broken if a topic's retention takes the newest message, or if setting the clock erases any. */
static void
ages_do_not_follow_the_clock(void **state)
{
    (void)state;
    set_rule("a", 0, HOUR_MS);
    publish("a", "", "1");
    publish("a", "", "2");
    publish("a/b", EXPIRES RETAIN, "3");
    clocks.wall.ms += 1000 * HOUR_MS;
    erase_after(599000);
    expect_history(&d, "1,2,3,");
    assert_int_equal(count_rows(&d, "retained"), 1);
    erase_after(HOUR_MS);
    expect_history(&d, "gap 1,2,");
    publish("a", "", "4");
    erase_after(0);
    expect_history(&d, "gap 2,4,");
}

/* Broken if small messages free no space, or if a round without work writes or reads the log. */
LONG_TEST(a_reading_leaves_at_most_80_bytes);
static void
a_reading_leaves_at_most_80_bytes(void **state)
{
    enum { TOPICS = 200, ROUNDS = 200 };
    static const uint8_t body[150];
    static char          name[TOPICS][16];
    struct msg           msg[TOPICS];
    (void)state;
    for (int i = 0; i < TOPICS; i++) {
        snprintf(name[i], sizeof name[i], "sensor/%d", i);
        msg[i] = (struct msg){.topic = str_of(name[i]), .body = {body, sizeof body}};
    }
    w = kit_writer(INT64_MAX);
    set_rule("#", 1, 0);
    for (int i = 0; i < ROUNDS; i++) {
        disk_put(&d, kit_seal(&w, msg, TOPICS, NULL, 0), now_ms(&d));
        if (i % 3 == 0)
            erase_after(0);
    }
    erase_after(0);
    erase_after(0);
    assert_in_range(disk_number(&d, "PRAGMA page_count") * 4096, 0, 80 * TOPICS * ROUNDS);
    disk_restart(&d);
    set_rule("#", 1, 0);
    assert_in_range(erase_after(0), 1, 2);
    assert_int_equal(store_writes(d.s).bytes, 0);
}

/* Broken if the file keeps its size after retention. */
static void
the_file_shrinks(void **state)
{
    (void)state;
    for (int i = 0; i < 8; i++)
        disk_put(&d, kit_batch_with(&w, 100, "b", 5000, NULL, 0), now_ms(&d));
    disk_restart(&d);
    assert_true(disk_bytes(&d, "") > 4000000);
    empty_the_log();
    erase_after(0);
    assert_in_range(disk_bytes(&d, "") + disk_bytes(&d, "-wal"), 0, 200000);
    assert_int_equal(find_latest(&d, "b"), ERR_OK);
}

/* ---- expiry and tombstones ---- */

/* Broken if an older retained message returns: at a peer, after a crash, or from a late broker. */
static void
erased_retained_messages_hide_older_ones(void **state)
{
    struct writer away = kit_writer(4);
    (void)state;
    publish("a/expired", RETAIN, "old");
    publish("a/deleted", RETAIN, "old");
    publish("a/expired", RETAIN EXPIRES, SECRET);
    publish("a/deleted", RETAIN, SECRET);
    erase_after(HOUR_MS);
    set_deletion("#", 4, 4);
    erase_after(0);
    expect_secret_gone();
    assert_int_equal(count_rows(&d, "latest"), 0);
    send_log_to_peer(COMMIT_BATCH);
    expect_history(&peer, "old,old,");
    assert_int_equal(count_rows(&peer, "retained"), 0);
    assert_int_equal(find_latest(&peer, "a/expired"), ERR_NOTFOUND);
    assert_int_equal(
        count_rows(&peer, "log WHERE kind IN ('expired', 'deleted') AND headers IS NULL"), 2);
    disk_stop(&d);
    disk_execute(&d, "DELETE FROM meta WHERE name = 'standing_lsn'");
    disk_start(&d);
    disk_put(&d, seal_one(&away, "a/deleted", RETAIN, "late"), now_ms(&d));
    assert_int_equal(count_rows(&d, "retained"), 0);
    publish("a/deleted", RETAIN, "new");
    assert_int_equal(count_rows(&d, "retained"), 1);
}

/* Broken if copies keep their bodies and topics, or if a broker that was away for longer than
 * retention keeps its older retained message. */
static void
copies_expire_after_retention(void **state)
{
    (void)state;
    publish("lamp", RETAIN, "old");
    send_log_to_peer(COMMIT_BATCH);
    publish("lamp", RETAIN EXPIRES, "new");
    publish("reply", EXPIRES, "x");
    publish("state", "", "x");
    empty_the_log();
    erase_after(0);
    erase_after(599000);
    assert_int_equal(count_rows(&d, "kept"), 3);
    erase_after(2000);
    for (int i = 0; i < 6; i++)
        store_tend(d.s, true);
    assert_int_equal(count_rows(&d, "kept") + count_rows(&d, "standing"), 1);
    assert_int_equal(count_rows(&d, "topics WHERE name NOT LIKE '$%'"), 1);
    struct read read = {.start = READ_KEPT, .bytes_max = 1};
    do {
        struct page  *p  = disk_read(&d, &read);
        struct writer by = {p->entry->mark.stream, p->entry->mark.seq, p->entry->lamport, {{0}}};
        struct batch *b  = kit_seal(&by, &(struct msg){.topic = p->entry->topic}, 1, NULL, 0);
        commit_batch(&peer, COMMIT_LATEST, b);
        read.lsn = p->lsn_next;
        blob_drop(b);
        page_drop(p);
    } while (read.lsn != 0);
    assert_int_equal(count_rows(&peer, "retained"), 0);
    assert_int_equal(count_rows(&peer, "topics"), 2);
}

/* Broken if an upgrade destroys messages for which the header was plain meta. */
static void
messages_from_before_expiry_are_not_erased(void **state)
{
    (void)state;
    publish("a", EXPIRES, "1");
    disk_stop(&d);
    disk_execute(&d, "DROP TABLE standing; DROP TABLE tombstones; PRAGMA user_version = 4");
    disk_start(&d);
    publish("a", EXPIRES, "2");
    erase_after(HOUR_MS);
    expect_history(&d, "1,");
}

/* ---- damage ---- */

/* Broken if a flipped bit erases a message for good, if a repair brings an erased one back, or if a
 * message stays damaged because the peer has erased it. */
static void
repairs_and_erased_messages(void **state)
{
    struct batch *b = seal_one(&w, "a", EXPIRES, "1");
    (void)state;
    commit_batch(&d, COMMIT_BATCH, b);
    send_log_to_peer(COMMIT_BATCH);
    disk_execute(&d, "UPDATE messages SET headers = replace(headers, '600', '200')");
    erase_after(300000);
    assert_int_equal(count_rows(&d, "log WHERE kind = 'message'"), 1);
    commit_batch(&d, COMMIT_REPAIR, b);
    erase_after(HOUR_MS);
    disk_execute(&d, "UPDATE messages SET digest = zeroblob(16), lamport = 9");
    commit_batch(&d, COMMIT_REPAIR, b);
    expect_history(&d, "");
    send_log_to_peer(COMMIT_REPAIR);
    expect_history(&peer, "1,");
    disk_execute(&peer, "UPDATE messages SET body = 'damaged'");
    send_log_to_peer(COMMIT_REPAIR);
    expect_history(&peer, "");
    blob_drop(b);
}

/* ---- deletions ---- */

/* Messages of many sizes, half of them retained, so that SQLite moves rows between pages. */
static void
publish_mixture(struct prng *random, int batches)
{
    enum { COUNT = 50 };
    static char secret[9000], harmless[sizeof secret], name[COUNT][32];
    struct msg  msg[COUNT];
    for (size_t i = 0; i < sizeof secret; i++)
        secret[i] = SECRET[i % strlen(SECRET)];
    while (batches-- > 0) {
        for (int i = 0; i < COUNT; i++) {
            bool   is_secret = prng_below(random, 3) == 0, is_retained = i % 2 == 0;
            size_t bytes = (size_t)prng_below(random, i == 1 ? sizeof secret : 600);
            snprintf(name[i], sizeof name[i], "%d/%s", (int)prng_below(random, 300),
                     is_secret ? SECRET : "x");
            msg[i] =
                (struct msg){.topic   = str_of(name[i]),
                             .headers = str_of(is_retained ? RETAIN : ""),
                             .body    = {(const uint8_t *)(is_secret ? secret : harmless), bytes}};
        }
        disk_put(&d, kit_seal(&w, msg, COUNT, NULL, 0), now_ms(&d));
    }
}

static int64_t
count_harmless(void)
{
    return count_rows(&d, "log WHERE topic LIKE '%/x' AND kind = 'message'") +
           count_rows(&d, "retained WHERE topic LIKE '%/x'") +
           count_rows(&d, "latest WHERE topic LIKE '%/x'");
}

static void
delete_from_mixture(void)
{
    struct prng random = {1};
    publish_mixture(&random, 60);
    empty_the_log();
    publish_mixture(&random, 30);
    int64_t harmless = count_harmless();
    disk_restart(&d);
    assert_true(has_secret(""));
    set_deletion("+/" SECRET, 1, w.next);
    assert_true(store_erase(d.s, clocks.wall));
    disk_restart(&d); /* in the middle of the pass */
    set_deletion("+/" SECRET, 1, w.next);
    erase_after(0);
    expect_secret_gone();
    assert_int_equal(count_harmless(), harmless);
    assert_int_equal(disk_number(&d, "SELECT sum(count - removed) FROM topics"),
                     count_rows(&d, "messages WHERE topic IS NOT NULL"));
    disk_restart(&d);
    set_deletion("+/" SECRET, 1, w.next);
    expect_secret_gone();
}

/* Broken if a deleted body or topic stays anywhere in the files, or if other messages go. */
static void
a_deletion_leaves_no_bytes(void **state)
{
    (void)state;
    delete_from_mixture();
}

/* The same in a file that cannot shrink, and in which an older release has left stale rows. */
LONG_TEST(a_deletion_wipes_an_older_file);
static void
a_deletion_wipes_an_older_file(void **state)
{
    (void)state;
    disk_stop(&d);
    disk_execute(&d, "PRAGMA secure_delete = OFF; PRAGMA auto_vacuum = NONE; VACUUM;"
                     "INSERT INTO notes VALUES ('k', '" SECRET "', 0); DELETE FROM notes");
    disk_start(&d);
    delete_from_mixture();
    assert_true(disk_number(&d, "PRAGMA freelist_count") > 0);
}

/* Broken if a covered message is written when it arrives later, or if an uncovered one is not. */
static void
covered_messages_arrive_deleted(void **state)
{
    struct batch *b = seal_one(&w, "a/" SECRET, RETAIN, SECRET);
    (void)state;
    set_deletion("a/#", 1, 2);
    erase_after(0);
    commit_batch(&d, COMMIT_LATEST, b);
    commit_batch(&d, COMMIT_BATCH, b);
    commit_batch(&d, COMMIT_REPAIR, b);
    publish("another", "", "2");
    publish("a", "", "3");
    expect_history(&d, "2,3,");
    expect_secret_gone();
    blob_drop(b);
}

/* Broken if the store claims that the bytes are gone while another program holds them in the WAL,
 * or if a deletion needs room for publishes. */
static void
a_deletion_waits_for_readers_but_not_for_room(void **state)
{
    struct commit_result result;
    sqlite3             *other;
    char                 path[128];
    (void)state;
    publish("a", "", SECRET);
    store_set_reserve(d.s, UINT64_MAX);
    disk_commit(&d, &(struct commit){.kind = COMMIT_PROBE}, 1, START_MS, &result);
    assert_int_equal(result.err, ERR_FULL);
    disk_path(&d, "", path);
    assert_int_equal(sqlite3_open(path, &other), SQLITE_OK);
    assert_int_equal(sqlite3_exec(other, "BEGIN; SELECT * FROM log", NULL, NULL, NULL), SQLITE_OK);
    set_deletion("a", 1, 1);
    erase_after(0);
    assert_int_equal(store_deletion_progress(d.s).phase, DELETION_WAL);
    sqlite3_close(other);
    erase_after(0);
    expect_secret_gone();
}

/* Broken if a failed write makes the pass skip messages, or makes the store refuse commits. */
LONG_TEST(a_pass_survives_failed_writes);
static void
a_pass_survives_failed_writes(void **state)
{
    struct prng random = {2};
    (void)state;
    for (int writes = 0; writes < 40; writes += 1 + writes / 4) {
        publish_mixture(&random, 1);
        int64_t harmless = count_harmless();
        set_deletion("+/" SECRET, 1, w.next - 1);
        kit_writes_left = writes;
        erase_after(0);
        kit_writes_left = -1;
        erase_after(0);
        expect_secret_gone();
        assert_int_equal(count_harmless(), harmless);
    }
}

static void
add_to_census(void *ctx, const struct entry *e, uint64_t bytes, bool is_copy)
{
    uint64_t *sum = ctx;
    sum[is_copy] += bytes - e->headers.n;
}

/* Broken if the census counts a message twice, or misses one that is only in a table of copies. */
static void
the_census_counts_each_message_once(void **state)
{
    uint64_t sum[2] = {0};
    (void)state;
    publish("lamp", RETAIN, "1");
    publish("lamp", "", "22");
    publish("door", RETAIN, "4444");
    empty_the_log();
    publish("gate", RETAIN, "88888888");
    publish("reply", EXPIRES, "erased");
    for (int i = 0; i < 17; i++)
        disk_put(&d, kit_batch(&w, 1000, "b"), now_ms(&d));
    erase_after(HOUR_MS);
    for (struct census_cursor at = {0}; !at.is_done;)
        assert_int_equal(store_census(d.r, &at, add_to_census, sum), ERR_OK);
    assert_int_equal(sum[false], 15 + 17000 * 20);
    assert_int_equal(sum[true], 12);
}

/* Sums the messages and the bytes by the first letter of their topic. */
static void
add_to_estimate(void *ctx, struct str topic, uint64_t messages, uint64_t bytes)
{
    uint64_t(*sum)[2] = ctx;
    sum[topic.p[0] - 'a'][0] += messages;
    sum[topic.p[0] - 'a'][1] += bytes;
}

/* Broken if an estimate misses a burst between its samples, or counts erased or deleted messages.
 */
static void
an_estimate_is_close_to_the_census(void **state)
{
    enum { ALL, BURST, CUT_BY_RULE, DELETED, TOPIC_COUNT, HEADER_BYTES = 35 };
    uint64_t             sum[TOPIC_COUNT][2] = {0};
    struct size_estimate at                  = {.run_rows = 2};
    (void)state;
    publish("all", "", "the first run begins here");
    publish("all", "", "and ends here");
    disk_put(&d, kit_batch_with(&w, 10, "burst", 50000, NULL, 0), now_ms(&d));
    for (int i = 0; i < 10; i++) {
        disk_put(&d, kit_batch(&w, 1000, "all"), now_ms(&d));
        disk_put(&d, kit_batch(&w, 1000, "cut"), now_ms(&d));
        disk_put(&d, kit_batch(&w, 1000, "deleted"), now_ms(&d));
    }
    disk_restart(&d);
    set_rule("cut", 2000, 0);
    set_deletion("deleted", 1, 15012);
    erase_after(0);
    while (!at.is_done)
        assert_int_equal(store_estimate(d.r, &at, add_to_estimate, sum), ERR_OK);
    store_estimate_fini(&at);
    assert_int_equal(at.lsn_end, 30013);
    assert_in_range(sum[ALL][0], 9500, 10002);
    assert_in_range(sum[ALL][1], 9500 * (20 + HEADER_BYTES / 2), 10500 * (20 + HEADER_BYTES / 2));
    assert_int_equal(sum[BURST][0], 10);
    assert_in_range(sum[BURST][1], 500000, 500000 + 10 * HEADER_BYTES);
    assert_in_range(sum[CUT_BY_RULE][0], 1900, 2100);
    assert_in_range(sum[DELETED][0], 4750, 5250);
}

/* Broken if messages from `lsn_end` on count twice, because the table has counted them meanwhile.
 */
static void
an_estimate_leaves_out_later_messages(void **state)
{
    uint64_t             sum[1][2] = {0};
    struct size_estimate at        = {.run_rows = 1};
    (void)state;
    for (int i = 0; i < 2; i++)
        disk_put(&d, kit_batch(&w, 1000, "all"), now_ms(&d));
    while (!at.is_done) {
        disk_restart(&d); /* brings the table up to date */
        assert_int_equal(store_estimate(d.r, &at, add_to_estimate, sum), ERR_OK);
        publish("all", "", "later");
    }
    store_estimate_fini(&at);
    assert_int_equal(at.lsn_end, 2001);
    assert_int_equal(sum[0][0], 2000);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, open_stores, close_stores)

int
main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(keep_leaves_the_newest_messages),
        TEST(no_rule_erases_the_retained_message),
        TEST(ages_do_not_follow_the_clock),
        TEST(a_reading_leaves_at_most_80_bytes),
        TEST(the_file_shrinks),
        TEST(erased_retained_messages_hide_older_ones),
        TEST(copies_expire_after_retention),
        TEST(messages_from_before_expiry_are_not_erased),
        TEST(repairs_and_erased_messages),
        TEST(a_deletion_leaves_no_bytes),
        TEST(a_deletion_wipes_an_older_file),
        TEST(covered_messages_arrive_deleted),
        TEST(a_deletion_waits_for_readers_but_not_for_room),
        TEST(a_pass_survives_failed_writes),
        TEST(the_census_counts_each_message_once),
        TEST(an_estimate_is_close_to_the_census),
        TEST(an_estimate_leaves_out_later_messages),
    };
    kit_quiet();
    return cmocka_run_group_tests(tests, NULL, NULL);
}
