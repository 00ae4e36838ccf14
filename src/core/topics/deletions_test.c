#include "core/topics/deletions.h"

#include "base/blob.h"
#include "base/mem.h"
#include "core/topics/alarm_topic.h"
#include "core/types/types_points.h"
#include "tests/unit.h"

#include <stdio.h>

#define S1 "0000000000000001-"
#define S2 "0000000000000002-"
#define DELAYED "record: delay/1\n"

/* Adds a record to the set.  Returns the number of deletions that are replaced. */
static size_t
add(struct deletions **set, unsigned id, const char *body)
{
    char       key[DELETION_KEY_BYTES];
    struct buf replaced;
    buf_init(&replaced, 0);
    snprintf(key, sizeof key, DELETION_RECORDS "%016x", id);
    const struct record rows[] = {{.key = STR("mqtt/1"), .body = STR("#\n\n" S1 "99")},
                                  {.key = str_of(key), .mark = {id, 1}, .body = str_of(body)}};
    struct deletions   *old    = *set;
    *set                       = deletions_add(old, rows, 2, &replaced);
    size_t count               = replaced.n / DELETION_KEY_BYTES;
    blob_drop(old);
    buf_fini(&replaced);
    return count;
}

static const struct {
    bool        is_covered;
    struct mark mark;
    int64_t     ms;
    const char *topic, *headers, *body;
} coverings[] = {
    {true, {1, 5}, 0, "cars/7/position", "", ""},
    {true, {1, 1}, 0, "cars/7", "", ""},
    {false, {1, 6}, 0, "cars/7/position", "", ""},
    {false, {3, 1}, 0, "cars/7/position", "", ""},
    {false, {1, 5}, 0, "cars/70", "", ""},
    {false, {1, 0}, 0, "cars/7", "", ""},
    {true, {2, 1}, 99, "/log", "", ""},
    {false, {2, 1}, 100, "/log", "", ""},
    {false, {1, 1}, 99, "/log", "", ""},
    {true, {1, 1}, 0, "door", "", ""},
    {false, {1, 1}, 0, "door/bell", "", ""},
    {true, {2, 20}, 0, "any", "", ""},
    {false, {2, 19}, 0, "any", "", ""},
    {false, {2, 20}, 0, "", "", ""},
    {true, {3, 1}, 0, "door", "a: b\nmeta-delayed-id: " S1 "5\n", ""},
    {false, {3, 1}, 0, "door", "meta-delayed-id: x\nmeta-delayed-id: " S1 "6\n", ""},
    {true, {3, 1}, 0, "$dead/g/door", "meta-dead-id: " S1 "5\n", ""},
    {true, {3, 1}, 0, "$dead/g/any", "meta-dead-id: " S2 "20\n", ""},
    {false, {3, 1}, 0, "any", "meta-dead-id: " S2 "20\n", ""},
    {false, {3, 1}, 0, "$dead/g/door", "meta-dead-id: " S1 "6\n", ""},
    {true, {1, 1}, 0, "$again/g/door", "", ""},
    {true, {1, 1}, 0, "$dead/g", "meta-dead-topic: door\n", ""},
    {false, {1, 1}, 0, "$dead/g", "meta-dead-topic: cars/7/#\n", ""},
    {false, {1, 1}, 0, "$dead/g", "", ""},
    {true, {1, 5}, 0, "$names/cars/7", "", ""},
    {false, {1, 6}, 0, "$names/cars/7", "", ""},
    {false, {1, 5}, 0, "$names/cars", "", ""},
    {false, {2, 1}, 99, "$names//log", "", ""},
    {true, {1, 5}, 0, "$imports/1/door", "", ""},
    {false, {1, 5}, 0, "$imports/door", "", ""},
    {true, {3, 1}, 0, "$dead/g/$names/door", "meta-dead-id: " S1 "5\n", ""},
    {true, {1, 1}, 0, RECORD_TOPIC, DELAYED, "9 11 0 $names/dooropen"},
    {true, {1, 1}, 0, RECORD_TOPIC, DELAYED, "9 4 0 dooropen"},
    {false, {1, 1}, 0, RECORD_TOPIC, DELAYED, "9 3 0 dooropen"},
    {false, {2, 20}, 0, RECORD_TOPIC, DELAYED, "9 0 0 door"},
    {false, {2, 20}, 0, RECORD_TOPIC, DELAYED, "9 5 0 door"},
    {false, {2, 20}, 0, RECORD_TOPIC, DELAYED, "9 4 1 door"},
    {false, {2, 20}, 0, RECORD_TOPIC, DELAYED, ""},
    {false, {2, 20}, 0, RECORD_TOPIC, "record: user/1\n", "9 4 0 door"},
    {false, {2, 20}, 0, "$hearsay/erased/00", "", ""},
};

