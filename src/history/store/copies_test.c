/* Readings on their way out of a file: in an export, in a backup, or by a deletion. */
#include "history/store/bundle.h"
#include "history/store/deleted_rows.h"
#include "history/store/export.h"
#include "history/store/points.h"
#include "tests/readings_kit.h"

#define HOURS_SUM "SELECT total(sum) FROM statistics WHERE seconds = 3600"

enum { READINGS = 30000, TOPICS = 30, PAGE_BYTES = 4096 };

/* The topics "t/0" to "t/29" follow each other in time.  Returns the sum of their readings. */
static int64_t
open_filled(struct site *f)
{
    site_open(f, 400);
    for (uint64_t i = 0; i < READINGS; i++) {
        char           topic[32];
        struct reading r = {STR("x"), .number = (double)(prng_next(&(struct prng){i}) >> 48)};
        snprintf(topic, sizeof topic, "t/%d", (int)(i * TOPICS / READINGS));
        site_count(f, topic,
                   &(struct sample){START_MS - DAY_MS + (int64_t)i * 1000, .id = {1, i + 1},
                                    .lamport = i + 1, .message_ms = START_MS, .count = 1,
                                    .reading = &r});
    }
    return site_query(f, HOURS_SUM);
}

static bool
allow_all(const void *ctx, struct str topic)
{
    (void)ctx, (void)topic;
    return true;
}

static void
import_block(struct site *f, struct str topic, struct str block, uint64_t seq)
{
    struct buf           headers = {0}, body = {0}, bytes = {0};
    struct points_page   page;
    struct points_result result;
    buf_sayf(&headers, POINTS_TOPIC_HEADER "%.*s\n", STR_ARG(topic));
    varint_append_text(&body, block);
    varint_append_text(&bytes, topic);
    varint_append_text(&bytes, buf_str(&body));
    assert_false(points_check_page((struct str){bytes.p, bytes.n - 1}, &page));
    assert_true(points_check_page(buf_str(&bytes), &page));
    statistics_count(f->st, &(struct entry){.mark    = {2, seq},
                                            .lamport = seq,
                                            .wall    = f->now.wall,
                                            .topic   = STR(POINTS_TOPIC),
                                            .headers = buf_str(&headers),
                                            .body    = page.part->blocks});
    assert_true(statistics_find_points_result(f->st, hash64(buf_str(&headers)), &result));
    assert_true(result.changed_count > 0 && result.refused_count == 0);
    bytes.p[bytes.n - 1] ^= 1;
    assert_false(points_check_page(buf_str(&bytes), &page));
    buf_fini(&headers);
    buf_fini(&body);
    buf_fini(&bytes);
}

/* Broken if a reading was lost between two pages, or if an export kept quiet about bare rows. */
static void
an_import_of_an_export_gives_the_same_rows(void **state)
{
    (void)state;
    const struct topic_choice all  = {STR("#"), allow_all, NULL};
    struct export_page        page = {.times = SPAN_ALL};
    struct site               from, to;
    int64_t                   sum = open_filled(&from);
    uint64_t                  seq = 0, page_count = 0;
    site_open(&to, 400);
    for (; page_count == 0 || page.bookmark.n > 0; page_count++, buf_reset(&page.blocks)) {
        assert_int_equal(statistics_export(from.st, &all, &page), ERR_OK);
        assert_true(span_is_empty(page.bare));
        for (struct str rest = buf_str(&page.blocks), topic, block;
             varint_take_text(&rest, &topic) && varint_take_text(&rest, &block);)
            import_block(&to, topic, block, ++seq);
    }
    assert_true(page_count > 1);
    assert_int_equal(site_query(&to, HOURS_SUM), sum);
    statistics_count_value(from.st, STR("bare"), STR(""), START_MS, 1);
    assert_int_equal(statistics_export(from.st, &all, &page), ERR_OK);
    assert_true(page.bare.from == START_MS && page.bare.until == START_MS + HOUR_MS);
    page.bookmark.n = 1;
    assert_int_equal(statistics_export(from.st, &all, &page), ERR_INVALID);
    buf_fini(&page.bookmark);
    buf_fini(&page.blocks);
    site_close(&from);
    site_close(&to);
}

