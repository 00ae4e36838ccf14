#include "cli/pubsub/publish_prompt.h"

#include "cli/pubsub/publish_lines.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

struct answer {
    char   text[TERMINAL_LINE_BYTES + 1]; /* zero-terminated, without its newline */
    size_t n;
};

bool
publish_can_prompt(void)
{
    return isatty(STDIN_FILENO) && isatty(STDERR_FILENO);
}

/* Prompts for one line; each read() from a terminal returns one.  Returns false after Ctrl-D, or if
 * the terminal is gone. */
static bool
prompt_line(const struct options *o, struct answer *a, const char *what, const char *fallback)
{
    for (;;) {
        ssize_t got;
        fprintf(stderr, "%s [%s]: ", what, fallback);
        do
            got = read(STDIN_FILENO, a->text, TERMINAL_LINE_BYTES);
        while (got < 0 && errno == EINTR);
        a->n       = got > 0 ? (size_t)got : 0;
        bool ended = a->n > 0 && a->text[a->n - 1] == '\n';
        if (!ended) /* the terminal echoes no newline for Ctrl-D */
            fputc('\n', stderr);
        if (got <= 0)
            return false;
        if (a->n < TERMINAL_LINE_BYTES) {
            a->n -= ended;
            a->text[a->n] = '\0';
            return true;
        }
        cli_sayf(o, "not published: " TERMINAL_CUT "\n");
    }
}

int
publish_prompt(struct hearsay *h, const struct options *o, struct hearsay_publish *p)
{
    static struct answer topic, message;
    int                  code = EXIT_OK;
    for (;;) {
        char      update[64];
        struct tm now;
        if (!prompt_line(o, &topic, "Topic", "stocks"))
            return code;
        time_t t = time(NULL);
        strftime(update, sizeof update, "Stock update at %H:%M:%S", localtime_r(&t, &now));
        if (!prompt_line(o, &message, "Message", update))
            return code;
        struct str name = str_trim(str_of(topic.text));
        memmove(topic.text, name.p, name.n);
        topic.text[name.n] = '\0';
        p->topic           = name.n > 0 ? topic.text : "stocks";
        p->body            = message.n > 0 ? message.text : update;
        p->body_bytes      = message.n > 0 ? message.n : strlen(update);
        int failed         = publish_one(h, o, p);
        code               = failed != EXIT_OK ? failed : code;
    }
}
