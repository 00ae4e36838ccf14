/* Tests full blocks, bare rows, damage and limits, which the random histories of model_test.c do
 * not reach. */
#include "tests/readings_kit.h"

#include <unistd.h>

#define HOURS_SUM "SELECT total(sum) FROM statistics WHERE seconds = 3600"
#define BLOCK_COUNT "SELECT count(*) FROM statistics_blocks"
#define YESTERDAY_MS (START_MS - DAY_MS)

static void
count(struct site *f, const char *topic, uint64_t seq, int64_t ms, int64_t value)
{
    char body[32];
    snprintf(body, sizeof body, "%lld", (long long)value);
    statistics_count(f->st, &(struct entry){.mark    = {1, seq},
                                            .lamport = seq,
                                            .wall    = {ms},
                                            .topic   = str_of(topic),
                                            .body    = str_of(body)});
    assert_int_equal(vector_raise(&f->st->cursor, (struct mark){1, seq}), ERR_OK);
}

static void
import(struct site *f, uint64_t seq, int64_t ms, struct reading r)
{
    r.field = STR("");
    site_count(f, "t",
               &(struct sample){ms, .id = {1, seq}, .lamport = seq, .message_ms = START_MS,
                                .is_point = true, .count = 1, .reading = &r});
}

static void
delete_id(struct site *f, uint64_t seq)
{
    site_delete(f, &(struct deletion){seq, f->now.wall, DELETION_ANY_TIME, STR(""),
                                      &(struct mark){1, seq}, .mark_count = 1});
    site_wait(f, 0);
}

static size_t
count_samples(struct site *f, const char *topic, struct span times)
{
    struct samples list = {0};
    site_scan(f, topic, times, &list);
    size_t found = list.count;
    samples_fini(&list);
    return found;
}

/* Opens two sites, of which the first `filled` have the readings 1, 2 and 4, on a day each. */
static void
open_pair(struct site f[2], int filled)
{
    for (int i = 0; i < 2; i++) {
        site_open(&f[i], 400);
        for (int day = 0; i < filled && day < 3; day++)
            count(&f[i], "t", (uint64_t)day + 1, YESTERDAY_MS - day * DAY_MS, 1 << day);
        site_commit(&f[i]);
    }
}

static void
close_pair(struct site f[2])
{
    site_close(&f[0]);
    site_close(&f[1]);
}

/* ---- many readings ---- */

/* Each block covers the whole span.  The seq of a sample tells its time and its value. */
static void
check_overlapping_blocks(uint64_t span_ms)
{
    enum { SAMPLES = 40000 };
    struct site f[2];
    int64_t     sum = 0;
    open_pair(f, 0);
    for (uint64_t seq = 1; seq <= SAMPLES; seq++) {
        uint64_t random = prng_next(&(struct prng){seq});
        count(f, "t", seq, YESTERDAY_MS + (int64_t)(random % span_ms), (int64_t)(random >> 32));
        sum += (int64_t)(random >> 32);
    }
    site_fetch(&f[1], f, 2, carry_faithfully, NULL);
    for (int i = 0; i < 2; i++) {
        struct samples list = {0};
        assert_in_range(site_scan(&f[i], "t", SPAN_ALL, &list), 1, SAMPLES * 4 / 5);
        assert_int_equal(list.count, SAMPLES);
        for (const struct sample *s = list.at; s < list.at + list.count; s++) {
            uint64_t random = prng_next(&(struct prng){s->id.seq});
            assert_true(s == list.at || sample_compare(s - 1, s) < 0);
            assert_int_equal(s->ms, YESTERDAY_MS + (int64_t)(random % span_ms));
            assert_true(s->count == 1 && s->reading->number == (double)(random >> 32));
        }
        assert_int_equal(site_query(&f[i], HOURS_SUM), sum);
        samples_fini(&list);
    }
    close_pair(f);
}