static void
ignore_fault(void *ctx, const char *line)
{
    (void)ctx, (void)line;
}

static struct bundle_report
check_file(const char *path)
{
    struct bundle_report found;
    struct buf           problem = {0};
    assert_int_equal(bundle_check(path, BUNDLE_PAGES, ignore_fault, NULL, &found, &problem),
                     ERR_OK);
    buf_fini(&problem);
    return found;
}

/* Makes what a backup has before its statistics are added. */
static void
begin_backup(const struct site *f, char path[sizeof f->path])
{
    sqlite3 *db;
    snprintf(path, sizeof f->path, "%s/backup.db", f->dir);
    assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, "CREATE TABLE messages (body)", NULL, NULL, NULL), SQLITE_OK);
    sqlite3_close(db);
}

static void
restore(struct site *f, const char *backup)
{
    site_stop(f);
    assert_int_equal(bundle_unpack(backup, f->path, true, &(struct buf){0}), ERR_OK);
    site_restart(f);
}

/* Broken if such a backup lost a row, or if its broker did not ask the peers for the readings. */
static void
a_peer_completes_a_backup_without_readings(void **state)
{
    (void)state;
    struct site f[2];
    char        backup[sizeof f->path];
    int64_t     sum = open_filled(f);
    site_open(&f[1], 400);
    begin_backup(f, backup);
    assert_false(bundle_may_lack_rows(f->path));
    assert_int_equal(bundle_block_bytes(f->path), statistics_status(f->st).block_bytes);
    assert_int_equal(bundle_pack_rows(f->path, backup, &(struct buf){0}), ERR_OK);
    assert_int_equal(check_file(backup).reading_count, 0);
    restore(&f[1], backup);
    assert_int_equal(site_query(&f[1], HOURS_SUM), sum);
    site_fetch(&f[1], f, 2, carry_faithfully, NULL);
    assert_int_equal(site_query(&f[1], HOURS_SUM), sum);
    assert_int_equal(check_file(f[1].path).reading_count, READINGS);
    site_close(&f[0]);
    site_close(&f[1]);
}

/* Spoils the type of the first page that has the bytes of the site's first block. */
static void
damage_block_page(struct site *f, const char *path)
{
    uint8_t       page[PAGE_BYTES];
    FILE         *file = fopen(path, "r+");
    sqlite3_stmt *q    = BIND(f->st, BLOCK_GET, 1);
    assert_true(file && keeper_next(f->st, q));
    const struct str block = keeper_text(q, 0);
    do
        assert_int_equal(fread(page, sizeof page, 1, file), 1);
    while (page[0] != 13 /* a leaf of a table */ || !memmem(page, sizeof page, block.p, block.n));
    sqlite3_reset(q);
    assert_int_equal(fseek(file, -PAGE_BYTES, SEEK_CUR), 0);
    assert_int_equal(fputc(0xff, file), 0xff);
    assert_int_equal(fclose(file), 0);
}

/* Broken if one bad page of a backup cost a row, or the readings of another page. */
static void
a_bad_page_of_a_backup_costs_only_its_block(void **state)
{
    (void)state;
    struct site f;
    char        backup[sizeof f.path];
    int64_t     sum = open_filled(&f);
    begin_backup(&f, backup);
    assert_int_equal(bundle_pack(f.path, backup, &(struct buf){0}), ERR_OK);
    assert_int_equal(check_file(backup).reading_count, READINGS);
    assert_false(bundle_needs_mending(backup));
    damage_block_page(&f, backup);
    assert_true(check_file(backup).faults > 0 && bundle_needs_mending(backup));
    assert_int_equal(bundle_mend(backup, false, &(struct buf){0}), ERR_OK);
    const struct bundle_report found = check_file(backup);
    assert_true(found.faults == 0 && found.damaged_blocks == 1);
    assert_int_equal(found.reading_count, READINGS - READINGS / TOPICS);
    restore(&f, backup);
    assert_int_equal(site_query(&f, HOURS_SUM), sum);
    site_close(&f);
}

