/* layer.h - how the broker calls the layers above it, without naming them.
 *
 * A *layer* is a product that stands on the broker and may be left out (docs/internals/
 * ARCHITECTURE.md).  It calls the broker directly, and the broker calls it only through this table,
 * on the loop's thread.  cli/layers.c lists the layers of the program.  This is no plugin
 * interface: the table has just what some layer needs, and every member may be NULL. */
#ifndef FRONT_LAYER_H
#define FRONT_LAYER_H

#include "base/buf.h"

struct addr;
struct batch;
struct config_section;
struct conn;
struct record;
struct server;

/* A fault of a layer, for the broker's own alarm. */
struct layer_fault {
    const char *subject;  /* the last level of the alarm's topic */
    bool        may_pass; /* it is reported only if it lasts */
    bool        is_limit; /* the broker is well, and only keeps to a limit: its heartbeat goes on */
    struct buf  sentence; /* empty if all is well */
};

/* `problem` is empty if the section's text is well-formed. */
typedef void shared_visitor(void *ctx, struct config_section *section, struct buf *problem);

struct layer {
    const char *name;

    /* ---- the start, in this order; a call that fails appends a line to `problem` ---- */

    /* Only allocates.  A layer that takes part in an orderly stop adds a hook (lifecycle.h). */
    void (*create)(struct server *s);
    /* Is also called for a reload and for --check-config, and changes nothing. */
    enum err (*check_options)(const struct server *s, struct buf *problem);
    /* The embedded engine calls these two before and after it opens the store, whose thread does
     * not run yet. */
    enum err (*prepare_folder)(struct server *s, struct buf *problem);
    enum err (*load)(struct server *s, struct buf *problem);
    void (*start)(struct server *s);

    /* ---- while the broker runs ---- */

    void (*turn)(struct server *s);          /* in each turn of the loop, so it has to be quick */
    void (*tick)(struct server *s);          /* each second */
    void (*apply_options)(struct server *s); /* at a reload, before new limits shorten the log */
    void (*on_reloaded)(struct server *s);
    void (*on_batch_stored)(struct server *s, struct batch *batch, uint64_t lsn);
    /* Retention waits for messages that a layer holds in the log. */
    void (*on_overdue_hold)(struct server *s);
    /* The layer gets the stored records and the GROUP frames that begin with its prefixes, and its
     * sessions (server/services.h) when they have messages. */
    const char *record_prefix, *frame_prefix;
    uint64_t    session_ref;
    void (*on_record)(void *server, const struct record *r);
    void (*on_frame)(struct server *s, const struct addr *from, struct str text);
    void (*on_session_ready)(struct server *s, uint64_t session);

    /* ---- the end, in this order, also if the start has failed after create() ---- */

    void (*stop)(struct server *s);         /* the engine still works */
    void (*stop_threads)(struct server *s); /* the store's and the reader's thread still run */
    void (*close)(struct server *s);        /* the loop and the connections still exist */

    /* ---- what operators see ---- */

    /* Returns why the layer keeps the broker from being ready, as a static sentence, or NULL. */
    const char *(*find_unreadiness)(const struct server *s);
    /* Is called each second while the broker watches itself.  `broker` is its name. */
    void (*find_fault)(struct server *s, const char *broker, struct layer_fault *fault);
    void (*render_status)(const struct conn *asker, struct buf *out); /* `,"key":…` of /cluster */
    void (*render_metrics)(const struct server *s, struct buf *out);
    bool (*has_statistics)(const struct server *s); /* for GET /rights */

    /* ---- what the layer adds ---- */

    /* Its kinds of sections (server/sections/reconciler.h); the list ends with NULL. */
    const struct section_module *const *sections;
    /* Visits the sections that belong to the cluster, in the same order at every broker. */
    void (*visit_shared_sections)(const struct server *s, shared_visitor *visit, void *ctx);

    const struct route_table *routes;

    const struct layer_deletions *deletions;
};

/* A program adds these parts to the bare broker. */
struct broker_parts {
    const struct layer *const *layers;        /* ends with NULL */
    const struct engine       *second_engine; /* or NULL */
};

const struct layer *const *server_layers(const struct server *s);
/* Returns the first result of find_unreadiness() that is not NULL. */
const char *layers_find_unreadiness(const struct server *s);
/* For render_metrics().  The name gets the prefix "hearsay_"; `type` is "gauge" or "counter". */
void metric_render(struct buf *out, const char *name, const char *type, const char *help,
                   uint64_t value);

/* Runs the statement that follows for each layer `l` that has this member. */
#define LAYERS_EACH(l, s, member)                                                                  \
    for (const struct layer *const *l##_at = server_layers(s), *l; (l = *l##_at); l##_at++)        \
        if (l->member)

#endif