/* Broken if a window that shrinks, or a page that is full, lost or repeated a sample. */
static void
overlapping_blocks_are_read_in_bounded_windows(void **state)
{
    (void)state;
    check_overlapping_blocks(10000);
}

/* Broken if a scan could not get past a time that has more samples than a window. */
static void
one_millisecond_can_fill_several_windows(void **state)
{
    (void)state;
    check_overlapping_blocks(1);
}

/* Broken if an old hour that a wrong clock has opened again had a step for only its new reading. */
static void
a_reopened_hour_counts_its_old_and_new_readings(void **state)
{
    (void)state;
    struct site f;
    site_open(&f, 400);
    count(&f, "t", 1, START_MS - 70 * DAY_MS, 1);
    site_commit(&f);
    site_wait(&f, 2 * HOUR_MS);
    f.now.wall.ms -= 365 * DAY_MS;
    site_wait(&f, 0);
    count(&f, "t", 2, START_MS - 70 * DAY_MS + 1, 2);
    assert_int_equal(site_query(&f, "SELECT max(sum) FROM statistics"), 3);
    site_close(&f);
}

/* Broken if rows were derived while a message was in its row, but not yet in the buffer. */
static void
the_message_that_overflows_the_buffer_stays_in_its_row(void **state)
{
    (void)state;
    struct site f;
    site_open(&f, 400);
    holes_add(f.st, (struct id_range){1, 1, BLOCK_SAMPLES_MAX});
    for (uint64_t seq = 1; seq <= BLOCK_SAMPLES_MAX + 1; seq++)
        count(&f, "t", seq, YESTERDAY_MS + (seq == 1 ? HOUR_MS : 0), 1);
    assert_int_equal(site_query(&f, HOURS_SUM), BLOCK_SAMPLES_MAX + 1);
    site_close(&f);
}

/* Broken if a flood cost the readings of another topic, its own newest ones, or any row. */
static void
the_largest_topic_pays_and_blocks_go_before_rows(void **state)
{
    (void)state;
    enum { DAYS = 20, FLOOD = 1500 };
    struct site f;
    struct prng random = {1};
    uint64_t    seq    = 0;
    site_open(&f, 400);
    for (int64_t day = DAYS; day > 0; day--) {
        for (char quiet[] = "a"; quiet[0] <= 'h'; quiet[0]++)
            count(&f, quiet, ++seq, START_MS - (DAYS + day) * DAY_MS, 1);
        for (int i = 0; i < FLOOD; i++)
            count(&f, "flood", ++seq, START_MS - day * DAY_MS + i,
                  (int64_t)(prng_next(&random) >> 32));
    }
    int64_t                        sum    = site_query(&f, HOURS_SUM);
    const struct statistics_status before = statistics_status(f.st);
    f.settings.bytes_max                  = before.file_bytes - before.block_bytes / 2;
    site_restart(&f);
    assert_in_range(statistics_status(f.st).file_bytes, 1, f.settings.bytes_max);
    for (char quiet[] = "a"; quiet[0] <= 'h'; quiet[0]++)
        assert_int_equal(count_samples(&f, quiet, SPAN_ALL), DAYS);
    assert_in_range(count_samples(&f, "flood", SPAN_ALL), 5 * FLOOD, 15 * FLOOD);
    assert_int_equal(count_samples(&f, "flood", (struct span){START_MS - 5 * DAY_MS, START_MS}),
                     5 * FLOOD);
    f.settings.disk_bytes = 2;
    site_wait(&f, 0);
    assert_int_equal(site_query(&f, BLOCK_COUNT), 0);
    assert_int_equal(site_query(&f, HOURS_SUM), sum);
    site_close(&f);
}

/* ---- series without rows ---- */