/* Broken if a dry run miscounted the series, or did not name the oldest ones. */
static void
a_preview_names_what_a_deletion_would_remove(void **state)
{
    (void)state;
    const struct mark ids[] = {{1, READINGS}, {9, 1}};
    struct deletion   d     = {1, {START_MS}, DELETION_ANY_TIME, STR("t/+"), ids, .mark_count = 2};
    struct deletion_preview p;
    struct site             f;
    open_filled(&f);
    assert_int_equal(statistics_preview_deletion(f.st, &d, &p), ERR_OK);
    assert_true(p.series_count == TOPICS && p.named_count == PREVIEW_SERIES_MAX);
    assert_true(str_eq(p.named[0].topic, STR("t/0")) && str_eq(p.named[19].topic, STR("t/19")));
    assert_int_equal(p.times.until - p.times.from, READINGS * INT64_C(1000));
    d.filter = STR("");
    assert_int_equal(statistics_preview_deletion(f.st, &d, &p), ERR_OK);
    assert_true(p.series_count == 1 && p.unlocated_count == 1 &&
                str_eq(p.named->topic, STR("t/29")));
    site_close(&f);
}

static void
count_point(struct site *f, uint64_t seq, int64_t ms, int64_t message_ms, double value)
{
    struct reading r = {STR("x"), .number = value};
    site_count(f, "t",
               &(struct sample){ms, .id = {1, seq}, .lamport = seq, .message_ms = message_ms,
                                .is_point = true, .count = 1, .reading = &r});
}

static void
copy_rows(struct site *from, struct site *to, enum page_ties ties)
{
    struct buf         page = {0};
    struct page_result result;
    for (struct page_place place = {0}; place.part != PAGES_END; buf_reset(&page)) {
        assert_int_equal(statistics_write_page(from->st, SPAN_ALL, &place, PAGE_BYTES, &page),
                         ERR_OK);
        assert_int_equal(statistics_merge_page(to->st, buf_str(&page), ties, &result), ERR_OK);
    }
    buf_fini(&page);
}

/* Broken if a broker from an old backup kept the row of a point that was replaced since, or if the
 * row of a peer won against the broker's own readings. */
static void
a_complete_peer_corrects_a_bare_row_with_the_same_count(void **state)
{
    (void)state;
    struct site peer, restored;
    site_open(&peer, 400);
    site_open(&restored, 400);
    count_point(&peer, 2, START_MS - 100 * DAY_MS, START_MS, 7);
    statistics_count_value(restored.st, STR("t"), STR("x"), START_MS - 100 * DAY_MS, 3);
    copy_rows(&peer, &restored, TIES_STAY);
    assert_int_equal(site_query(&restored, HOURS_SUM), 3);
    copy_rows(&peer, &restored, TIES_YIELD);
    assert_int_equal(site_query(&restored, HOURS_SUM), 7);
    count_point(&restored, 3, START_MS - 100 * DAY_MS, START_MS, 9);
    copy_rows(&peer, &restored, TIES_YIELD);
    assert_int_equal(site_query(&restored, HOURS_SUM), 9);
    site_close(&peer);
    site_close(&restored);
}

/* Broken if the readings of an old backup, which stay until the clock has proven their age, brought
 * back a point that was replaced since. */
static void
a_complete_peer_corrects_readings_that_are_overdue(void **state)
{
    (void)state;
    struct site peer, restored;
    site_open(&peer, 30);
    site_open(&restored, 30);
    count_point(&restored, 1, START_MS - DAY_MS, START_MS, 3);
    count_point(&peer, 2, START_MS - DAY_MS, START_MS, 7);
    site_wait(&peer, 42 * DAY_MS);
    site_commit(&restored);
    restored.now.wall.ms += 42 * DAY_MS;
    site_restart(&restored);
    assert_int_equal(check_file(restored.path).reading_count, 1);
    copy_rows(&peer, &restored, TIES_YIELD);
    assert_int_equal(site_query(&restored, HOURS_SUM), 7);
    assert_int_equal(check_file(restored.path).reading_count, 0);
    site_close(&peer);
    site_close(&restored);
}

