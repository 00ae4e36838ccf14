/* layer.h - how the broker calls the layers above it, without naming them.
 *
 * A *layer* is a product that stands on the broker and may be left out (docs/internals/
 * ARCHITECTURE.md).  It calls the broker directly, and the broker calls it only through this table,
 * on the loop's thread.  cli/layers.c lists the layers of the program.  This is no plugin
 * interface: the table has just what some layer needs, and every member may be NULL. */
#ifndef FRONT_LAYER_H
#define FRONT_LAYER_H

#include "base/buf.h"

struct server;

struct layer {
    const char *name;

    const struct route_table *routes;

    const struct layer_deletions *deletions;
};

/* What a program has besides the broker. */
struct broker_parts {
    const struct layer *const *layers;        /* ends with NULL */
    const struct engine       *second_engine; /* or NULL */
};

const struct layer *const *server_layers(const struct server *s);

/* Runs the statement that follows for each layer `l` that has this member. */
#define LAYERS_EACH(l, s, member)                                                                  \
    for (const struct layer *const *l##_at = server_layers(s), *l; (l = *l##_at); l##_at++)        \
        if (l->member)

#endif