/* Broken if a series went with the old ones, because its fetched readings had no rows yet. */
static void
a_fetched_series_survives_the_removal_of_old_rows(void **state)
{
    (void)state;
    struct site f;
    site_open(&f, 400);
    statistics_count_value(f.st, STR("old"), STR(""), START_MS - 400 * DAY_MS, 1);
    site_commit(&f);
    holes_add(f.st, (struct id_range){1, 1, 100});
    f.now = (struct clocks){{START_MS + DAY_MS}, f.now.boot_ms + DAY_MS, true};
    for (char topic[] = "a"; topic[0] <= 'j'; topic[0]++) {
        count(&f, topic, (uint64_t)topic[0] - 'a' + 1, YESTERDAY_MS, 10);
        site_step(&f);
    }
    assert_int_equal(site_query(&f, HOURS_SUM), 100);
    site_close(&f);
}

/* Broken if a series whose only number was hidden stayed without rows when the import is undone. */
static void
a_hidden_number_returns_with_its_series(void **state)
{
    (void)state;
    struct site f;
    site_open(&f, 400);
    count(&f, "t", 1, YESTERDAY_MS, 5);
    for (uint64_t seq = 2; seq <= 3; seq++)
        import(&f, seq, YESTERDAY_MS, (struct reading){.text = STR("heat"), .kind = READING_TEXT});
    delete_id(&f, 2);
    assert_int_equal(site_query(&f, HOURS_SUM), 0);
    delete_id(&f, 3);
    assert_int_equal(site_query(&f, HOURS_SUM), 5);
    site_close(&f);
}

/* ---- bare rows ---- */

/* Gives the site a file of version 1, whose only row counts the messages 1 to 3 with a sum of 7. */
static void
start_from_version_1(struct site *f)
{
    static const char rows[] =
        "PRAGMA application_id = 0x48727374; PRAGMA user_version = 1;"
        "CREATE TABLE statistics_late (step);"
        "INSERT INTO statistics_state VALUES ('cluster', 'c'), ('version', 1), ('cursor', x'0103');"
        "INSERT INTO statistics_series VALUES (1, 't', NULL, 19999, 19999, 0), (2, 't', '', 19999, "
        "19999, 0);"
        "INSERT INTO statistics_hours VALUES (19999, 2, 0, 3, 1, 4, 7, 4, 0)";
    const char *additions = strstr(statistics_schema, "CREATE TABLE statistics_blocks");
    char *tables = sqlite3_mprintf("%.*s", (int)(additions - statistics_schema), statistics_schema);
    sqlite3 *db;
    site_stop(f);
    assert_int_equal(unlink(f->path), 0);
    assert_int_equal(sqlite3_open(f->path, &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, tables, NULL, NULL, NULL), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, rows, NULL, NULL, NULL), SQLITE_OK);
    sqlite3_close(db);
    sqlite3_free(tables);
    site_restart(f);
    assert_int_equal(site_query(f, "PRAGMA user_version"), 2);
}

/* Broken if an incomplete hour of readings changes a bare row, or a complete one does not. */
static void
an_upgraded_row_stays_until_all_its_readings_are_there(void **state)
{
    (void)state;
    struct site f[2];
    open_pair(f, 0);
    start_from_version_1(f);
    count(f, "t", 4, YESTERDAY_MS + 4, 8);
    for (int seq = 3; seq > 0; seq--) {
        assert_int_equal(site_query(f, "SELECT max(first) FROM statistics_hours"), -1);
        count(&f[1], "t", (uint64_t)seq, YESTERDAY_MS + seq, 1 << (seq - 1));
        site_fetch(f, f, 2, carry_faithfully, NULL);
        assert_int_equal(site_query(f, HOURS_SUM), 15);
    }
    assert_int_equal(site_query(f, "SELECT max(first) FROM statistics_hours"), 1);
    close_pair(f);
}