/* Broken if a deletion misses a message or one of its copies, or hits any other message. */
static void
a_deletion_covers_what_it_names(void **state)
{
    struct deletions *set = NULL;
    (void)state;
    add(&set, 1, "cars/7/#\n\n" S1 "5");
    add(&set, 2, "+/log\n100\n" S2 "5");
    add(&set, 3, "door\n\n" S1 "5," S2 "5");
    assert_true(deletions_concern(set, STR("door")) && deletions_concern(set, STR("$dead/g")) &&
                deletions_concern(set, STR(RECORD_TOPIC)));
    assert_false(deletions_concern(set, STR("any")));
    assert_false(deletions_cover(set, &(struct entry){.mark = {1, 1}, .topic = STR("any")}));
    add(&set, 4, "\n\n" S2 "20," S2 "30");
    add(&set, 5, "\n\n" S2 "10," S2 "20");
    assert_true(deletions_concern(set, STR("any")) && set->id_count == 3);
    for (size_t i = 0; i < sizeof coverings / sizeof *coverings; i++) {
        const struct entry e = {.mark    = coverings[i].mark,
                                .wall    = {coverings[i].ms},
                                .topic   = str_of(coverings[i].topic),
                                .headers = str_of(coverings[i].headers),
                                .body    = str_of(coverings[i].body)};
        if (deletions_cover(set, &e) != coverings[i].is_covered)
            fail_msg("case %zu", i);
    }
    blob_drop(set);
}

/* Broken if a broker that returns finds only one of two kinds, or if the kinds are mixed up. */
static void
a_deletion_replaces_only_its_own_kind(void **state)
{
    struct deletions *set = NULL;
    (void)state;
    add(&set, 1, "t/a\n\n" S1 "5");
    assert_int_equal(add(&set, 2, "t/#\n\n" S1 "6\nmessages-only"), 0);
    assert_int_equal(add(&set, 3, "t/#\n\n" S1 "7\nmessages-only"), 1);
    add(&set, 4, "\n\n" S2 "1");
    assert_int_equal(add(&set, 5, "\n\n" S2 "1," S2 "2\nmessages-only"), 0);
    const struct mark removed[] = {{1, 5}, {2, 1}};
    for (size_t i = 0; i < sizeof removed / sizeof *removed; i++) {
        struct entry e = {.mark = removed[i], .topic = STR("t/a")};
        assert_true(deletions_cover_readings(set, &e));
        e.mark.seq++;
        assert_true(deletions_cover(set, &e));
        assert_false(deletions_cover_readings(set, &e));
    }
    assert_int_equal(add(&set, 6, "#\n\n" S1 "9"), 1);
    assert_true(deletions_have(set, 3));
    blob_drop(set);
}

/* Broken if a damaged record deletes anything. */
static void
malformed_records_are_skipped(void **state)
{
    static const char *const wrong[] = {"",
                                        "t\n\n",
                                        "t\n\nx",
                                        "t\n\n" S1 "1\nlater-kind",
                                        "t\nx\n" S1 "1",
                                        "\n5\n" S1 "1",
                                        "#/t\n\n" S1 "1",
                                        "$hearsay/#\n\n" S1 "1",
                                        "t\n\n" S2 "1," S1 "1"};
    struct deletions        *set     = NULL;
    (void)state;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        add(&set, 1, wrong[i]);
    assert_null(set);
    assert_false(deletions_have(set, 1) || deletions_concern(set, STR("t")) ||
                 deletions_cover(set, &(struct entry){0}) ||
                 deletions_cover_record(set, &(struct record){0}));
}

/* Broken if deletions pile up, if one is dropped that is still needed, or if the result depends on
 * the order in which they arrive. */
static void
only_covered_deletions_are_replaced(void **state)
{
    static const char *const body[] = {"a/b\n50\n" S1 "5", "a/#\n100\n" S1 "5", "a/#\n100\n" S1 "5",
                                       "a/b\n\n" S1 "5",   "a/b\n50\n" S1 "6",  "a/b\n50\n" S2 "1",
                                       "a/c\n50\n" S1 "4"};
    uint64_t                 version = 0;
    (void)state;
    for (unsigned step = 1; step < 7; step++) {
        struct deletions *set      = NULL;
        size_t            replaced = 0;
        for (unsigned i = 1; i <= 7; i++)
            replaced += add(&set, 1 + i * step % 7, body[i * step % 7]);
        assert_int_equal(replaced + add(&set, 3, body[2]), 3);
        for (unsigned id = 1; id <= 7; id++)
            assert_int_equal(deletions_have(set, id), id >= 3 && id <= 6);
        assert_true(version == 0 || version == set->version);
        version = set->version;
        blob_drop(set);
    }
}

