/* The reader of the acl_file (mosquitto.conf(5)).
 *
 * Whatever the order of the lines, Mosquitto tries a user's own deny rules first, then the user's
 * allow rules, then the deny patterns, and at last the allow patterns. */
#include "cli/mosquitto/files.h"
#include "cli/mosquitto/rules.h"
#include "cli/mosquitto/users.h"
#include "core/topics/filter.h"

/* A `topic` or `pattern` line.  Lists of them begin with the newest while the file is read. */
struct acl_line {
    struct ordered_rule rule;
    bool                concerns[USER_SUBSCRIBE + 1];
    struct acl_line    *next;
};

/* `rest` is the line behind its first word. */
static void
parse_rule(struct mosquitto_users *m, struct file_line at, struct str rest, bool is_pattern,
           struct acl_line **list)
{
    struct findings *f      = m->findings;
    struct str       filter = rest, access = files_next_word(&filter);
    if (filter.n == 0) {
        filter = access;
        access = STR("readwrite");
    }
    bool denies = str_eq(access, STR("deny")), is_both = denies || str_eq(access, STR("readwrite"));
    struct acl_line *line          = arena_take(&f->arena, sizeof *line);
    line->rule                     = (struct ordered_rule){findings_copy(f, filter), !denies, at};
    line->concerns[USER_PUBLISH]   = is_both || str_eq(access, STR("write"));
    line->concerns[USER_SUBSCRIBE] = is_both || str_eq(access, STR("read"));
    line->next                     = *list;
    const char *why                = client_filter_problem(filter);
    if (!why && !is_pattern && rules_has_placeholder(line->rule.filter))
        why = "%u and %c stand for names here: is the line a pattern?";
    if (!line->concerns[USER_PUBLISH] && !line->concerns[USER_SUBSCRIBE])
        findings_add_error(f, at, "'%.*s' is none of read, write, readwrite and deny",
                           STR_ARG(access));
    else if (why && denies)
        findings_add_error(f, at, "'%.200s': %s", line->rule.filter, why);
    else if (why)
        mosquitto_users_leave_out(m, at,
                                  findings_format(f, "'%.200s': %s", line->rule.filter, why));
    else
        *list = line;
}

static struct acl_line *
reverse_lines(struct acl_line *line)
{
    struct acl_line *reversed = NULL;
    while (line) {
        struct acl_line *next = line->next;
        line->next            = reversed;
        reversed              = line;
        line                  = next;
    }
    return reversed;
}

static void
append_lines(struct ordered_rules *rules, const struct mosquitto_user *u,
             const struct acl_line *first, enum user_list list)
{
    for (int allows = 0; allows <= 1; allows++)
        for (const struct acl_line *line = first; line; line = line->next)
            if (line->concerns[list] && line->rule.allows == allows &&
                !(mosquitto_user_is_anonymous(u) && strstr(line->rule.filter, "%u")))
                rules_append(rules, line->rule);
}

static void
apply_lines(struct mosquitto_users *m, const struct acl_line *patterns)
{
    for (const struct acl_line *line = patterns; line; line = line->next)
        if (!strstr(line->rule.filter, "%u"))
            (void)mosquitto_users_add(m, STR(USER_ANONYMOUS));
    for (struct mosquitto_user *u = m->first; u; u = u->next) {
        u->lines = reverse_lines(u->lines);
        for (enum user_list list = USER_PUBLISH; list <= USER_SUBSCRIBE; list++) {
            struct ordered_rules rules = {0};
            append_lines(&rules, u, u->lines, list);
            if (!strpbrk(u->change.name, "+#")) /* Mosquitto gives such a user no pattern at all */
                append_lines(&rules, u, patterns, list);
            rules_resolve(m->findings, &rules, &u->change, list);
        }
    }
}

void
mosquitto_read_acls(struct mosquitto_users *m, const char *file, struct str text)
{
    struct file_line at       = {.file = file};
    struct acl_line *patterns = NULL, *left_out = NULL, **current = NULL;
    bool             is_empty = true;
    if (files_refuse_other_kind(m->findings, file, text, FOREIGN_ACLS))
        return;
    for (struct str rest; files_next_line(&text, &at, &rest); is_empty = false) {
        struct str word = files_next_word(&rest);
        if (str_eq(word, STR("user"))) {
            current = mosquitto_users_check_name(m, at, rest) ? &mosquitto_users_add(m, rest)->lines
                                                              : &left_out;
        } else if (str_eq(word, STR("pattern"))) {
            parse_rule(m, at, rest, true, &patterns);
        } else if (str_eq(word, STR("topic"))) {
            current = current ? current : &mosquitto_users_add(m, STR(USER_ANONYMOUS))->lines;
            parse_rule(m, at, rest, false, current);
        } else { /* the word is cut at ':', where a password would begin */
            findings_add_error(m->findings, at, "'%.*s' is none of user, topic and pattern",
                               STR_ARG(str_cut(word, 0, str_index(word, ':'))));
        }
    }
    if (is_empty && m->is_strict)
        findings_add_error(
            m->findings, (struct file_line){.file = file},
            "it has no topics, so no user could do anything; leave it out to allow everything");
    apply_lines(m, reverse_lines(patterns));
    mosquitto_users_finish(m, file);
}