/* Broken if a repeated import outweighed a bare row, or if a deleted reading stayed in one. */
static void
a_bare_row_resists_a_point_but_not_a_deletion(void **state)
{
    (void)state;
    struct site f;
    site_open(&f, 400);
    start_from_version_1(&f);
    for (uint64_t seq = 4; seq < 10; seq++)
        import(&f, seq, YESTERDAY_MS, (struct reading){.number = 100});
    count(&f, "t", 3, YESTERDAY_MS + 3, 4);
    assert_int_equal(site_query(&f, HOURS_SUM), 7);
    delete_id(&f, 3);
    assert_int_equal(site_query(&f, HOURS_SUM), 100);
    site_close(&f);
}

/* ---- damage ---- */

#define DAMAGE_A_BLOCK                                                                             \
    "UPDATE statistics_blocks SET data = zeroblob(length(data)) WHERE day = 19998"

/* Broken if a damaged block cost a row or another block, or if no peer was asked for it. */
static void
a_peer_replaces_a_damaged_block(void **state)
{
    (void)state;
    struct site f[2];
    open_pair(f, 2);
    site_query(f, DAMAGE_A_BLOCK);
    assert_int_equal(count_samples(f, "t", SPAN_ALL), 2);
    assert_int_equal(site_query(f, HOURS_SUM), 7);
    site_fetch(f, f, 2, carry_faithfully, NULL);
    assert_int_equal(count_samples(f, "t", SPAN_ALL), 3);
    assert_int_equal(site_query(f, HOURS_SUM), 7);
    assert_int_equal(statistics_status(f->st).damaged_blocks, 1);
    close_pair(f);
}

/* Broken if one damaged block made a broker keep quiet about the rest of a retired stream. */
static void
the_neighbours_of_a_damaged_block_reach_a_new_peer(void **state)
{
    (void)state;
    struct site f[2];
    open_pair(f, 1);
    site_query(f, DAMAGE_A_BLOCK);
    assert_int_equal(count_samples(f, "t", SPAN_ALL), 2);
    site_fetch(&f[1], f, 2, carry_faithfully, NULL);
    assert_int_equal(count_samples(&f[1], "t", SPAN_ALL), 2);
    close_pair(f);
}

/* Broken if the new file lacked an intact block, hid it from a peer, or if the only copy of a
 * damaged block was removed. */
static void
the_blocks_of_a_damaged_file_are_copied(void **state)
{
    (void)state;
    for (size_t bad_count = 0; bad_count <= 1; bad_count++) {
        struct site f[2];
        open_pair(f, 1);
        if (bad_count > 0)
            site_query(f, DAMAGE_A_BLOCK);
        site_query(f, "DROP TABLE statistics_ids");
        site_restart(f);
        assert_int_equal(site_query(f, HOURS_SUM), 7);
        assert_int_equal(statistics_status(f->st).kept_file_count, bad_count);
        site_fetch(&f[1], f, 2, carry_faithfully, NULL);
        for (int i = 0; i < 2; i++)
            assert_int_equal(count_samples(&f[i], "t", SPAN_ALL), 3 - bad_count);
        close_pair(f);
    }
}

static bool
file_has_text(const struct site *f, const char *suffix, struct str text)
{
    static uint8_t bytes[1 << 20];
    char           path[sizeof f->path + sizeof "-wal"];
    snprintf(path, sizeof path, "%s%s", f->path, suffix);
    FILE *file = fopen(path, "rb");
    assert_non_null(file);
    size_t length = fread(bytes, 1, sizeof bytes, file);
    assert_true(feof(file));
    fclose(file);
    return str_holds((struct str){bytes, length}, text);
}