/* Broken if a record lacks the highest head of a stream. */
static void
a_record_lists_its_heads_in_order(void **state)
{
    struct mark     marks[] = {{2, 3}, {1, 9}, {2, 7}, {1, 9}, {1, 4}};
    struct deletion d       = {.id = 10, .before = {5}, .filter = STR("t"), .marks = marks};
    char            key[DELETION_KEY_BYTES];
    struct buf      body;
    (void)state;
    buf_init(&body, 0);
    d.mark_count          = deletion_sort_marks(marks, 5, true);
    const struct record r = deletion_record(&d, key, &body);
    assert_true(str_eq(r.key, STR("delete/000000000000000a")) &&
                str_eq(r.body, STR("t\n5\n" S1 "9," S2 "7")));
    buf_fini(&body);
}

/* Broken if a retirement drops a newer deletion, covers a message, or lets a retired one return. */
static void
a_retirement_replaces_the_deletions_that_it_lists(void **state)
{
    struct deletions *set = NULL;
    struct mark       oldest[3];
    (void)state;
    add(&set, 1, "a\n\n" S1 "5");
    add(&set, 2, "\n\n" S2 "5");
    add(&set, 3, "b\n\n" S1 "5");
    assert_int_equal(deletions_choose_retired(set, 3, SIZE_MAX, oldest), 0);
    assert_int_equal(deletions_choose_retired(set, 1, SIZE_MAX, oldest), 2);
    assert_int_equal(deletions_choose_retired(set, 3, blob_bytes(set) - 1, oldest), 1);
    assert_int_equal(add(&set, 9, DELETION_RETIREMENT "\n\n" S1 "1," S2 "1"), 2);
    assert_int_equal(add(&set, 1, "a\n\n" S1 "5"), 1);
    assert_true(set->count == 2 && deletions_have(set, 3) && set->id_count == 0);
    assert_false(deletions_cover(set, &(struct entry){.mark = {1, 1}, .topic = STR("a")}));
    assert_int_equal(add(&set, 10, DELETION_RETIREMENT "\n\n0000000000000009-1"), 1);
    assert_true(deletions_cover(set, &(struct entry){.mark = {1, 1}, .topic = STR("b")}));
    blob_drop(set);
}

/* Broken if a removal hits a message, another field or a later reading, or if it is ever retired.
 */
static void
a_removal_covers_only_its_readings(void **state)
{
    const struct entry e   = {.mark = {1, 5}, .topic = STR("t")};
    struct deletions  *set = deletions_parse(STR("t\n20\n" S1 "5\nreadings\n-10\nx\0"
                                                  "t\n20\n" S1 "5\nreadings\n15\n\0"
                                                  "#\n20\n" S1 "5\nreadings\n0\nx\0"
                                                  "t\n20\n" S1 "5\nreadings\n\nx"));
    struct mark        marks[2];
    (void)state;
    assert_int_equal(set->count, 2);
    assert_false(deletions_cover(set, &e) || deletions_cover_readings(set, &e) ||
                 deletions_concern(set, e.topic));
    for (int64_t ms = -11; ms <= 20; ms++) {
        assert_int_equal(deletions_cover_field(set, e.topic, STR("x"), e.mark, ms),
                         ms >= -10 && ms < 20);
        assert_int_equal(deletions_cover_field(set, e.topic, STR(""), e.mark, ms),
                         ms >= 15 && ms < 20);
        assert_false(deletions_cover_field(set, e.topic, STR("x"), (struct mark){1, 6}, ms));
    }
    assert_int_equal(deletions_choose_retired(set, 0, 0, marks), 0);

    char            key[DELETION_KEY_BYTES];
    struct buf      body  = {0};
    struct deletion wider = set->at[0];
    wider.since.ms        = -11;
    (void)deletion_record(&wider, key, &body);
    buf_sayf(&body, "%c", '\0');
    assert_int_equal(add(&set, 7, (const char *)body.p), 1);
    assert_int_equal(add(&set, 8, "t\n30\n" S1 "5\nreadings\n0\nx"), 0);
    buf_fini(&body);
    blob_drop(set);
}

