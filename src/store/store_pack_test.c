/* Packs: every reader has to see the batches that were committed, also after damage. */
#include "store/store.h"

#include "core/types/types_retained.h"
#include "store/whole/whole.h"
#include "tests/store_kit.h"

enum { BATCHES = 200, RECEIVED = 1000 };

/* The second pack of stream 5, which has neighbours on both sides. */
#define THE_PACK " WHERE stream = 5 AND first = 66"

struct log_fixture {
    struct disk   disk;
    struct batch *batch[BATCHES];
    uint64_t      lsn[BATCHES], lsn_last;
};

static void
commit_batches(struct disk *d, struct batch *const *batch, uint32_t count)
{
    struct commit        *commit = mem_new(count * sizeof *commit);
    struct commit_result *result = mem_new(count * sizeof *result);
    for (uint32_t i = 0; i < count; i++)
        commit[i] = (struct commit){.kind = COMMIT_BATCH, .batch = batch[i]};
    disk_commit(d, commit, count, RECEIVED, result);
    assert_int_equal(result[count - 1].err, ERR_OK);
    mem_free(commit);
    mem_free(result);
}

/* One commit.  Stream 5 has single messages; every fourth batch is of stream 6, and has deps. */
static void
open_log(struct log_fixture *f, size_t body_bytes)
{
    struct writer a = kit_writer(5), b = kit_writer(6);
    disk_open(&f->disk, false);
    f->lsn_last = 0;
    for (uint32_t i = 0; i < BATCHES; i++) {
        struct mark dep = {a.stream, a.next - 1};
        a.lamport = b.lamport = 1 + 100 * i;
        f->batch[i]           = i % 4 == 3 ? kit_batch_with(&b, 1 + i % 3, "b", body_bytes, &dep, 1)
                                           : kit_batch_with(&a, 1, "a", body_bytes, NULL, 0);
        f->lsn[i]             = f->lsn_last + 1;
        f->lsn_last += f->batch[i]->count;
    }
    commit_batches(&f->disk, f->batch, BATCHES);
    assert_int_equal(disk_number(&f->disk, "SELECT count(*) FROM batches"), 7);
}

static void
close_log(struct log_fixture *f)
{
    for (uint32_t i = 0; i < BATCHES; i++)
        blob_drop(f->batch[i]);
    disk_close(&f->disk);
}

static struct page *
read_from(struct log_fixture *f, uint32_t index, uint32_t bytes_max)
{
    return disk_read(&f->disk, &(struct read){.lsn       = f->lsn[index],
                                              .lsn_last  = f->lsn_last,
                                              .bytes_max = bytes_max,
                                              .batches   = true});
}

static void
expect_batches(struct log_fixture *f, uint32_t index)
{
    while (index < BATCHES) {
        struct page *p = read_from(f, index, 1 << 20);
        assert_true(p->count > 0 && p->damage_count == 0);
        for (uint32_t i = 0; i < p->count; i++, index++) {
            assert_true(kit_same(p->batch[i], f->batch[index]));
            assert_int_equal(p->batch_lsn[i], f->lsn[index]);
        }
        page_drop(p);
    }
}

static void
ignore_fault(void *ctx, const char *line)
{
    (void)ctx;
    (void)line;
}

static void
ignore_progress(void *ctx, uint64_t done, uint64_t total)
{
    (void)ctx;
    (void)done;
    (void)total;
}

static uint64_t
count_faults(struct log_fixture *f)
{
    struct whole       *w;
    struct whole_report report;
    struct buf          problem;
    char                path[128];
    disk_path(&f->disk, "", path);
    buf_init(&problem, 0);
    assert_int_equal(whole_open(&w, path, WHOLE_SHARED, &problem), ERR_OK);
    const struct whole_observer quiet = {.fault = ignore_fault, .progress = ignore_progress};
    assert_int_equal(whole_check(w, &quiet, &report, &problem), ERR_OK);
    whole_close(w);
    buf_fini(&problem);
    return report.faults;
}

/* Repairs what a pull reports, as a peer would.  Returns the number of damaged batches. */
static uint32_t
repair_damage(struct log_fixture *f)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < BATCHES; i++) {
        struct page         *p = read_from(f, i, 1);
        struct commit_result result;
        if (p->damage_count > 0 && p->damage->stream == f->batch[i]->stream &&
            p->damage->first == f->batch[i]->first) {
            assert_int_equal(p->damage->last, batch_last(f->batch[i]));
            disk_commit(&f->disk, &(struct commit){.kind = COMMIT_REPAIR, .batch = f->batch[i]}, 1,
                        RECEIVED, &result);
            count++;
        }
        page_drop(p);
    }
    return count;
}

/* Broken if peers get other batches than were stored, or a start takes a pack for one batch. */
static void
interleaved_batches_are_read_back(void **state)
{
    struct log_fixture f;
    (void)state;
    open_log(&f, 20);
    expect_batches(&f, 0);
    disk_execute(&f.disk, "UPDATE streams SET head_stamp = 7");
    disk_restart(&f.disk);
    assert_int_equal(f.disk.found->stream[0].head, 150);
    expect_batches(&f, 101);
    assert_int_equal(count_faults(&f), 0);
    close_log(&f);
}