/* Broken if a later commit wrote a deleted text again, from the unused part of a cached page. */
static void
erased_bytes_do_not_return(void **state)
{
    (void)state;
    struct site f;
    site_open(&f, 400);
    count(&f, "secret", 1, YESTERDAY_MS, 1);
    int64_t page =
        site_query(&f, "SELECT rootpage FROM sqlite_schema WHERE name = 'statistics_state'");
    site_stop(&f);
    /* SQLite may leave such a copy when it balances a tree.  Each commit changes this page. */
    FILE *file = fopen(f.path, "r+b");
    assert_non_null(file);
    assert_int_equal(fseek(file, (long)(page - 1) * 4096 + 1024, SEEK_SET), 0);
    assert_true(fputs("secret", file) >= 0);
    assert_int_equal(fclose(file), 0);
    site_restart(&f);
    delete_id(&f, 1);
    assert_false(file_has_text(&f, "", STR("secret")));
    count(&f, "t", 2, YESTERDAY_MS, 1);
    site_commit(&f);
    assert_false(file_has_text(&f, "-wal", STR("secret")));
    site_close(&f);
}

/* ---- frames ---- */

/* Broken if a peer that has not heard of a deletion brought its reading back. */
static void
a_deleted_reading_is_not_fetched(void **state)
{
    (void)state;
    struct site f[2];
    open_pair(f, 1);
    delete_id(&f[1], 2);
    site_fetch(&f[1], f, 2, carry_faithfully, NULL);
    assert_int_equal(site_query(&f[1], HOURS_SUM), 5);
    close_pair(f);
}

/* Adds a block of the topic "forged" to each answer. */
static void
carry_with_block(struct site *asker, struct site *peer, struct str question, void *block)
{
    struct buf answer = {0};
    statistics_answer(peer->st, question, &(struct vector){0}, &answer);
    varint_append_text(&answer, STR("forged"));
    varint_append_text(&answer, buf_str(block));
    statistics_take_answer(asker->st, peer->settings.nonce, buf_str(&answer));
    buf_fini(&answer);
}

/* Broken if the broker stored a peer's block as it is, although it has to leave out or split some
 * of it. */
static void
a_fetched_block_obeys_the_rules_of_this_broker(void **state)
{
    (void)state;
    enum { PLAIN, FOREIGN_ID, DELETED_ID, NEXT_DAY, UNKEPT_TEXT, CASE_COUNT };
    for (int fault = PLAIN; fault < CASE_COUNT; fault++) {
        struct reading r[] = {{STR("x"), .number = 8},
                              {STR("x"), .text = STR("off"), .kind = READING_TEXT}};
        struct sample  s[] = {{YESTERDAY_MS - DAY_MS, .id = {1, 1}, .count = 1, .reading = &r[0]},
                              {YESTERDAY_MS - 1, .id = {1, 2}, .count = 1, .reading = &r[1]}};
        struct site    f[2];
        struct buf     block = {0};
        struct samples kept  = {0};
        open_pair(f, 1);
        s[1].id.stream += fault == FOREIGN_ID;
        s[1].ms += fault == NEXT_DAY;
        f[1].settings.keeps_texts = fault != UNKEPT_TEXT;
        delete_id(&f[1], fault == DELETED_ID ? 2 : 3);
        assert_int_equal(block_encode(f->st->coder, s, 2, &block), 2);
        site_fetch(&f[1], f, 2, carry_with_block, &block);
        site_scan(&f[1], "forged", SPAN_ALL, &kept);
        assert_int_equal(kept.count, fault == FOREIGN_ID || fault == DELETED_ID ? 1 : 2);
        if (kept.count == 2)
            assert_true(
                kept.at[1].reading->kind == READING_TEXT &&
                str_eq(kept.at[1].reading->text, str_of(fault == UNKEPT_TEXT ? "" : "off")));
        assert_int_equal(site_query(&f[1], HOURS_SUM " AND topic = 'forged'"), 8);
        samples_fini(&kept);
        buf_fini(&block);
        close_pair(f);
    }
}

enum { LONG_DAY_SAMPLES = 8 * BLOCK_SAMPLES_MAX };

/* These samples fill several pages.  Hours lie across their blocks, and the field "late" begins
 * with the third block. */