/* Broken if an undo lost its footprint, or covered a later page or the labels of another import. */
static void
an_undo_covers_its_pages_and_labels(void **state)
{
    struct deletions *set   = NULL;
    struct entry      label = {.mark = {2, 1}, .topic = STR("$imports/1/t")};
    (void)state;
    add(&set, 1, "t\n\n" S1 "5\nundo\nt 1 0 2 3;");
    assert_null(set);
    add(&set, 2, "\n\n" S1 "5\nundo\nt 1 0 2 3;");
    add(&set, 3, "\n\n" S1 "5," S1 "9");
    assert_int_equal(set->count, 2);
    assert_true(str_eq(set->at[0].footprint, STR("t 1 0 2 3;")));
    assert_true(deletions_undo(set, (struct mark){1, 5}));
    assert_false(deletions_undo(set, (struct mark){1, 6}) ||
                 deletions_undo(set, (struct mark){1, 9}));
    label.headers = STR("meta-import: " S1 "8\n");
    assert_false(deletions_cover(set, &label));
    label.headers = STR("meta-import: " S1 "9\n");
    assert_true(deletions_cover(set, &label));
    label.topic = STR("t");
    assert_false(deletions_cover(set, &label));
    blob_drop(set);
}

/* Broken if the search by time skips a removal that overlaps others. */
static void
overlapping_removals_are_all_found(void **state)
{
    struct deletions *set                = NULL;
    bool              is_removed[8][300] = {{false}};
    char              body[80];
    (void)state;
    for (unsigned i = 1; i < 80; i++) {
        int since = (int)(i * 89 % 230), before = since + 1 + (int)(i * i % (i % 5 ? 7 : 61));
        snprintf(body, sizeof body, "%u\n%d\n" S1 "5\nreadings\n%d\n%u", i % 2, before - 99,
                 since - 99, i % 8);
        add(&set, i, body);
        memset(&is_removed[i % 8][since], true, (size_t)(before - since));
    }
    for (size_t field = 0; field < 8; field++)
        for (int ms = 0; ms < 300; ms++)
            assert_int_equal(deletions_cover_field(set, field % 2 ? STR("1") : STR("0"),
                                                   str_cut(STR("01234567"), field, field + 1),
                                                   (struct mark){1, 5}, ms - 99),
                             is_removed[field][ms]);
    blob_drop(set);
}

static bool
is_covered(const struct deletions *set, uint64_t seq, const char *topic, const char *headers)
{
    const struct entry e = {
        .mark = {1, seq}, .wall = {500}, .topic = str_of(topic), .headers = str_of(headers)};
    return deletions_cover(set, &e);
}

/* Broken if a deleted reading lives on in the state of an alarm, or if the deletion hits a client's
 * own message below "$alarms/", or a new state that only quotes the topic. */
static void
the_state_of_an_alarm_goes_with_its_reading(void **state)
{
#define STAMP ALARM_STAMP_HEADER "7\n"
#define CAUSE ALARM_CAUSE_HEADER S1 "5\n"
#define QUOTES(topic) ALARM_QUOTES_HEADER topic "\n"
    struct deletions                     *set = NULL;
    (void)state;
    add(&set, 1, "oven/#\n\n" S1 "5");
    assert_true(deletions_concern(set, STR("$alarms/hot/attic")));
    assert_true(is_covered(set, 5, "$alarms/hot/oven", STAMP));
    assert_true(is_covered(set, 6, "$alarms/hot/oven", STAMP CAUSE));
    assert_true(is_covered(set, 5, "$dead/g/$alarms/hot/oven", STAMP));
    assert_false(is_covered(set, 6, "$alarms/hot/oven", STAMP));
    assert_false(is_covered(set, 5, "$alarms/hot/oven", ""));
    assert_false(is_covered(set, 5, "$alarms/hot", STAMP));

    assert_true(is_covered(set, 5, "$alarms/hot/attic", STAMP QUOTES("door") QUOTES("oven")));
    assert_false(is_covered(set, 5, "$alarms/hot/attic", STAMP QUOTES("door") QUOTES("oven/#")));
    assert_false(is_covered(set, 6, "$alarms/hot/attic", STAMP CAUSE QUOTES("oven")));
    blob_drop(set);
}

/* Broken if imported points outlive the deletion of their topic or of their time, or if they go
 * with the deletion of another topic. */
