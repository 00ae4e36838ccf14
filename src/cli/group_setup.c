/* `hearsay groups create`, `change` and `remove`.  The broker checks the values of the options. */
#include "cli/group_verbs.h"

#include <stdio.h>

static const struct {
    const char *option, *parameter;
} settings[] = {
    {"topic", "topic"},         {"start", "start"},           {"ordered-by", "ordered_by"},
    {"lease", "lease"},         {"attempts", "attempts"},     {"retry", "retry"},
    {"in-flight", "in_flight"}, {"per-worker", "per_worker"}, {"alarm-after", "alarm_after"},
};

/* Returns false after it has said what is wrong. */
static bool
encode_settings(const struct options *o, struct buf *form)
{
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
        const struct option_value *value = options_value(o, settings[i].option);
        for (unsigned k = 0; k < value->count; k++) {
            if (value->text[k][0] == '\0') {
                cli_sayf(o, "--%s is empty: give it a value, or leave it out\n",
                         settings[i].option);
                return false;
            }
            group_form_add(form, settings[i].parameter, value->text[k]);
        }
    }
    const char *alarm = options_text(o, "alarm-dead");
    if (!alarm)
        return true;
    bool is_on = str_eq(str_of(alarm), STR("yes"));
    if (!is_on && !str_eq(str_of(alarm), STR("no"))) {
        cli_sayf(o, "--alarm-dead is '%s': write yes or no\n", alarm);
        return false;
    }
    group_form_add(form, "alarm_dead", is_on ? "1" : "0");
    return true;
}

static int
report_creation(const struct options *o, struct str json)
{
    const char *group = o->operand[1];
    struct view answer;
    bool        is_new = false;
    if (view_open(&answer, json) && view_get(&answer, "new"))
        (void)!json_bool(view_get(&answer, "new"), &is_new);
    if (is_new)
        cli_sayf(o, "%s is created\n", group);
    else
        cli_sayf(o, "%s existed already: it keeps its progress, and has the options you gave\n",
                 group);
    if (view_get(&answer, "dead_letters_of"))
        cli_sayf(o, "the letters that %s skips or finishes no longer count as dead in %.*s\n",
                 group, STR_ARG(view_raw(&answer, "dead_letters_of")));
    if (!view_get(&answer, "only_topic"))
        return EXIT_OK;
    cli_sayf(o,
             "%s has only the first --topic, and topics cannot be changed: remove the group "
             "first, or choose another name (other_topic)\n",
             group);
    return EXIT_REFUSED;
}

int
group_create(struct hearsay *h, const struct options *o)
{
    struct buf form = {0};
    struct str answer;
    int        code = EXIT_USAGE;
    if (!options_is_typed(o, "topic")) {
        cli_sayf(o, "create needs the group's topics: give --topic FILTER\n");
    } else if (encode_settings(o, &form)) {
        enum hearsay_status status = group_post(h, o->operand[1], NULL, buf_str(&form), &answer);
        code = status == HEARSAY_OK ? report_creation(o, answer) : cli_fail(o->command, h, status);
    }
    buf_fini(&form);
    return code;
}

/* The form names no topic, so the broker cannot create the group.  It then complains about the
 * missing topic, which would mislead, so the group is looked up first. */
static int
post_change(struct hearsay *h, const struct options *o, struct str form)
{
    const char         *group = o->operand[1];
    struct view         present;
    struct str          answer;
    enum hearsay_status status = group_look_up(h, group, &present);
    if (status == HEARSAY_REFUSED && cli_has_code(h, "no_group")) {
        cli_sayf(o, "there is no group %s: 'hearsay groups create' makes one (no_group)\n", group);
        return EXIT_REFUSED;
    }
    if (status == HEARSAY_OK)
        status = group_post(h, group, NULL, form, &answer);
    if (status != HEARSAY_OK)
        return cli_fail(o->command, h, status);
    cli_sayf(o, "%s is changed\n", group);
    return EXIT_OK;
}

int
group_change(struct hearsay *h, const struct options *o)
{
    struct buf form     = {0};
    int        code     = EXIT_USAGE;
    bool       is_valid = encode_settings(o, &form);
    if (is_valid && form.n == 0)
        cli_sayf(o, "change needs an option to change, such as --attempts 5\n");
    else if (is_valid)
        code = post_change(h, o, buf_str(&form));
    buf_fini(&form);
    return code;
}

int
group_remove_by_name(struct hearsay *h, const struct options *o)
{
    char        path[GROUP_PATH_BYTES];
    const char *body;
    size_t      bytes;
    struct view group;
    snprintf(path, sizeof path, "/groups/%.128s", o->operand[1]);
    enum hearsay_status status = group_look_up(h, o->operand[1], &group);
    unsigned long long  dead   = status == HEARSAY_OK ? view_count(&group, "dead") : 0;
    if (status == HEARSAY_OK)
        status = hearsay_delete(h, path, NULL, 0, &body, &bytes);
    if (status != HEARSAY_OK)
        return cli_fail(o->command, h, status);
    cli_sayf(o, "%s is removed\n", o->operand[1]);
    if (dead > 0)
        cli_sayf(o,
                 "%llu dead letter%s on $dead/%s/#, and will count as dead in a new group of that "
                 "name: discard %s there, or use 'hearsay delete'\n",
                 dead, dead == 1 ? " stays" : "s stay", o->operand[1], dead == 1 ? "it" : "them");
    return EXIT_OK;
}