static void
count_long_day(struct site *f)
{
    for (uint64_t i = 0; i < LONG_DAY_SAMPLES; i++) {
        struct reading r[] = {{STR("x"), .number = (double)(prng_next(&(struct prng){i}) >> 36)},
                              {STR("late"), .number = (double)i}};
        int64_t        ms  = time_floor(YESTERDAY_MS, DAY_MS) + (int64_t)i * 1000;
        site_count(f, "t",
                   &(struct sample){ms, .id = {1, i + 1}, .lamport = i + 1, .message_ms = ms,
                                    .count = i < 2 * BLOCK_SAMPLES_MAX ? 1 : 2, .reading = r});
    }
}

/* Broken if the rows of fetched blocks lacked a neighbouring block or the broker's own readings. */
static void
fetched_blocks_give_the_rows_that_counting_gives(void **state)
{
    (void)state;
    /* These lie between two blocks, within one, and behind the last one. */
    const int64_t     own_seconds[] = {BLOCK_SAMPLES_MAX, 4 * BLOCK_SAMPLES_MAX + 4000,
                                       LONG_DAY_SAMPLES + 9};
    const char *const checks[]      = {
             "SELECT sum(count * (step % 288 + 1) + sum) FROM statistics_steps",
             "SELECT sum(count * (hour + 1) + sum) FROM statistics_hours",
             "SELECT sum(covered_ms + first + length(runs)) FROM statistics_hours"};
    struct site f[2], counter;
    open_pair(f, 0);
    site_open(&counter, 400);
    count_long_day(f);
    count_long_day(&counter);
    for (uint64_t i = 0; i < 3; i++) {
        struct reading r  = {STR("x"), .number = 7};
        int64_t        ms = time_floor(YESTERDAY_MS, DAY_MS) + own_seconds[i] * 1000 - 500;
        struct sample  s  = {ms,         .id = {2, i + 1}, .lamport = i + 1, .message_ms = ms,
                             .count = 1, .reading = &r};
        site_count(&counter, "t", &s);
        site_count(&f[1], "t", &s);
    }
    site_commit(&counter);
    site_wait(&counter, 2 * HOUR_MS); /* tidying gives its rows their figures */
    site_fetch(&f[1], f, 2, carry_faithfully, NULL);
    for (int i = 0; i < 3; i++)
        assert_int_equal(site_query(&f[1], checks[i]), site_query(&counter, checks[i]));
    site_close(&counter);
    close_pair(f);
}

/* Asks ahead as the server does, and damages the page with which it first does so. */
static void
carry_ahead(struct site *asker, struct site *peer, struct str question, void *ahead_count)
{
    struct buf answer = {0}, next = {0};
    for (; question.n > 0; question = buf_str(&next)) {
        buf_reset(&answer);
        statistics_answer(peer->st, question, &(struct vector){0}, &answer);
        buf_reset(&next);
        statistics_ask_ahead(asker->st, peer->settings.nonce, buf_str(&answer), &next);
        if (next.n > 0 && ++*(int *)ahead_count == 1)
            answer.p[answer.n - 1] ^= 1;
        statistics_take_answer(asker->st, peer->settings.nonce, buf_str(&answer));
    }
    buf_fini(&answer);
    buf_fini(&next);
}

/* Broken if the answer to an early question made the broker skip a page that it has refused. */
static void
a_refused_page_is_fetched_again_after_asking_ahead(void **state)
{
    (void)state;
    struct site f[2];
    int         ahead_count = 0;
    open_pair(f, 0);
    count_long_day(f);
    site_fetch(&f[1], f, 2, carry_ahead, &ahead_count);
    assert_true(ahead_count > 1);
    assert_int_equal(count_samples(&f[1], "t", SPAN_ALL), LONG_DAY_SAMPLES);
    assert_int_equal(site_query(&f[1], HOURS_SUM), site_query(f, HOURS_SUM));
    close_pair(f);
}

