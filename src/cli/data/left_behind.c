#include "cli/data/left_behind.h"

#include "cli/print/view.h"

#include <stdio.h>

enum { NAMES_SHOWN = 5 };

/* The view is empty if the request fails. */
static void
ask_quietly(struct view *v, struct hearsay *h, const char *path)
{
    const char *body;
    size_t      bytes;
    if (hearsay_get(h, path, NULL, 0, &body, &bytes) != HEARSAY_OK || !view_open(v, str_of(body)))
        v->all.count = 0;
}

static bool
is_admin(struct hearsay *h)
{
    struct view rights;
    ask_quietly(&rights, h, "/rights");
    return str_eq(view_raw(&rights, "admin"), STR("true"));
}

/* ---- state ---- */

static bool
is_any(const struct view *item)
{
    (void)item;
    return true;
}

static bool
is_of_hook(const struct view *group)
{
    return view_get(group, "hook") != NULL;
}

static bool
is_of_workers(const struct view *group)
{
    return !is_of_hook(group) && !view_get(group, "dead_letters_of");
}

static bool
has_left_log(const struct view *topic)
{
    return view_count(topic, "messages") == 0 && view_count(topic, "newest_lsn") > 0;
}

/* Warns with `text` and the first names, if the list has items that `is_wanted` accepts. */
static void
name_items(const struct options *o, const struct json_value *list, const char *name_key,
           bool (*is_wanted)(const struct view *item), const char *text)
{
    struct json_value  value;
    struct view        item;
    struct buf         names = {0};
    unsigned long long count = 0;
    for (struct str rest = view_items(list);
         view_next(&rest, &value) && view_open(&item, value.raw);)
        if (is_wanted(&item) && ++count <= NAMES_SHOWN)
            view_show_member(&names, count > 1 ? ", " : "", &item, name_key);
    if (count > NAMES_SHOWN)
        buf_sayf(&names, ", and more");
    if (count > 0)
        cli_sayf(o, "warning: %s: %.*s\n", text, STR_ARG(buf_str(&names)));
    buf_fini(&names);
}

void
left_behind_name_state(const struct options *o, struct hearsay *from, bool moves)
{
    struct view answer, mqtt;
    ask_quietly(&answer, from, "/groups");
    name_items(o, view_get(&answer, "groups"), "group", is_of_hook,
               "hooks stay behind, with their unsent messages. Add them to --to after the copy, or "
               "they post the copies again, but before the publishers move");
    if (!moves) {
        name_items(o, view_get(&answer, "groups"), "group", is_of_workers,
                   "without --move, the work groups stay behind, so a new group repeats their "
                   "finished jobs or skips the others");
        ask_quietly(&answer, from, "/delayed/#");
        name_items(o, view_get(&answer, "delayed"), "topic", is_any,
                   "without --move, the delayed messages stay behind, for these topics");
        ask_quietly(&answer, from, "/topics");
        name_items(o, view_get(&answer, "topics"), "topic", has_left_log,
                   "without --move, a topic's last message stays behind if retention has passed it "
                   "and it is not retained. These topics are that quiet");
    }
    if (!moves && is_admin(from)) {
        ask_quietly(&answer, from, "/users");
        name_items(o, view_get(&answer, "users"), "name", is_any,
                   "without --move, the users stay behind");
    }
    ask_quietly(&answer, from, "/cluster");
    if (view_open(&mqtt, view_raw(&answer, "mqtt")) && view_count(&mqtt, "sessions") > 0)
        cli_sayf(o,
                 "warning: MQTT sessions stay behind, so their clients have to subscribe again\n");
}

/* ---- idempotency keys ---- */

struct key_fate
left_behind_judge_keys(struct hearsay *from, struct hearsay *to)
{
    struct view cluster;
    char        id[CLI_ID_BYTES_MAX];
    ask_quietly(&cluster, to, "/cluster");
    snprintf(id, sizeof id, "%.*s", STR_ARG(view_raw(&cluster, "key_hash_id")));
    if (id[0] == '\0')
        return (struct key_fate){false, "--to runs a release before 0.6.0"};
    if (!is_admin(to))
        return (struct key_fate){false, "the login for --to is not that of an administrator"};
    ask_quietly(&cluster, from, "/cluster");
    if (!view_get(&cluster, "key_hash_id"))
        return (struct key_fate){true, "--from runs a release before 0.6.0, and may have another "
                                       "secret for key_hash"};
    if (!view_has_text(&cluster, "key_hash_id", str_of(id)))
        return (struct key_fate){true, "the two clusters have different secrets for key_hash"};
    return (struct key_fate){true, NULL};
}

void
left_behind_warn_of_keys(const struct options *o, struct key_fate *keys)
{
    if (keys->obstacle)
        cli_sayf(o,
                 "warning: if a publisher repeats an idempotency key at --to, readers may not "
                 "recognise the repeat, because %s. Let the publishers finish their retries before "
                 "they move\n",
                 keys->obstacle);
    keys->obstacle = NULL;
}
