/* Tests of two creations whose records reach a broker out of order, as a comparison delivers them.
 */
#include "core/groups/groups_part.h"

#include "tests/unit.h"

enum { FIRST, WITNESS, RIVAL, BROKERS, PAPERS_MAX = 32 };

static const struct entry job = {.mark = {8, 1}, .topic = {(const uint8_t *)"t", 1}};
static struct groups     *at[BROKERS];
static struct mono        now;
static struct paper {
    struct buf    headers, body;
    struct record record;
} papers[PAPERS_MAX];
static uint32_t paper_count;

static bool
has_record(const void *ctx, struct mark m)
{
    (void)ctx;
    return m.seq > 0;
}

static struct group *
group(int i)
{
    return groups_find(at[i], STR("g"));
}

static bool
add_paper(void *ctx, struct str headers, struct str body)
{
    assert_true(paper_count < PAPERS_MAX);
    struct paper *p = &papers[paper_count++];
    buf_append(&p->headers, headers);
    buf_append(&p->body, body);
    p->record = (struct record){.body    = buf_str(&p->body),
                                .origin  = str_of(ctx),
                                .lamport = paper_count,
                                .mark    = {7, paper_count}};
    (void)record_of(buf_str(&p->headers), &p->record.key);
    return true;
}

static struct group_publisher
publisher(int i)
{
    static char names[BROKERS][2] = {"a", "b", "c"};
    return (struct group_publisher){add_paper, names[i], {1000 + i}};
}

static void
deliver(int i, uint32_t from, uint32_t until)
{
    for (; from < until; from++)
        groups_on_record(at[i], &papers[from].record, now);
}

/* Adds two papers: the creation record and the definition. */
static void
create(int i, const struct vector *start)
{
    const struct group_definition made = {
        .name = STR("g"), .filter = STR("t"), .options = GROUP_DEFAULT_OPTIONS, .start = start};
    const struct group_publisher to      = publisher(i);
    struct buf                   headers = {0}, body = {0};
    assert_true(groups_publish_creation(at[i], &made, false, &to));
    groups_define(at[i], &made, &headers, &body);
    add_paper(to.ctx, buf_str(&headers), buf_str(&body));
    buf_fini(&headers);
    buf_fini(&body);
}

/* The rival's start covers the job.  The witness knows both creations, and has had them in order.
 */
static int
create_twice(void **state)
{
    struct vector early = {0}, late = {0};
    (void)state;
    now = (struct mono){5000};
    for (int i = 0; i < BROKERS; i++)
        at[i] = groups_new(&(struct addr){.family = 4, .port = (uint16_t)i}, 100 + (uint64_t)i,
                           1 + (uint64_t)i, has_record, NULL);
    assert_int_equal(vector_raise(&late, job.mark), ERR_OK);
    create(FIRST, &early);
    create(RIVAL, &late);
    vector_fini(&late);
    deliver(FIRST, 0, 2);
    deliver(WITNESS, 0, 4);
    return 0;
}

static int
close_all(void **state)
{
    (void)state;
    for (int i = 0; i < BROKERS; i++)
        groups_free(at[i]);
    while (paper_count > 0) {
        buf_fini(&papers[--paper_count].headers);
        buf_fini(&papers[paper_count].body);
    }
    return 0;
}

/* The brokers publish their views, and FIRST merges.  Returns the number of reopened jobs. */
static uint64_t
merge(bool has_witness)
{
    const struct group_publisher first = publisher(FIRST), witness = publisher(WITNESS);
    uint32_t                     from = paper_count;
    assert_true(group_publish_views(group(FIRST), now, &first));
    if (has_witness)
        assert_true(group_publish_views(group(WITNESS), now, &witness));
    deliver(FIRST, from, paper_count);
    if (!vector_has(group_begin_merge(group(FIRST)), job.mark))
        group_merge_job(group(FIRST), &job);
    from              = paper_count;
    uint64_t reopened = group_end_merge(group(FIRST), &first);
    deliver(FIRST, from, paper_count);
    return reopened;
}

/* FIRST gets a snapshot of the rival, and only then the rival's creation. */
static void
overtake_creation(const struct vector *seen)
{
    struct buf headers = {0}, body = {0};
    buf_sayf(&headers, RECORD_LINE GROUP_RECORDS "%016llx/%016llx\n",
             (unsigned long long)group_id(group(FIRST)), 3ULL);
    group_put_number(&body, 0);
    group_put_vector(&body, seen);
    add_paper(publisher(RIVAL).ctx, buf_str(&headers), buf_str(&body));
    buf_fini(&headers);
    buf_fini(&body);
    deliver(FIRST, 4, 5);
    assert_true(group_is_done(group(FIRST), job.mark));
    deliver(FIRST, 2, 4);
}

/* Broken if a job is lost because a snapshot with the rival's start has overtaken its record. */
static void
a_view_that_has_the_rivals_progress_finishes_no_job(void **state)
{
    (void)state;
    overtake_creation(&group(WITNESS)->seen);
    assert_int_equal(merge(true), 1);
    assert_false(group_is_done(group(FIRST), job.mark));
}

/* Broken if that job is lost where no other broker has a view of the first creation. */
static void
a_view_that_reaches_past_the_rivals_record_finishes_no_job(void **state)
{
    struct vector seen = {0};
    (void)state;
    assert_int_equal(vector_raise(&seen, job.mark), ERR_OK);
    assert_int_equal(vector_raise(&seen, papers[2].record.mark), ERR_OK);
    overtake_creation(&seen);
    vector_fini(&seen);
    assert_int_equal(merge(false), 1);
}

/* Broken if a second merge repeats the jobs that were finished since the first. */
static void
records_that_return_after_their_deletion_cause_no_merge(void **state)
{
    const struct group_publisher first = publisher(FIRST);
    (void)state;
    deliver(FIRST, 2, 4);
    assert_int_equal(merge(true), 1);
    const uint32_t count = paper_count;
    deliver(FIRST, 0, 6);
    assert_true(group_publish_views(group(FIRST), mono_after(now, 60000), &first));
    assert_false(group_review_creations(group(FIRST), mono_after(now, 60000), &first, has_record));
    assert_int_equal(paper_count, count);
}

int
main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_view_that_has_the_rivals_progress_finishes_no_job,
                                        create_twice, close_all),
        cmocka_unit_test_setup_teardown(a_view_that_reaches_past_the_rivals_record_finishes_no_job,
                                        create_twice, close_all),
        cmocka_unit_test_setup_teardown(records_that_return_after_their_deletion_cause_no_merge,
                                        create_twice, close_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
