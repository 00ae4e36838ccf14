/* config_literal.c - a log keeps the folder and the cluster name under which it was made.
 *
 * `data = box #2` has two readings: the folder "box" with a comment, and, literally, the folder
 * "box #2".  Quotes and a leading ~ are ambiguous in the same way.  Brokers have made logs under
 * both readings, and a broker that chose the wrong one would start without its messages, so the
 * disk decides. */
#include "server/config/config.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

static void
swap_texts(char **a, char **b)
{
    char *was = *a;
    *a        = *b;
    *b        = was;
}

enum folder_state { FOLDER_MISSING, FOLDER_WITHOUT_LOG, FOLDER_WITH_LOG };

/* A log that cannot be examined counts as present: the broker must not start empty beside it. */
static bool
may_exist(const char *path)
{
    return access(path, F_OK) == 0 ||
           (errno != ENOENT && errno != ENOTDIR && errno != ENAMETOOLONG);
}

/* An empty `folder` stands for the default one. */
static enum folder_state
inspect_folder(const struct config *c, const char *folder)
{
    char path[PATH_MAX];
    int  n = *folder != '\0'
                 ? snprintf(path, sizeof path, "%s/broker.db", folder)
                 : snprintf(path, sizeof path, "hearsay-data/%s-%u/broker.db", c->host, c->port);
    if (n > 0 && (size_t)n < sizeof path && may_exist(path))
        return FOLDER_WITH_LOG;
    return access(folder, F_OK) == 0 ? FOLDER_WITHOUT_LOG : FOLDER_MISSING;
}

bool
config_use_literal_data(struct config *c)
{
    if (!c->literal_data)
        return false;
    enum folder_state literal = inspect_folder(c, c->literal_data);
    enum folder_state clean   = inspect_folder(c, c->data);
    if (literal == FOLDER_WITH_LOG && clean == FOLDER_WITH_LOG)
        tracef(TRACE_WARN,
               "the option data can mean two folders, and both have a log: the broker uses '%s'; "
               "to use '%s', put that name in quotes",
               *c->data != '\0' ? c->data : "hearsay-data/HOST-PORT", c->literal_data);
    if (literal <= clean)
        return false;
    swap_texts(&c->data, &c->literal_data);
    return true;
}

bool
config_swap_cluster(struct config *c)
{
    if (c->literal_cluster)
        swap_texts(&c->cluster, &c->literal_cluster);
    return c->literal_cluster;
}