static void
imported_points_are_judged_by_their_topic_and_earliest_time(void **state)
{
#define POINTS(topic, from) POINTS_TOPIC_HEADER topic "\n" POINTS_FROM_HEADER from "\n"
    struct deletions                                                         *set = NULL;
    (void)state;
    add(&set, 1, "oven/#\n100\n" S1 "5");
    add(&set, 2, "door\n600\n" S1 "5");
    assert_true(is_covered(set, 5, POINTS_TOPIC, POINTS("oven", "99")));
    assert_false(is_covered(set, 5, POINTS_TOPIC, POINTS("oven", "100")));
    assert_false(is_covered(set, 6, POINTS_TOPIC, POINTS("oven", "99")));
    assert_false(is_covered(set, 5, POINTS_TOPIC, POINTS("attic", "99")));

    /* These points begin before 1970, or at a time that the header does not tell. */
    assert_true(is_covered(set, 5, POINTS_TOPIC, POINTS("oven", "-1")));
    assert_true(is_covered(set, 5, POINTS_TOPIC, POINTS_TOPIC_HEADER "oven\n"));
    /* The message itself is older than its points. */
    assert_true(is_covered(set, 5, POINTS_TOPIC, POINTS("door", "700")));

    assert_false(is_covered(set, 5, POINTS_TOPIC, POINTS("oven/+", "99")));
    assert_false(is_covered(set, 5, POINTS_TOPIC, ""));
    blob_drop(set);
}

/* Broken if a copy points into the set from which it was made, or covers other things. */
static void
a_copy_outlives_its_set(void **state)
{
    const struct mark id  = {1, 5};
    struct deletions *set = NULL;
    (void)state;
    add(&set, 1, "door\n\n" S1 "5");
    add(&set, 2, "\n\n" S1 "9");
    assert_false(deletions_cover_field(set, STR("oven"), STR("heat"), id, 50));
    add(&set, 3, "oven\n100\n" S1 "5\nreadings\n0\nheat");
    const uint64_t          version = set->version;
    void                   *room    = mem_new(blob_bytes(set));
    const struct deletions *copy    = deletions_copy(set, room);
    memset(set, 0, blob_bytes(set));
    blob_drop(set);

    assert_int_equal(copy->version, version);
    assert_true(is_covered(copy, 5, "door", "") && is_covered(copy, 9, "any", ""));
    assert_false(is_covered(copy, 6, "door", ""));
    assert_true(deletions_cover_field(copy, STR("oven"), STR("heat"), id, 50));
    assert_false(deletions_cover_field(copy, STR("oven"), STR("heat"), (struct mark){1, 0}, 50));
    assert_false(deletions_cover_field(copy, STR("oven"), STR("heat"), id, INT64_MAX));
    assert_false(deletions_cover_field(NULL, STR("oven"), STR("heat"), id, 50));
    mem_free(room);
}

/* Broken if the other brokers do not learn in which rows the points of an undone import lie. */
static void
the_record_of_an_undo_has_its_footprint(void **state)
{
    const struct mark     page = {1, 9};
    const struct deletion undo = {.id         = 4,
                                  .before     = DELETION_ANY_TIME,
                                  .filter     = STR(""),
                                  .marks      = &page,
                                  .mark_count = 1,
                                  .kind       = DELETE_UNDO,
                                  .footprint  = STR("rows")};
    char                  key[DELETION_KEY_BYTES];
    struct buf            body = {0};
    (void)state;
    const struct record record = deletion_record(&undo, key, &body);
    assert_true(str_eq(record.body, STR("\n\n" S1 "9\nundo\nrows")));
    struct deletions *set = deletions_parse(record.body);
    assert_true(deletions_undo(set, page));
    assert_true(str_eq(set->at[0].footprint, STR("rows")));
    assert_false(deletions_undo(NULL, page));
    blob_drop(set);
    buf_fini(&body);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_undo_covers_its_pages_and_labels),
        cmocka_unit_test(overlapping_removals_are_all_found),
        cmocka_unit_test(a_removal_covers_only_its_readings),
        cmocka_unit_test(a_deletion_covers_what_it_names),
        cmocka_unit_test(a_deletion_replaces_only_its_own_kind),
        cmocka_unit_test(malformed_records_are_skipped),
        cmocka_unit_test(only_covered_deletions_are_replaced),
        cmocka_unit_test(a_record_lists_its_heads_in_order),
        cmocka_unit_test(a_retirement_replaces_the_deletions_that_it_lists),
        cmocka_unit_test(the_state_of_an_alarm_goes_with_its_reading),
        cmocka_unit_test(imported_points_are_judged_by_their_topic_and_earliest_time),
        cmocka_unit_test(a_copy_outlives_its_set),
        cmocka_unit_test(the_record_of_an_undo_has_its_footprint),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