/* Broken if one flipped bit in a pack loses any batch, or if `verify` does not report it. */
static void
a_flipped_bit_in_a_pack_costs_nothing(void **state)
{
    static const char *const column[] = {"stream",        "first",   "last",        "lsn",
                                         "lamport_first", "wall_ms", "received_ms", "flags"};
    struct log_fixture       f;
    char                     sql[256];
    (void)state;
    open_log(&f, 20);
    disk_execute(&f.disk, "CREATE TABLE saved AS SELECT * FROM batches");
    for (int i = 0; i < 8 * 4 + 1; i++) {
        const char *name = column[i % 8];
        int         bit  = 2 << i / 8 * 3;
        if (i < 8 * 4)
            snprintf(sql, sizeof sql, "UPDATE batches SET %s = (%s | %d) - (%s & %d)" THE_PACK,
                     name, name, bit, name, bit);
        else /* the first batch seems to have deps */
            strcpy(sql, "UPDATE batches SET pack = CAST(substr(pack, 1, 16) || x'03' || "
                        "substr(pack, 18) AS BLOB)" THE_PACK);
        assert_int_equal(disk_execute(&f.disk, sql), 1);
        disk_restart(&f.disk);
        expect_batches(&f, 0);
        assert_true(count_faults(&f) > 0);
        disk_execute(&f.disk, "DELETE FROM batches; INSERT INTO batches SELECT * FROM saved");
    }
    close_log(&f);
}

/* Broken if one damaged message takes its neighbours along, or a peer cannot repair a pack. */
static void
damaged_messages_are_repaired(void **state)
{
    static const struct {
        const char *sql;
        uint32_t    damaged;
    } row[] = {
        {"UPDATE messages SET body = 'x' WHERE stream = 5 AND seq = 80", 1},
        {"UPDATE messages SET digest = zeroblob(16) WHERE stream = 5 AND seq = 80", 1},
        {"UPDATE messages SET wall_ms = 1 WHERE stream = 5 AND seq = 80", 1},
        {"DELETE FROM messages WHERE stream = 5 AND seq = 80", 1},
        {"DELETE FROM messages WHERE stream = 5 AND seq BETWEEN 80 AND 90", 64},
    };
    (void)state;
    for (size_t i = 0; i < sizeof row / sizeof *row; i++) {
        struct log_fixture f;
        open_log(&f, 20);
        disk_execute(&f.disk, row[i].sql);
        assert_true(count_faults(&f) > 0);
        assert_int_equal(repair_damage(&f), row[i].damaged);
        expect_batches(&f, 0);
        assert_int_equal(count_faults(&f), 0);
        close_log(&f);
    }
}

/* Broken if the gap for a lost pack hides the batches of another stream that lie in between. */
static void
a_lost_pack_costs_only_its_batches(void **state)
{
    struct log_fixture f;
    uint32_t           intact = 0;
    (void)state;
    open_log(&f, 20);
    disk_execute(&f.disk, "DELETE FROM batches" THE_PACK);
    for (uint64_t lsn = 1; lsn <= f.lsn_last;) {
        struct page *p = disk_read(&f.disk, &(struct read){.lsn       = lsn,
                                                           .lsn_last  = f.lsn_last,
                                                           .bytes_max = 1 << 20,
                                                           .batches   = true});
        for (uint32_t i = 0; i < p->count; i++)
            if (batch_is_gap(p->batch[i]))
                assert_true(p->batch[i]->first == 66 && p->batch[i]->gap_last == 129);
            else
                intact++;
        lsn = p->lsn_next;
        page_drop(p);
    }
    assert_int_equal(intact, BATCHES - 64);
    close_log(&f);
}

/* Broken if the batches that retention leaves of a pack can no longer be proved. */
static void
retention_stops_inside_a_pack(void **state)
{
    struct log_fixture f;
    (void)state;
    open_log(&f, 3000);
    struct retained *step = disk_retain(&f.disk, &(struct retention){.bytes = 900000}, RECEIVED);
    assert_non_null(step);
    uint32_t index = 0;
    while (index < BATCHES && f.lsn[index] < step->lsn_first)
        index++;
    retained_drop(step);
    assert_in_range(index, 8, 80);
    disk_restart(&f.disk);
    expect_batches(&f, index);
    assert_int_equal(count_faults(&f), 0);
    close_log(&f);
}

/* Broken if a reading of 150 bytes takes more than 230 bytes of the file. */
static void
a_reading_takes_little_room(void **state)
{
    enum { COMMITS = 100, READINGS = 300 };
    static const uint8_t body[150];
    struct disk          d;
    struct writer        w     = kit_writer(UINT64_C(0x7123456789abcdef));
    int64_t              pages = 0;
    (void)state;
    disk_open(&d, false);
    for (int round = 0; round <= COMMITS; round++) {
        struct batch *batch[READINGS];
        for (int i = 0; i < READINGS; i++) {
            char topic[32];
            snprintf(topic, sizeof topic, "house/%d", i % 200);
            struct msg m = {.topic   = str_of(topic),
                            .headers = i % 5 ? STR("") : STR(RETAIN_HEADER),
                            .body    = {body, sizeof body}};
            batch[i]     = kit_seal(&w, &m, 1, NULL, 0);
        }
        commit_batches(&d, batch, READINGS);
        for (int i = 0; i < READINGS; i++)
            blob_drop(batch[i]);
        if (round == 0)
            pages = disk_number(&d, "PRAGMA page_count");
    }
    pages = disk_number(&d, "PRAGMA page_count") - pages;
    assert_in_range(pages * 4096 / (COMMITS * READINGS), 150, 230);
    disk_close(&d);
}

int
main(void)
{
    const struct CMUnitTest test[] = {
        cmocka_unit_test(interleaved_batches_are_read_back),
        cmocka_unit_test(a_flipped_bit_in_a_pack_costs_nothing),
        cmocka_unit_test(damaged_messages_are_repaired),
        cmocka_unit_test(a_lost_pack_costs_only_its_batches),
        cmocka_unit_test(retention_stops_inside_a_pack),
        cmocka_unit_test(a_reading_takes_little_room),
    };
    kit_quiet();
    return cmocka_run_group_tests_name("store packs", test, NULL, NULL);
}
