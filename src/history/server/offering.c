/* offering.c - hands the offers of writers (history/decode/offer.h) to the thread of the
 * statistics. */
#include "history/server/statistician_private.h"

#include "base/mem.h"
#include "base/trace.h"
#include "history/server/offers.h"
#include "history/store/admit.h"
#include "history/state.h"

struct offer_job {
    struct statistics_job job;
    uint64_t              conn;
    struct offer         *offer;
    offer_done           *done;
};

static void
run_offer(struct statistics_job *job, struct statistics *st)
{
    statistics_admit(st, ((struct offer_job *)job)->offer);
}

static void
on_offered(struct statistics_job *job, struct server *s)
{
    struct offer_job *j = (struct offer_job *)job;
    s->statistician->client_job_count--;
    j->done(j->offer, requests_find_client(s, j->conn));
    mem_free(j);
}

/* Writers leave half of the jobs to other clients. */
enum err
server_offer_points(struct conn *c, struct offer *offer, offer_done *done)
{
    struct server *s = conn_server(c);
    if (!statistician_is_on(s) && !s->history->has_warned_of_points) {
        s->history->has_warned_of_points = true;
        tracef(TRACE_WARN, "statistics: this broker has none, so the points of /write last only as "
                           "long as their messages. The option readings keeps them, with the "
                           "engine embedded");
    }
    /* During such a pause, retention may remove a packed write before its points are counted. */
    if (statistician_is_on(s) &&
        (!s->statistician->has_room || s->statistician->status.failure == ERR_FULL))
        for (uint32_t i = 0; i < offer->count; i++)
            offer->lacks_room |= offer->point[i].is_packed;
    if (!statistician_is_on(s) || statistician_is_paused(s) || s->life == LIFE_CLOSED)
        return ERR_OK;
    if (s->statistician->client_job_count >= CLIENT_JOBS_MAX / 2) {
        server_wait_busy(c);
        return ERR_BUSY;
    }
    struct offer_job *j = mem_new(sizeof *j);
    *j = (struct offer_job){{.run = run_offer, .done = on_offered}, pool_handle(c), offer, done};
    s->statistician->client_job_count++;
    statistician_submit_after_batches(s, &j->job);
    return ERR_MORE;
}

int64_t
server_take_point_time_ns(struct server *s)
{
    int64_t ms = time_max(0, time_min(server_wall(s).ms, INT64_MAX / MS_NS - 1));
    s->history->point_time_ns =
        s->history->point_time_ns / MS_NS == ms ? s->history->point_time_ns + 1 : ms * MS_NS;
    return s->history->point_time_ns;
}

struct str
server_dropped_tags(const struct server *s)
{
    return str_of(s->config->influx_drop_tags);
}
