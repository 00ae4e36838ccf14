/* Tests of two creations of one group, and of their merge.  A *paper* is a published record.  Each
 * test decides which papers reach a broker, and in which order. */
#include "core/groups/groups_part.h"

#include "tests/unit.h"

enum { FIRST, WITNESS, RIVAL, BROKERS, PAPERS_MAX = 128, MINUTE_MS = 60000 };

static const struct entry job = {.mark = {8, 1}, .topic = {(const uint8_t *)"t", 1}};
static struct groups     *at[BROKERS];
static struct mono        now;
static struct paper {
    struct buf    headers, body;
    struct record record;
} papers[PAPERS_MAX];
static uint32_t paper_count;
static uint32_t refused_paper; /* publishing fails once when there are this many papers */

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
    if (paper_count == refused_paper) {
        refused_paper = PAPERS_MAX;
        return false;
    }
    struct paper *p = &papers[paper_count++];
    buf_append(&p->headers, headers);
    buf_append(&p->body, body);
    p->record = (struct record){.body    = buf_str(&p->body),
                                .origin  = str_of(ctx),
                                .lamport = paper_count,
                                .wall    = {2000 + paper_count},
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
    for (; from < until; from++) {
        groups_on_record(at[i], &papers[from].record, now);
        groups_read_owner(at[i], &papers[from].record);
    }
}

/* Takes both buffers. */
static void
add_buffers(int i, struct buf *headers, struct buf *body)
{
    assert_true(add_paper(publisher(i).ctx, buf_str(headers), buf_str(body)));
    buf_fini(headers);
    buf_fini(body);
}

/* The start covers the jobs up to `start_seq`, and is valid until the next call. */
static struct group_definition
make_definition(const char *filter, uint64_t start_seq)
{
    static struct mark   last;
    static struct vector start;
    last  = (struct mark){job.mark.stream, start_seq};
    start = (struct vector){.at = &last, .count = start_seq > 0};
    return (struct group_definition){.name    = STR("g"),
                                     .filter  = str_of(filter),
                                     .options = GROUP_DEFAULT_OPTIONS,
                                     .start   = &start};
}

static void
add_definition(int i, struct group_definition made)
{
    struct buf headers = {0}, body = {0};
    groups_define(at[i], &made, &headers, &body);
    add_buffers(i, &headers, &body);
}

/* Adds two papers: the creation record and the definition. */
static void
create(int i, struct group_definition made, bool is_behind)
{
    const struct group_publisher to = publisher(i);
    assert_true(groups_publish_creation(at[i], &made, is_behind, &to));
    add_definition(i, made);
}

static int
open_all(void **state)
{
    (void)state;
    now           = (struct mono){5000};
    refused_paper = PAPERS_MAX;
    for (int i = 0; i < BROKERS; i++)
        at[i] = groups_new(&(struct addr){.family = 4, .port = (uint16_t)i}, 100 + (uint64_t)i,
                           1 + (uint64_t)i, has_record, NULL);
    return 0;
}

/* The rival's start covers the job.  The witness knows both creations, and has had them in order.
 */
