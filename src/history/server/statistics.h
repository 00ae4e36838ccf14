/* statistics.h - what the fronts can ask of a broker's statistics (docs/reference/STATISTICS.md).
 *
 * A series reads them through series_source.h. */
#ifndef FRONT_STATISTICS_H
#define FRONT_STATISTICS_H

#include "base/str.h"
#include "history/series/statistics_status.h"

struct conn;
struct reading_rules;
struct server;

/* Returns the rules for topics, borrowed for the turn, or NULL if the broker has no statistics. */
struct reading_rules *server_reading_rules(const struct server *s);
/* Returns a new reference to the same rules, also without statistics. */
struct reading_rules *server_keep_reading_rules(const struct server *s);

/* Returns true if the statistics keep the texts of messages. */
bool server_keeps_texts(const struct server *s);

/* Returns why the statistics keep the broker from being ready, as a static sentence, or NULL. */
const char *server_history_problem(const struct server *s);
/* Returns why the answer to a query may lack readings, as a static sentence, or NULL. */
const char *server_history_warning(const struct server *s);

struct statistics_report {
    const char *state;      /* one of those in STATISTICS.md; NULL without statistics */
    const char *problem;    /* why they pause, or NULL */
    uint64_t    lag;        /* the messages on disk that they have not counted yet */
    uint64_t    lag_ms;     /* with a lag, the age of the message that they have counted last */
    uint64_t    hole_hours; /* 0 at a broker without peers, since nothing can fill its hole */
    bool        may_need_backup; /* after damage, even if the state is ok */
    char        warning[1536];   /* of lowered limits, damage, older members and room, or empty */
    const char *wide_topic;      /* of the last body with too many fields in this hour, or NULL */
    struct statistics_status status;
};
struct statistics_report server_statistics_report(const struct server *s);

/* The front embeds this in a struct of its own, which it must not touch until done() is called. */
struct series_lister {
    /* Gets each series that the client may read, on another thread.  Returns false to stop. */
    bool (*visit)(struct series_lister *l, struct str topic, struct str field, struct span days);
    /* Is called once, on the loop's thread.  `c` is NULL if the connection has closed. */
    void (*done)(struct series_lister *l, struct conn *c, enum err err);
};

/* Lists the series in the order of their topics, from the topic `from` on.  The statistics also
 * commit, so that SQL and a backup see their newest rows.  The broker must have statistics. Returns
 * BUSY, and calls nothing, if too many requests wait. */
MUST_USE enum err server_list_series(struct conn *c, struct str filter, struct str from,
                                     struct series_lister *lister);

/* The members are those of history/store/export.h, and are borrowed for the call. */
struct export_result {
    enum err    err;
    struct str  blocks, bookmark;
    struct span bare;
};
typedef void export_done(struct conn *c, const struct export_result *result);

/* Reads a page of the readings that the client may read.  `done` follows in a later turn, unless
 * the connection closes.  The result is as above. */
MUST_USE enum err server_export_readings(struct conn *c, struct str filter, struct span times,
                                         struct str bookmark, export_done *done);

struct import_result {
    /* PROTO: the page is malformed.  BUSY: the statistics lag or are being repaired, so try again.
     * FULL or IO: they cannot be written. */
    enum err err;
    uint64_t row_count, changed_count, refused_count;
    /* The rest is only for points. */
    uint64_t    bare_count;
    uint64_t    excluded_count; /* the refused points that have lost a value to a rule or a limit */
    int64_t     kept_from_ms;   /* earlier points are too old; it is set if some were refused */
    struct str  ids;            /* of the messages, as the items of a JSON array */
    bool        keeps_texts;
    struct mark import;       /* the id to go on with, or zeros if the request has named none */
    bool        has_replaced; /* the page has replaced bare rows, so it cannot be undone */
};
typedef void import_done(struct conn *c, const struct import_result *result);

/* Merges a copy of a page of rows (history/store/pages.h), and tells the other brokers.  `done`
 * follows in a later turn, unless the connection closes.  The result is as above. */
MUST_USE enum err server_import_rows(struct conn *c, struct str page, import_done *done);
/* Does the same for a page of points (history/store/points.h), which go through the log.  Unless
 * `import` is zeros, the broker records the page under that id.  An empty page begins that import,
 * or with `is_last` finishes it. */
MUST_USE enum err server_import_points(struct conn *c, struct str page, struct mark import,
                                       bool is_last, import_done *done);

#endif
