#include "front/http/jobs/dead_job.h"

#include "core/groups/groups_letters.h"
#include "core/topics/filter.h"
#include "front/access.h"
#include "front/releases.h"
#include "front/render.h"

#include <stdio.h>

void
dead_job_init(struct dead_job *job, const struct entry *letter)
{
    *job = (struct dead_job){.letter = letter->mark};
    render(&job->topic, server_unwrap_dead_letter(letter, &job->headers));
    render(&job->body, letter->body);
}

void
dead_job_fini(struct dead_job *job)
{
    buf_fini(&job->topic);
    buf_fini(&job->headers);
    buf_fini(&job->body);
    *job = (struct dead_job){0};
}

bool
dead_job_is_foreign(const struct dead_job *job, const struct group *g)
{
    struct str filter[FILTERS_MAX];
    for (uint32_t i = group_split_filter(g, filter); i-- > 0;)
        if (job->topic.n > 0 && filter_match(filter[i], buf_str(&job->topic)))
            return false;
    return true;
}

enum err
dead_job_publish(struct conn *c, const struct dead_job *job, struct str group, uint64_t generation,
                 struct http_problem *problem)
{
    struct buf  topic = {0}, headers = {0};
    const char *older = NULL;
    enum err    e     = ERR_LIMIT;
    buf_sayf(&topic, "$again/%.*s/%.*s", STR_ARG(group), STR_ARG(buf_str(&job->topic)));
    render(&headers, buf_str(&job->headers));
    if (again_find_header(buf_str(&headers), STR(AGAIN_OF_HEADER)).n > 0)
        buf_sayf(&headers, AGAIN_GENERATION_HEADER "%llu\n", (unsigned long long)generation);
    if (topic_problem(buf_str(&topic))) {
        topic.n -= job->topic.n + 1;
        buf_sayf(&headers, AGAIN_TOPIC_HEADER "%.*s\n", STR_ARG(buf_str(&job->topic)));
        older = server_find_older_member(conn_server(c), RELEASE_0_5_0);
    }
    const struct publish_args args = {.topic   = buf_str(&topic),
                                      .headers = buf_str(&headers),
                                      .body    = buf_str(&job->body),
                                      .keep    = true};
    if (!older && headers.n <= HEADERS_BYTES_MAX)
        e = server_publish(c, &args, HTTP_REF_CALL);
    if (older)
        *problem = (struct http_problem){409, "older_broker", older};
    else if (e != ERR_OK && e != ERR_BUSY)
        *problem = http_publish_problem(c, e);
    buf_fini(&topic);
    buf_fini(&headers);
    return e;
}

enum err
dead_jobs_open_ledger(struct conn *c, const struct group *g, struct group_refusal *refusal)
{
    const struct group_ledger_names names  = group_name_ledger(g);
    struct buf                      unused = {0};

    const struct group_request ledger = {
        .name         = str_of(names.name),
        .opens_ledger = true,
        .given        = {[GROUP_TOPIC] = str_of(names.filter), [GROUP_START] = STR("earliest")}};
    enum err e = group_request_change(c, STR(""), &ledger, &unused, refusal, HTTP_REF_CALL);
    buf_fini(&unused);
    if (e == ERR_INVALID && refusal->status == 403 && !conn_is_viewer(c))
        group_request_refuse_letters(g, refusal);
    if (e == ERR_INVALID && strcmp(refusal->code, "other_topic") == 0)
        snprintf(
            refusal->why, sizeof refusal->why,
            "a retry needs the name %s, which a group with other topics has: remove that group",
            names.name);
    return e;
}