/* Broken if a broker from an old backup brought a replaced point back into the rows of its peer. */
static void
overdue_readings_of_a_peer_replace_no_bare_row(void **state)
{
    (void)state;
    struct site f[2], *restored = &f[1];
    site_open(f, 30);
    site_open(restored, 30);
    count_point(restored, 1, START_MS - DAY_MS, START_MS, 3);
    count_point(restored, 2, START_MS - DAY_MS + HOUR_MS, START_MS, 100);
    count_point(f, 3, START_MS - DAY_MS, START_MS, 7);
    site_wait(f, 42 * DAY_MS);
    site_commit(restored);
    restored->now.wall.ms += 42 * DAY_MS;
    site_restart(restored);
    site_fetch(f, f, 2, carry_faithfully, NULL);
    assert_int_equal(site_query(f, HOURS_SUM), 107);
    site_close(f);
    site_close(restored);
}

/* A broker must not report readings as lost while a peer's rows still contain them. */
static void
messages_that_a_peer_counted_long_ago_are_not_missed(void **state)
{
    (void)state;
    struct site f[2], *peer = &f[1];
    site_open(f, 30);
    site_open(peer, 30);
    count_point(peer, 1, START_MS, START_MS, 7);
    vector_reset(&peer->st->cursor); /* the stream retires */
    site_wait(peer, 42 * DAY_MS);
    holes_add(f->st, (struct id_range){1, 1, 1});
    f->st->state.skipped = 1;
    site_fetch(f, f, 2, carry_faithfully, NULL);
    assert_int_equal(statistics_status(f->st).hole_messages, 0);
    assert_int_equal(statistics_status(f->st).missed, 0);
    site_close(f);
    site_close(peer);
}

/* Broken if a deleted point stayed in the row of the current hour, which a peer had sent because
 * its clock was ahead. */
static void
a_deleted_point_leaves_the_row_of_an_open_hour(void **state)
{
    (void)state;
    const struct mark id = {1, 1};
    struct site       ahead, f;
    site_open(&ahead, 400);
    site_open(&f, 400);
    count_point(&ahead, 1, START_MS, START_MS, 7);
    count_point(&f, 1, START_MS, START_MS, 7);
    site_wait(&ahead, 2 * HOUR_MS);
    copy_rows(&ahead, &f, TIES_STAY);
    site_delete(
        &f, &(struct deletion){1, {START_MS}, DELETION_ANY_TIME, STR(""), &id, .mark_count = 1});
    site_wait(&f, 1);
    assert_int_equal(site_query(&f, "SELECT count(*) FROM statistics"), 0);
    site_close(&ahead);
    site_close(&f);
}

/* Broken if an old point lost its reading at once, because the broker that accepted it had started
 * in 1970. */
static void
a_point_from_an_unset_clock_ages_from_its_arrival(void **state)
{
    (void)state;
    struct site f;
    site_open(&f, 30);
    count_point(&f, 1, START_MS - 100 * DAY_MS, 100000, 7);
    site_wait(&f, 2 * DAY_MS);
    site_commit(&f);
    assert_int_equal(check_file(f.path).reading_count, 1);
    site_wait(&f, 30 * DAY_MS);
    site_commit(&f);
    assert_int_equal(check_file(f.path).reading_count, 0);
    site_close(&f);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_import_of_an_export_gives_the_same_rows),
        cmocka_unit_test(a_peer_completes_a_backup_without_readings),
        cmocka_unit_test(a_bad_page_of_a_backup_costs_only_its_block),
        cmocka_unit_test(a_preview_names_what_a_deletion_would_remove),
        cmocka_unit_test(a_complete_peer_corrects_a_bare_row_with_the_same_count),
        cmocka_unit_test(a_complete_peer_corrects_readings_that_are_overdue),
        cmocka_unit_test(overdue_readings_of_a_peer_replace_no_bare_row),
        cmocka_unit_test(messages_that_a_peer_counted_long_ago_are_not_missed),
        cmocka_unit_test(a_deleted_point_leaves_the_row_of_an_open_hour),
        cmocka_unit_test(a_point_from_an_unset_clock_ages_from_its_arrival),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
