/* `hearsay groups cancel`, `retry` and `discard`: change chosen jobs, and report on each. */
#include "cli/group_verbs.h"
#include "cli/older_broker.h"
#include "cli/print/message_view.h"

#include <string.h>

/* Each verb is the broker's call of the same name. */
static const struct change {
    const char *verb, *result, *suitable_states;
} changes[] = {
    {"cancel", "cancelled", "waiting, leased and retrying"},
    {"retry", "retried", "retrying and dead"},
    {"discard", "discarded", "dead"},
};

/* Returns true if the job has changed. */
static bool
report_job(const struct options *o, const struct change *change, const struct view *job)
{
    struct buf line       = {0};
    bool       is_changed = false;
    if (view_get(job, "changed"))
        (void)!json_bool(view_get(job, "changed"), &is_changed);
    view_show_member(&line, "", job, "id");
    if (!is_changed) {
        view_show_member(&line, " is unchanged: it is ", job, "was");
        buf_sayf(&line, ", and %s is for %s jobs", change->verb, change->suitable_states);
    } else {
        buf_sayf(&line, " is %s", change->result);
        if (view_get(job, "new_id"))
            view_show_member(&line, " as ", job, "new_id");
        if (view_has_text(job, "was", STR("leased")))
            buf_sayf(&line, ", but a worker has it already, and may still finish it");
    }
    cli_sayf(o, "%.*s\n", STR_ARG(buf_str(&line)));
    buf_fini(&line);
    return is_changed;
}

int
job_change_chosen(struct hearsay *h, const struct options *o)
{
    const struct change *change = changes;
    while (strcmp(change->verb, o->operand[0]) != 0)
        change++;

    /* Look before the retry.  Afterwards, a worker that has already finished the job is not listed
     * until it asks for the next one. */
    bool lacks_workers = false;
    if (strcmp(change->verb, "retry") == 0) {
        struct view         group;
        enum hearsay_status status = group_look_up(h, o->operand[1], &group);
        if (status == HEARSAY_UNREACHABLE)
            return cli_fail(o->command, h, status);
        lacks_workers = status == HEARSAY_OK && group_lacks_workers(&group);
    }

    struct buf form = {0};
    struct str json;
    for (unsigned i = GROUP_FIRST_ID_INDEX; i < o->operand_count; i++)
        buf_sayf(&form, "%s%s", form.n > 0 ? "," : "id=", o->operand[i]);
    group_allow_long_call(h); /* the broker may have to search all dead letters */
    enum hearsay_status status = group_post(h, o->operand[1], change->verb, buf_str(&form), &json);
    buf_fini(&form);
    if (status != HEARSAY_OK)
        return older_broker_fail_job_call(o->command, h, status);

    struct view       answer, job;
    struct json_value item;
    bool              are_all_changed = view_open(&answer, json);
    for (struct str rest = view_items(view_get(&answer, "jobs")); view_next(&rest, &item);)
        if (!view_open(&job, item.raw) || !report_job(o, change, &job))
            are_all_changed = false;
    if (view_get(&answer, "partial"))
        cli_sayf(o, JOB_PARTIAL_REMARK);
    if (options_flag(o, "json"))
        message_view_print_json(json);
    int code = cli_finish(o->command);
    if (lacks_workers && view_count(&answer, "changed") > 0)
        group_mention_absent_workers(o->operand[1]);
    return are_all_changed ? code : EXIT_ERROR;
}

int
job_change_discard_all(struct hearsay *h, const struct options *o)
{
    struct str  json;
    struct view answer;
    group_allow_long_call(h);
    enum hearsay_status status = group_post(h, o->operand[1], "discard-dead", STR(""), &json);
    if (status != HEARSAY_OK)
        return older_broker_fail_job_call(o->command, h, status);
    unsigned long long count = view_open(&answer, json) ? view_count(&answer, "discarded") : 0;
    cli_sayf(o, "discarded %llu dead letter%s\n", count, count == 1 ? "" : "s");
    if (options_flag(o, "json"))
        message_view_print_json(json);
    return cli_finish(o->command);
}
