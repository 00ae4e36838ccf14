/* querying.c - runs the slices of queries on the thread of the statistics. */
#include "history/server/statistician_private.h"

#include "base/mem.h"
#include "front/background_work.h"
#include "history/server/statistics.h"
#include "history/store/query.h"

struct slice_job {
    struct statistics_job    job;
    struct statistics_query *query;
    struct background_work  *work;
};

static void
run_slice(struct statistics_job *job, struct statistics *st)
{
    statistics_query_continue(((struct slice_job *)job)->query, st);
}

static void
on_slice_done(struct statistics_job *job, struct server *s)
{
    struct background_work *work = ((struct slice_job *)job)->work;
    (void)s;
    mem_free(job);
    work->done(work);
}

bool
server_keeps_texts(const struct server *s)
{
    return statistician_is_on(s) && s->config->readings > 0;
}

void
statistician_read(struct server *s, struct statistics_query *query, bool is_first,
                  struct background_work *work)
{
    struct slice_job *j = mem_new(sizeof *j);
    *j = (struct slice_job){{.run = run_slice, .done = on_slice_done}, query, work};
    (is_first ? statistician_submit_after_batches : statistician_submit)(s, &j->job);
}
