/* gossip_latest.h - streams of which not all of the newest messages came that a peer keeps.
 *
 * gossip_latest.c says when that is, and how they are asked for later. */
#ifndef CORE_GOSSIP_GOSSIP_LATEST_H
#define CORE_GOSSIP_GOSSIP_LATEST_H

#include "core/types/types.h"

enum {
    LEFT_OUT_MS = 60000, /* then they are asked for, and after CUT_WAIT_MAX_MS again */
};

struct left_out {
    struct mark from;      /* not all from there on came */
    size_t      too_large; /* bytes of the largest that the disk had no room for; 0: it had */
    struct mono at;        /* not before */
    bool        is_asked;  /* the next COMPLETE over `link` is for it, too */
    bool        is_here;   /* the answer, but perhaps not on disk */
};

struct left_outs {
    struct left_out *at; /* by stream; at most STREAMS_MAX */
    uint32_t         count, cap;
    struct mono      next;     /* the first of them is due; or earlier */
    bool             is_news;  /* the store has to be told of them */
    bool             is_noted; /* it may have some */
    uint32_t         link;     /* that is asked for some of them; LINKS_MAX: none is */
    struct mono      until;    /* ... and not longer */
    bool             is_extra; /* ... by a PULL for nothing else: an ordinary one has to end it */
    uint32_t         over;     /* link that sent them: what follows is here; LINKS_MAX: none */
    bool             is_next;  /* the next PULL is for them */
    bool             has_here; /* some may be forgotten */
    bool lacks_retired; /* perhaps some that peers keep of retired streams: gossip_retired.c */
};

#endif
