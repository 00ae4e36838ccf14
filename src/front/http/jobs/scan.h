/* scan.h - reads the log for the jobs of a work group, or for its dead letters.
 *
 * A scan is a range (front/range.h), and so may run on another thread.  It therefore works with its
 * own copy of the group's progress.  It checks no rights. */
#ifndef FRONT_HTTP_JOBS_SCAN_H
#define FRONT_HTTP_JOBS_SCAN_H

#include "core/groups/groups_jobs.h"
#include "front/range.h"

/* A letter that nobody has retried or discarded. */
struct open_letter {
    struct mark job, letter;
};

/* Start with all zeros, and fill in the first part.  The scan frees all of its members. */
struct job_scan {
    struct range_visitor  visitor;  /* first, so that the callbacks find the struct */
    struct group_progress progress; /* for letters, that of the ledger */
    uint32_t              states;   /* a bit for each enum job_state that is wanted */
    /* A scan for a page stops after `limit` messages or `room_bytes`, or when it has passed many
     * that are not wanted.  It keeps the first `body_bytes` of each body. */
    uint32_t   limit;
    size_t     room_bytes, body_bytes;
    struct buf contains;
    /* If this array of struct mark is not empty, the scan lists all letters of these jobs
     * instead.  It may also have the ids of the letters themselves. */
    struct buf wanted_ids;

    struct buf found; /* an array of struct cut_message, or of struct open_letter */
    bool       has_more;
    uint64_t   passed_bytes;
    void (*done)(struct conn *c, struct job_scan *scan, const struct vector *position);
};

/* A message with a blob, of whose body the end may be missing. */
struct cut_message {
    struct entry entry;
    size_t       whole_bytes;
};
/* Returns a copy with at most `body_bytes` of the body, which ends between two characters. */
struct cut_message job_cut_message(const struct entry *e, size_t body_bytes);
/* Returns true if the topic, the body or a letter's reason contains the text, which may be empty.
 */
bool job_contains(const struct entry *e, struct str text);
/* Returns the id of the job in a dead letter, or that of the letter if it names none. */
struct mark job_id_in_letter(const struct entry *letter);

/* Starts the scan, which the caller has allocated.  done() follows, unless the connection closes or
 * the request is answered with an error, which may happen inside this call. */
void job_scan_start(struct conn *c, struct job_scan *scan, struct range *range);

#endif
