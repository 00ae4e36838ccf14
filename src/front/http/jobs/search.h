/* search.h - finds a page of a group's jobs, or the jobs with given ids, with all that is known
 * about them.
 *
 * A search runs at any broker, and goes through these stages.  It skips those that it does not
 * need.
 *
 *   LEASES        asks all brokers which jobs their workers hold
 *   BY_ID         reads the jobs whose ids are known, one at a time
 *   SCAN          reads further jobs from the log
 *   ATTEMPTS      asks all brokers about the workers and the failures of these jobs
 *   LETTERS       looks for the dead letters of the jobs that are done
 *   LETTER_TEXTS  reads those letters
 *
 * A page costs the same however long the backlog is.  The unfinished jobs that the dispatcher has
 * passed are few, and are known by their ids.  All later jobs follow in the log, from the group's
 * `seen` on.  A page continues after a vector, so the next one may come from another broker.
 *
 * LETTERS reads the headers of all letters that nobody has retried.  An index would be faster, but
 * would have to be bounded, and would then call a dead job settled. */
#ifndef FRONT_HTTP_JOBS_SEARCH_H
#define FRONT_HTTP_JOBS_SEARCH_H

#include "front/http/http.h"
#include "front/http/jobs/scan.h"

enum {
    JOBS_AT_ONCE_MAX = 1000, /* on a page, and in a list of ids */
    JOBS_UNFINISHED  = 1 << JOB_WAITING | 1 << JOB_LEASED | 1 << JOB_RETRYING,
};

extern const char *const job_state_name[JOB_STATES];

struct job {
    struct mark         id;
    enum job_state      state;
    bool                is_found; /* the client may see the job */
    struct cut_message  message;  /* the job, or its letter; without a blob if neither is kept */
    bool                is_letter;
    struct mark         letter; /* stream 0: it has none that is open */
    struct wall         published;
    struct job_progress progress;
    struct job_attempt  lease, failure; /* number 0: no broker has reported one */
};

/* The state of the HTTP call begins with this struct.  Start with all zeros. */
struct job_search {
    /* For a page, the caller sets these.  Otherwise it adds the ids with job_search_add(). */
    uint32_t      states; /* a bit for each wanted enum job_state */
    uint32_t      limit;
    struct buf    contains;
    struct vector after; /* afterwards, it also covers this page */

    size_t body_bytes;        /* of each body; with 0, no messages are kept */
    bool   needs_all_letters; /* also those of jobs that are unfinished again after a rewind */
    bool   is_exclusive;      /* see server_begin_job_search() */
    void (*done)(struct conn *c, struct job_search *search);

    struct job *job;
    uint32_t    count;
    struct buf  letters; /* an array of struct open_letter */
    bool        has_more;
    bool        is_partial; /* a broker has not told its leases, or this one is not ready */
    struct wall asked_at;   /* the times in the attempts count from here */

    struct server *server; /* NULL until the search has begun */
    uint64_t       group, generation;
    uint32_t       next;        /* the index of the job that is read next */
    uint32_t       asked_count; /* the jobs about which the brokers have been asked */
    size_t         bytes;
    struct mono    ends_at;
    struct buf     leases, attempts; /* the brokers' answers */
};

/* Adds an id, unless the search has it already. */
void job_search_add(struct job_search *search, struct mark id);
/* Returns BUSY if the handler has to be called again.  Otherwise done() follows, unless the
 * connection closes or the request is answered with an error.  The search must be the state of the
 * connection's call. */
enum err job_search_start(struct conn *c, struct job_search *search, const struct group *g);
void     job_search_fini(struct job_search *search);
/* Returns the group.  If it has been removed or rewound, answers the request and returns NULL. */
struct group *job_search_group(struct conn *c, const struct job_search *search);
/* Answers the request as for an id that the search has not found. */
void job_reply_unknown(struct conn *c, struct mark id);

#endif