static int
create_twice(void **state)
{
    open_all(state);
    create(FIRST, make_definition("t", 0), false);
    create(RIVAL, make_definition("t", job.mark.seq), false);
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
    add_buffers(RIVAL, &headers, &body);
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

/* ---- merges of several jobs ---- */

static void
start_over(void)
{
    close_all(NULL);
    open_all(NULL);
}

/* Delivers all papers, including those that the broker has had, as a comparison does. */
static void
catch_up(int i)
{
    deliver(i, 0, paper_count);
}

static void
create_and_apply(int i, struct group_definition made, bool is_behind)
{
    const uint32_t from = paper_count;
    create(i, made, is_behind);
    deliver(i, from, paper_count);
}

/* The broker records that the jobs up to `seq` are finished, except for those in `open`, a list
 * that ends with 0. */
static void
finish_jobs(int i, uint64_t seq, const uint64_t *open)
{
    struct buf headers = {0}, body = {0};
    buf_sayf(&headers, RECORD_LINE GROUP_RECORDS "%016llx/%016x\n",
             (unsigned long long)group_id(group(i)), 1 + i);
    group_put_number(&body, group_generation(group(i)));
    group_put_vector(&body, make_definition("t", seq).start);
    for (; open && *open != 0; open++)
        group_put_open_entry(&body, &(struct group_item){.mark = {job.mark.stream, *open}});
    add_buffers(i, &headers, &body);
    deliver(i, paper_count - 1, paper_count);
}

/* The broker gets the papers of the others, and stores its view. */
static void
meet_others(int i)
{
    const struct group_publisher to = publisher(i);
    catch_up(i);
    assert_true(group_publish_views(group(i), now, &to));
    catch_up(i);
}

static bool
review_after(int i, uint64_t ms, groups_has *is_at_peers)
{
    const struct group_publisher to = publisher(i);
    now                             = mono_after(now, ms);
    return group_review_creations(group(i), now, &to, is_at_peers);
}

static uint64_t
end_merge(int i)
{
    const struct group_publisher to       = publisher(i);
    const uint64_t               reopened = group_end_merge(group(i), &to);
    catch_up(i);
    return reopened;
}

/* The log has `count` jobs, and job N has the time N * 100 ms.  Returns the number reopened. */
static uint64_t
merge_log(int i, uint64_t count)
{
    struct entry next = job;
    next.mark.seq     = vector_seq(group_begin_merge(group(i)), job.mark.stream);
    while (next.mark.seq++ < count) {
        next.wall.ms = (int64_t)next.mark.seq * 100;
        group_merge_job(group(i), &next);
    }
    return end_merge(i);
}

/* `expected` has a character for each job: 'x' if it is finished, and '.' if it is not. */
static void
assert_finished(int i, const char *expected)
{
    char actual[32] = {0};
    for (size_t n = 0; expected[n]; n++)
        actual[n] = group_is_done(group(i), (struct mark){job.mark.stream, n + 1}) ? 'x' : '.';
    assert_string_equal(actual, expected);
}

static uint64_t
find_warnings(int i)
{
    assert_false(review_after(i, MINUTE_MS, has_record));
    return group_creation_warnings(group(i));
}

/* Broken if a merge repeats a job that a worker has finished, or loses one that nobody has done. */
static void
a_merge_reopens_only_the_skipped_jobs(void **state)
{
    (void)state;
    create_and_apply(FIRST, make_definition("t", 1), false);
    create_and_apply(RIVAL, make_definition("t", 7), false);
    finish_jobs(FIRST, 6, (const uint64_t[]){5, 3, 0});
    finish_jobs(RIVAL, 9, (const uint64_t[]){8, 0});
    assert_finished(FIRST, "xx.x.x....");
    meet_others(FIRST);
    assert_finished(FIRST, "xxxxxxx.x.");

    assert_int_equal(merge_log(FIRST, 10), 3);
    assert_finished(FIRST, "xx.x.x..x.");
    catch_up(RIVAL);
    assert_finished(RIVAL, "xx.x.x..x.");
    assert_int_equal(find_warnings(FIRST), 0);
}

/* Broken if a merge is taken for a rewind, or a rewound group still counts as merged. */
static void
the_origin_follows_merges_and_rewinds(void **state)
{
    struct group_definition anew = make_definition("t", 0);
    (void)state;
    assert_int_equal(group_origin(group(FIRST)), GROUP_CREATED_ONCE);
    assert_false(review_after(FIRST, MINUTE_MS, has_record));
    meet_others(FIRST);
    assert_int_equal(group_origin(group(FIRST)), GROUP_CREATED_TWICE);

    assert_int_equal(merge_log(FIRST, 1), 1);
    assert_int_equal(group_origin(group(FIRST)), GROUP_MERGED);
    assert_int_equal(group_generation(group(FIRST)), 1);
    assert_int_equal(group_rewound_generation(group(FIRST)), 0);

    anew.begins_anew = true;
    add_definition(FIRST, anew);
    catch_up(FIRST);
    assert_int_equal(group_origin(group(FIRST)), GROUP_CREATED_ONCE);
    assert_int_equal(group_rewound_generation(group(FIRST)), 2);
    assert_false(review_after(FIRST, MINUTE_MS, has_record));
}

/* Broken if a snapshot lists more than GROUP_OPEN_MAX jobs, or skipped jobs vanish unreported. */
static void
skipped_jobs_count_as_removed_if_no_snapshot_can_list_the_rest(void **state)
{
    (void)state;
    for (uint64_t excess = 0; excess <= 1; excess++) {
        const uint64_t last = 1 + GROUP_OPEN_MAX + excess;
        start_over();
        create_and_apply(FIRST, make_definition("t", 0), false);
        finish_jobs(FIRST, last, (const uint64_t[]){1, 0});
        create(RIVAL, make_definition("t", last + 1), false);
        meet_others(FIRST);
        assert_int_equal(merge_log(FIRST, last + 1), excess ? 0 : 2);
        assert_finished(FIRST, excess ? "xx" : ".x");
        assert_true(group_is_done(group(FIRST), (struct mark){job.mark.stream, last}));
        assert_int_equal(group(FIRST)->figures.stored.removed, excess ? 2 : 0);
        assert_int_equal(find_warnings(FIRST), excess << GROUP_WARNING_SKIPPED);
    }
}

/* Broken if the later creation keeps its filters, or its progress finishes jobs that it never saw.
 */
static void
the_first_filters_are_restored_before_the_merge(void **state)
{
    struct group_publisher to = publisher(FIRST);
    (void)state;
    create_and_apply(FIRST, make_definition("s\nt", 0), false);
    create_and_apply(RIVAL, make_definition("u", 0), false);
    finish_jobs(RIVAL, 2, NULL);
    meet_others(FIRST);
    assert_true(str_eq(group_filter(group(FIRST)), STR("u")));
    assert_int_equal(merge_log(FIRST, 3), 0);

    const uint32_t count = paper_count;
    assert_false(review_after(FIRST, MINUTE_MS, has_record));
    assert_false(review_after(FIRST, 0, has_record));
    assert_int_equal(paper_count, count + 1);
    catch_up(FIRST);
    assert_true(str_eq(group_filter(group(FIRST)), STR("s\nt")));
    assert_true(review_after(FIRST, MINUTE_MS, has_record));
    assert_int_equal(merge_log(FIRST, 3), 2);
    assert_finished(FIRST, "...");

    assert_int_equal(find_warnings(FIRST), 1 << GROUP_WARNING_TOPICS);
    to.now.ms += GROUP_NEWS_MS;
    assert_false(group_review_creations(group(FIRST), now, &to, has_record));
    assert_int_equal(group_creation_warnings(group(FIRST)), 0);
}

/* Broken if the later creation keeps its order or its start time, or one failed publish ends the
 * attempts to restore them. */
static void
the_first_order_and_start_time_are_restored(void **state)
{
    (void)state;
    for (uint64_t is_ordered = 0; is_ordered <= 1; is_ordered++) {
        struct group_definition rival = make_definition("t", 0);
        struct wall             since;
        start_over();
        create_and_apply(FIRST, rival, false);
        rival.options.ordered_by = is_ordered;
        rival.since.ms           = is_ordered ? 0 : 500;
        create(RIVAL, rival, false);
        meet_others(FIRST);
        refused_paper = paper_count;
        assert_false(review_after(FIRST, MINUTE_MS, has_record));
        assert_false(review_after(FIRST, 0, has_record));
        catch_up(FIRST);
        group_start(group(FIRST), &since);
        assert_int_equal(since.ms, 0);
        assert_int_equal(group_options_of(group(FIRST))->ordered_by, 0);
        assert_true(review_after(FIRST, MINUTE_MS, has_record));
        assert_int_equal(merge_log(FIRST, 1), 0);
        assert_int_equal(find_warnings(FIRST), is_ordered << GROUP_WARNING_TOPICS);
    }
}

/* Broken if a broker that was behind, and so may have missed the group, replaces its filters. */
static void
a_creator_that_was_behind_is_not_the_first(void **state)
{
    (void)state;
    create(RIVAL, make_definition("t", 0), false);
    create_and_apply(FIRST, make_definition("u", 0), true);
    meet_others(FIRST);
    assert_true(str_eq(group_filter(group(FIRST)), STR("u")));
    assert_false(review_after(FIRST, MINUTE_MS, has_record));
    catch_up(FIRST);
    assert_true(str_eq(group_filter(group(FIRST)), STR("t")));
}

/* Broken if a merge begins before the view is on disk, or a view that the disk lost stays lost. */
static void
a_view_is_published_until_it_is_stored(void **state)
{
    const struct group_publisher to = publisher(FIRST);
    (void)state;
    catch_up(FIRST);
    refused_paper = 4;
    assert_false(group_publish_views(group(FIRST), now, &to));
    assert_true(group_publish_views(group(FIRST), now, &to));
    assert_true(group_publish_views(group(FIRST), now, &to));
    assert_int_equal(paper_count, 5);

    assert_false(review_after(FIRST, MINUTE_MS, has_record));
    assert_true(group_publish_views(group(FIRST), now, &to));
    assert_int_equal(paper_count, 6);
    assert_true(str_eq(papers[5].record.body, papers[4].record.body));

    catch_up(FIRST);
    assert_false(review_after(FIRST, 0, has_record)); /* further views may be on their way */
    assert_true(review_after(FIRST, MINUTE_MS, has_record));
    assert_true(group_publish_views(group(FIRST), now, &to));
    assert_int_equal(paper_count, 6);
}

static bool
lacks_record(const void *ctx, struct mark m)
{
    return !has_record(ctx, m);
}

/* Broken if the rival merges before the first creator can have sent its view, or then repeats many
 * jobs that may be finished. */
static void
a_merge_without_the_first_view_waits_and_reopens_few_jobs(void **state)
{
    (void)state;
    for (uint64_t skipped = 100; skipped <= 101; skipped++) {
        start_over();
        create(FIRST, make_definition("t", 0), false);
        create_and_apply(RIVAL, make_definition("t", skipped), false);
        meet_others(RIVAL);
        assert_false(review_after(RIVAL, MINUTE_MS, lacks_record));
        assert_false(review_after(RIVAL, 1000, has_record));
        assert_true(review_after(RIVAL, MINUTE_MS, has_record));
        assert_int_equal(merge_log(RIVAL, skipped), skipped == 100 ? 100 : 0);
        assert_int_equal(group(RIVAL)->figures.stored.removed, 0);
        assert_int_equal(find_warnings(RIVAL), skipped == 100 ? 0 : 1 << GROUP_WARNING_SKIPPED);
    }
}

/* Broken if a merge is published although a view that finishes its jobs has arrived meanwhile. */
static void
a_new_view_voids_the_running_merge(void **state)
{
    (void)state;
    meet_others(FIRST);
    group_begin_merge(group(FIRST));
    meet_others(WITNESS);
    catch_up(FIRST);
    group_merge_job(group(FIRST), &job);
    const uint32_t count = paper_count;
    assert_int_equal(end_merge(FIRST), 0);
    assert_int_equal(paper_count, count);
    assert_int_equal(merge_log(FIRST, 1), 1);
}

/* Broken if a merge goes on after a refused record, or the new generation lacks the owner or the
 * count of lost jobs. */
static void
a_merge_stops_at_the_first_refused_record(void **state)
{
    enum { USER = 77, RECORDS = 7 }; /* owner, definition, snapshot, losses, outcome, 2 deletions */
    (void)state;
    for (uint32_t accepted = 0; accepted <= RECORDS; accepted++) {
        close_all(NULL);
        create_twice(NULL);
        groups_reserve(at[FIRST], STR("g"), USER, now);
        meet_others(FIRST);
        group(FIRST)->status.removed = 3;
        const uint32_t count         = paper_count;
        refused_paper                = count + accepted;
        assert_int_equal(merge_log(FIRST, 1), accepted == RECORDS);
        assert_int_equal(paper_count, count + accepted);
    }
    catch_up(WITNESS);
    assert_int_equal(group_generation(group(WITNESS)), 1);
    assert_int_equal(groups_owner(at[WITNESS], STR("g")), USER);
    assert_int_equal(group(WITNESS)->figures.stored.generation, 1);
    assert_int_equal(group(WITNESS)->figures.stored.removed, 3);
}

/* Broken if jobs from before the first creation's start time are handed out after a merge. */
static void
a_merge_skips_the_jobs_before_the_first_start(void **state)
{
    struct group_definition made = make_definition("t", 0);
    (void)state;
    made.since.ms = 300;
    create_and_apply(FIRST, made, false);
    create(RIVAL, made, false);
    meet_others(FIRST);
    assert_int_equal(merge_log(FIRST, 4), 0);
    assert_finished(FIRST, "xx..");
    assert_int_equal(group_generation(group(FIRST)), 0);
    assert_int_equal(group_origin(group(FIRST)), GROUP_MERGED);
}

/* ---- moved starts, and older releases ---- */

/* FIRST creates the group at the time 1000, while it is behind, and then moves its start. */
static void
move_start(struct mark last, uint64_t clock_lag_ms)
{
    struct group_definition made = make_definition("t", 0);
    made.starts_at_latest        = true;
    create_and_apply(FIRST, made, true);
    group_note_moved_start(group(FIRST), clock_lag_ms);
    meet_others(FIRST);
    made.start = &(struct vector){.at = &last, .count = 1};
    add_definition(FIRST, made);
    catch_up(FIRST);
    assert_true(group_is_done(group(FIRST), last));
    assert_true(review_after(FIRST, MINUTE_MS, has_record));
}

/* Broken if a moved start loses the jobs that a peer has accepted since the creation, even if the
 * peer's clock is slow. */
static void
a_moved_start_skips_only_the_jobs_before_the_creation(void **state)
{
    (void)state;
    move_start((struct mark){job.mark.stream, 11}, 0);
    assert_int_equal(merge_log(FIRST, 12), 2);
    assert_finished(FIRST, "xxxxxxxxx...");

    start_over();
    move_start((struct mark){job.mark.stream, 11}, 200);
    assert_int_equal(merge_log(FIRST, 12), 4);
    assert_finished(FIRST, "xxxxxxx.....");
    assert_false(review_after(FIRST, MINUTE_MS, has_record));
}

/* Broken if a clock that steps back makes the creator's own later job look older than the group. */
static void
a_job_after_the_creation_record_is_younger_whatever_its_time(void **state)
{
    const struct entry later = {.mark = {7, 50}, .wall = {1}, .topic = STR("t")};
    (void)state;
    move_start(later.mark, 0);
    group_begin_merge(group(FIRST));
    group_merge_job(group(FIRST), &later);
    assert_int_equal(end_merge(FIRST), 1);
    assert_false(group_is_done(group(FIRST), later.mark));
}

/* Broken if a start that is moved on purpose, long after the creation, is merged back. */
static void
only_a_creator_that_was_behind_notes_a_moved_start(void **state)
{
    const struct group_publisher to = publisher(FIRST);
    (void)state;
    group_note_moved_start(group(FIRST), 0);
    assert_int_equal(group_origin(group(FIRST)), GROUP_CREATED_ONCE);
    assert_true(group_publish_views(group(FIRST), now, &to));
    assert_int_equal(paper_count, 4);
}

/* Broken if a creation by a release without creation records goes unnoticed, or if another broker's
 * change of an option is taken for one. */
static void
a_definition_with_another_scope_stands_in_for_a_creation_record(void **state)
{
    static const struct {
        const char       *filter;
        uint64_t          start_seq, lease_ms;
        int64_t           since_ms;
        enum group_origin origin;
    } cases[] = {
        {"t", 2, 5000, 0, GROUP_CREATED_ONCE},
        {"t", 1, 5000, 0, GROUP_CREATED_TWICE},
        {"t", 3, 5000, 0, GROUP_CREATED_TWICE},
        {"u", 2, 5000, 0, GROUP_CREATED_TWICE},
        {"t", 2, 5000, 9, GROUP_CREATED_TWICE},
        {"u", 3, CLIENT_LEASE_MS_MAX + 1, 0, GROUP_CREATED_ONCE}, /* a hook */
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        start_over();
        create_and_apply(FIRST, make_definition("t", 2), false);
        struct group_definition other = make_definition(cases[i].filter, cases[i].start_seq);
        other.options.lease_ms        = cases[i].lease_ms;
        other.since.ms                = cases[i].since_ms;
        add_definition(RIVAL, other);
        catch_up(FIRST);
        assert_int_equal(group_origin(group(FIRST)), cases[i].origin);
    }
}

/* Broken if jobs are lost when an older release has written both definitions. */
static void
two_definitions_without_creation_records_are_merged(void **state)
{
    (void)state;
    add_definition(FIRST, make_definition("t", 1));
    catch_up(FIRST);
    assert_false(review_after(FIRST, MINUTE_MS, has_record));
    finish_jobs(FIRST, 2, NULL);
    add_definition(RIVAL, make_definition("t", 4));
    meet_others(FIRST);
    assert_true(review_after(FIRST, MINUTE_MS, has_record));
    assert_int_equal(merge_log(FIRST, 5), 2);
    assert_finished(FIRST, "xx...");
}

/* ---- the records ---- */

static struct group_definition
make_deletion(void)
{
    struct group_definition made = make_definition("t", 0);
    made.ends                    = true;
    return made;
}

static void
assert_deletes(uint32_t deletion, uint32_t record)
{
    assert_true(str_eq(papers[deletion].record.key, papers[record].record.key));
    assert_int_equal(papers[deletion].record.body.n, 0);
}

/* Broken if the creation records of a deleted group stay in the store. */
static void
a_deletion_erases_all_creation_records(void **state)
{
    const struct group_publisher  to       = publisher(FIRST);
    const struct group_definition deletion = make_deletion();
    (void)state;
    meet_others(FIRST);
    refused_paper = 5;
    assert_false(groups_publish_creation(at[FIRST], &deletion, false, &to));
    assert_int_equal(paper_count, 5);
    assert_true(groups_publish_creation(at[FIRST], &deletion, false, &to));
    assert_int_equal(paper_count, 8);
    assert_deletes(5, 0);
    assert_deletes(6, 2);
    assert_deletes(7, 4);
}

/* Broken if the record of a deleted group counts as a rival of the next group with that name. */
static void
a_namesake_is_not_merged_with_the_deleted_group(void **state)
{
    const struct group_publisher to = publisher(FIRST);
    (void)state;
    add_definition(FIRST, make_deletion()); /* as an older release, which leaves the records */
    deliver(FIRST, 4, 5);
    deliver(WITNESS, 4, 5);
    const struct group_definition made = make_definition("t", 0);
    refused_paper                      = 5;
    assert_false(groups_publish_creation(at[FIRST], &made, false, &to));
    create_and_apply(FIRST, made, false);
    assert_deletes(5, 0);

    deliver(FIRST, 2, 4); /* the old rival arrives late */
    assert_int_equal(group_origin(group(FIRST)), GROUP_CREATED_ONCE);
    deliver(WITNESS, 6, 8); /* the witness misses the deletion of the old record */
    assert_int_equal(group_origin(group(WITNESS)), GROUP_CREATED_ONCE);
    assert_finished(WITNESS, ".");
}

static void
deliver_creation(const char *separator, uint32_t author, const char *body)
{
    struct buf headers = {0};
    buf_sayf(&headers, RECORD_LINE GROUP_RECORDS "-made-%016llx%s%016x\n",
             (unsigned long long)group_id(group(FIRST)), separator, author);
    assert_true(add_paper(publisher(RIVAL).ctx, buf_str(&headers), str_of(body)));
    buf_fini(&headers);
    deliver(FIRST, paper_count - 1, paper_count);
}

/* Broken if a damaged record counts as a second creation. */
static void
malformed_creation_records_are_ignored(void **state)
{
    static const char        valid[]  = "0 0 0 1500 9 0 0 0 0 0 0 0 t";
    static const char *const bodies[] = {
        "0 0 0 x 9 0 0 0 0 0 0 0 t",        /* the time */
        "0 0 0 1500 9 0 0 99999 0 0 0 0 t", /* more levels than a topic has */
        "0 0 0 1500 9 0 0 0 0 0 1 0 0 0 t", /* the start */
        "0 0 0 1500 9 0 0 0 0 0 0 x t",     /* the length of the progress */
        "0 0 0 1500 9 0 0 0 0 0 0 4 1 8 t", /* the progress */
        "0 0 0 1500 9 0 0 0 0 0 0 0 ",      /* no filter */
    };
    (void)state;
    for (size_t i = 0; i < sizeof bodies / sizeof *bodies; i++) {
        deliver_creation("-", 9, bodies[i]);
        assert_int_equal(group_origin(group(FIRST)), GROUP_CREATED_ONCE);
    }
    deliver_creation("--", 9, valid);
    assert_int_equal(group_origin(group(FIRST)), GROUP_CREATED_ONCE);
    deliver_creation("-", 9, valid);
    assert_int_equal(group_origin(group(FIRST)), GROUP_CREATED_TWICE);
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
        cmocka_unit_test_setup_teardown(a_merge_reopens_only_the_skipped_jobs, open_all, close_all),
        cmocka_unit_test_setup_teardown(the_origin_follows_merges_and_rewinds, create_twice,
                                        close_all),
        cmocka_unit_test_setup_teardown(
            skipped_jobs_count_as_removed_if_no_snapshot_can_list_the_rest, open_all, close_all),
        cmocka_unit_test_setup_teardown(the_first_filters_are_restored_before_the_merge, open_all,
                                        close_all),
        cmocka_unit_test_setup_teardown(the_first_order_and_start_time_are_restored, open_all,
                                        close_all),
        cmocka_unit_test_setup_teardown(a_creator_that_was_behind_is_not_the_first, open_all,
                                        close_all),
        cmocka_unit_test_setup_teardown(a_view_is_published_until_it_is_stored, create_twice,
                                        close_all),
        cmocka_unit_test_setup_teardown(a_merge_without_the_first_view_waits_and_reopens_few_jobs,
                                        open_all, close_all),
        cmocka_unit_test_setup_teardown(a_new_view_voids_the_running_merge, create_twice,
                                        close_all),
        cmocka_unit_test_setup_teardown(a_merge_stops_at_the_first_refused_record, open_all,
                                        close_all),
        cmocka_unit_test_setup_teardown(a_merge_skips_the_jobs_before_the_first_start, open_all,
                                        close_all),
        cmocka_unit_test_setup_teardown(a_moved_start_skips_only_the_jobs_before_the_creation,
                                        open_all, close_all),
        cmocka_unit_test_setup_teardown(
            a_job_after_the_creation_record_is_younger_whatever_its_time, open_all, close_all),
        cmocka_unit_test_setup_teardown(only_a_creator_that_was_behind_notes_a_moved_start,
                                        create_twice, close_all),
        cmocka_unit_test_setup_teardown(
            a_definition_with_another_scope_stands_in_for_a_creation_record, open_all, close_all),
        cmocka_unit_test_setup_teardown(two_definitions_without_creation_records_are_merged,
                                        open_all, close_all),
        cmocka_unit_test_setup_teardown(a_deletion_erases_all_creation_records, create_twice,
                                        close_all),
        cmocka_unit_test_setup_teardown(a_namesake_is_not_merged_with_the_deleted_group,
                                        create_twice, close_all),
        cmocka_unit_test_setup_teardown(malformed_creation_records_are_ignored, create_twice,
                                        close_all),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
