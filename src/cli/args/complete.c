#include "cli/args/complete.h"

#include "base/mem.h"
#include "cli/cli.h"
#include "cli/print/plain.h"
#include "cli/print/view.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { ANSWER_MS = 400, TOTAL_SECONDS = 1 };

void
complete_offer(const char *typed, const char *word, const char *help)
{
    if (strncmp(word, typed, strlen(typed)) == 0)
        printf("%s\t%s\n", word, help);
}

/* ---- topics ---- */

static void
exit_on_alarm(int signum)
{
    (void)signum;
    _exit(EXIT_OK);
}

/* Prints a topic as a candidate, unless it contains a newline or a character that would control the
 * terminal. */
static void
offer_topic(const struct json_value *value, const char *typed)
{
    struct buf plain;
    struct str name;
    uint8_t   *room = mem_new(value->raw.n + 1);
    buf_init(&plain, 0);
    if (json_text(value, room, &name)) {
        plain_add(&plain, name, PLAIN_LINE);
        if (str_eq(buf_str(&plain), name) && str_starts(name, str_of(typed)))
            printf("%.*s\t\n", STR_ARG(name));
    }
    buf_fini(&plain);
    mem_free(room);
}

static void
fetch_topics(struct hearsay *h, const char *typed)
{
    struct view              *all = mem_new(sizeof *all), *topic = mem_new(sizeof *topic);
    const struct hearsay_pair part[] = {{"limit", "200"}, {"early", "1"}, {"prefix", typed}};
    struct json_value         item;
    const struct json_value  *name;
    hearsay_set_timeouts(h, ANSWER_MS, ANSWER_MS);
    if (view_ask_with(all, h, "complete", "/topics", part, *typed ? 3 : 2, false) < 0)
        for (struct str rest = view_items(view_get(all, "topics")); view_next(&rest, &item);)
            if (view_open(topic, item.raw) && (name = view_get(topic, "topic")) != NULL)
                offer_topic(name, typed);
    mem_free(topic);
    mem_free(all);
}

/* Offers the topics of the broker that the words typed so far name. */
static void
offer_topics(const struct command_line *c, int count, char **word, const char *typed)
{
    struct options  o;
    struct hearsay *h      = NULL;
    char          **line   = mem_new(((size_t)count + 2) * sizeof *line);
    static char     name[] = "complete";
    line[0]                = name;
    memcpy(line + 1, word, (size_t)count * sizeof *line);
    signal(SIGALRM, exit_on_alarm); /* a DNS lookup may block for a long time */
    alarm(TOTAL_SECONDS);
    if (freopen("/dev/null", "w", stderr) && options_parse(&o, c, count + 1, line) < 0)
        h = cli_open(&o, "complete");
    if (h)
        fetch_topics(h, typed);
    hearsay_close(h);
    mem_free(line);
}

/* ---- values ---- */

/* Offers the lower-case words in a usage text such as "yes|no" or "[add|set] NAME | list". */
static void
offer_words(const char *text, const char *typed)
{
    for (struct str rest = str_of(text); rest.n > 0;) {
        char   one[32];
        size_t n = 0;
        while (n < rest.n && !strchr(" |[]", rest.p[n]))
            n++;
        snprintf(one, sizeof one, "%.*s", (int)n, (const char *)rest.p);
        if (n > 0 && n < sizeof one && strspn(one, "abcdefghijklmnopqrstuvwxyz") == n)
            complete_offer(typed, one, "");
        rest = str_cut(rest, n + 1, rest.n);
    }
}

static void
offer_values(const struct command_line *c, const struct option_row *r, int count, char **word,
             const char *typed)
{
    static const struct {
        const char *name, *words;
    } known[] = {{"acks", "all majority"},
                 {"from", "earliest latest today yesterday"},
                 {"since", "today yesterday"},
                 {"until", "now today yesterday"},
                 {"state", "unfinished waiting leased retrying dead settled"},
                 {"role", "admin monitor none"}};
    if (strcmp(r->name, "topic") == 0)
        offer_topics(c, count, word, typed);
    else if (strcmp(r->shape, "FILE") == 0 || strcmp(r->shape, "DIR") == 0)
        printf("/\n");
    else if (strchr(r->shape, '|'))
        offer_words(r->shape, typed);
    for (size_t i = 0; i < sizeof known / sizeof *known; i++)
        if (strcmp(r->name, known[i].name) == 0 && strcmp(r->shape, "URL") != 0)
            offer_words(known[i].words, typed);
}

/* ---- the whole command line ---- */

static void
offer_options(const struct command_line *c, const char *typed)
{
    char name[64];
    for (unsigned i = 0; i < c->row_count; i++) {
        snprintf(name, sizeof name, "--%s", c->row[i].name);
        complete_offer(typed, name, c->row[i].help);
    }
    complete_offer(typed, "--help", "print the options");
}

int
complete_line(const struct command_line *c, int count, char **word)
{
    const char *typed = count > 0 ? word[count - 1] : "";
    size_t      n;
    int         found = count > 1 ? options_row(c, word[count - 2], &n) : -1;
    if (found >= 0 && c->row[found].kind != OPTION_FLAG && word[count - 2][n] == '\0')
        offer_values(c, &c->row[found], count - 2, word, typed);
    else if (typed[0] == '-')
        offer_options(c, typed);
    else if (strstr(c->operands, "FILE"))
        printf("/\n");
    else if (count <= 1)
        offer_words(c->operands, typed);
    return cli_finish("complete");
}