/* Delivers each question only when the asker has sent the next one. */
static void
carry_slowly(struct site *asker, struct site *peer, struct str question, void *previous)
{
    carry_faithfully(asker, peer, buf_str(previous), NULL);
    buf_reset(previous);
    assert_int_equal(buf_add(previous, question), ERR_OK);
}

/* Broken if a link on which a page takes longer than the timeout never got one through. */
static void
an_answer_counts_after_its_question_was_repeated(void **state)
{
    (void)state;
    struct site f[2];
    struct buf  previous = {0};
    open_pair(f, 1);
    site_fetch(&f[1], f, 2, carry_slowly, &previous);
    assert_int_equal(site_query(&f[1], HOURS_SUM), 7);
    buf_fini(&previous);
    close_pair(f);
}

static void
garble(struct buf *frame, struct prng *random)
{
    size_t at = (size_t)prng_below(random, 2 * frame->n + 1);
    if (at < frame->n && prng_below(random, 4) == 0)
        frame->n = at;
    else if (at < frame->n)
        frame->p[at] = (uint8_t)prng_next(random);
}

static void
carry_garbled(struct site *asker, struct site *peer, struct str question, void *random)
{
    struct buf copy = {0}, answer = {0};
    assert_int_equal(buf_add(&copy, question), ERR_OK);
    garble(&copy, random);
    statistics_answer(peer->st, buf_str(&copy), &(struct vector){0}, &answer);
    garble(&answer, random);
    statistics_take_answer(asker->st, peer->settings.nonce, buf_str(&answer));
    buf_fini(&copy);
    buf_fini(&answer);
}

/* Broken if any byte of a frame could crash a broker, damage its file, or double a reading. */
static void
garbled_frames_do_no_harm(void **state)
{
    (void)state;
    struct site f[2];
    struct prng random = {1};
    open_pair(f, 1);
    for (int i = 0; i < 150; i++) {
        holes_add(f[1].st, (struct id_range){1, 1, 3});
        site_fetch(&f[1], f, 2, carry_garbled, &random);
        assert_true(f[0].st->failure == ERR_OK && f[1].st->failure == ERR_OK);
    }
    site_restart(&f[1]);
    assert_int_equal(site_query(&f[1], HOURS_SUM " AND topic = 't'"), 7);
    close_pair(f);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(overlapping_blocks_are_read_in_bounded_windows),
        cmocka_unit_test(one_millisecond_can_fill_several_windows),
        cmocka_unit_test(a_reopened_hour_counts_its_old_and_new_readings),
        cmocka_unit_test(the_message_that_overflows_the_buffer_stays_in_its_row),
        cmocka_unit_test(the_largest_topic_pays_and_blocks_go_before_rows),
        cmocka_unit_test(a_fetched_series_survives_the_removal_of_old_rows),
        cmocka_unit_test(a_hidden_number_returns_with_its_series),
        cmocka_unit_test(an_upgraded_row_stays_until_all_its_readings_are_there),
        cmocka_unit_test(a_bare_row_resists_a_point_but_not_a_deletion),
        cmocka_unit_test(a_peer_replaces_a_damaged_block),
        cmocka_unit_test(the_neighbours_of_a_damaged_block_reach_a_new_peer),
        cmocka_unit_test(the_blocks_of_a_damaged_file_are_copied),
        cmocka_unit_test(erased_bytes_do_not_return),
        cmocka_unit_test(a_deleted_reading_is_not_fetched),
        cmocka_unit_test(a_fetched_block_obeys_the_rules_of_this_broker),
        cmocka_unit_test(fetched_blocks_give_the_rows_that_counting_gives),
        cmocka_unit_test(a_refused_page_is_fetched_again_after_asking_ahead),
        cmocka_unit_test(an_answer_counts_after_its_question_was_repeated),
        cmocka_unit_test(garbled_frames_do_no_harm),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
