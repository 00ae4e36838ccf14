/* statistician_private.h - what the files of this folder share. */
#ifndef SERVER_STATISTICS_STATISTICIAN_PRIVATE_H
#define SERVER_STATISTICS_STATISTICIAN_PRIVATE_H

#include "history/series/ids.h"
#include "server/server_private.h"
#include "history/server/statistician.h"
#include "history/store/exchange.h"
#include "history/store/pages.h"

enum { CLIENT_JOBS_MAX = 64 }; /* lists, imports and jobs for deletions that may be under way */

/* A caller embeds this as the first member of a struct of its own. */
struct statistics_job {
    void (*run)(struct statistics_job *j, struct statistics *st); /* on the thread */
    void (*done)(struct statistics_job *j, struct server *s);     /* on the loop; frees the job */

    /* The settings at the submission, and the state of the statistics after run(). */
    struct statistics_settings settings;
    struct statistics_status   status;
    struct vector              cursor, committed;
    struct span                touched;
    struct ids                 seen;
};

/* A page that is merged as soon as the statistics have counted the messages that it may include. */
struct merge {
    struct statistics_job job;
    struct list           link; /* in `merges` while it waits */
    struct buf            page;
    struct vector         needed;
    uint64_t              deletions_version; /* of the sender; MERGE_ANY_DELETIONS: an import */
    enum page_ties        ties;
    struct mono           deadline;
    /* Gets the result, with BUSY after the deadline, and frees the merge with merge_free(). */
    void (*on_result)(struct merge *m, struct server *s);
    enum err           err;
    struct page_result result;
};
#define MERGE_ANY_DELETIONS UINT64_MAX

enum { FETCH_JOBS_MAX = 2 * MEMBERS_MAX }; /* further frames are dropped */

struct fetching {
    struct list         frames; /* that have come */
    uint32_t            job_count;
    struct mono         ask_at;
    enum exchange_state state;                               /* after the last look at the hole */
    uint64_t            hole_size, link_ups, missed_streams; /* likewise */
};

struct settling {
    struct member_report {
        uint64_t      nonce;
        struct addr   addr;
        struct vector committed;
        bool          lacks_readings, has_asked;
        bool          would_lose_points; /* this broker, of the filters in the member's question */
    } report[MEMBERS_MAX];               /* by slot in the roster */
    struct vector settled;               /* as last passed to the store */
    struct mono   ask_at, warning_at;
    uint64_t      link_ups; /* at the last question */
    uint64_t      missed;   /* messages, at the last tick */
    struct mono   loss_until;
};

enum history_phase { HISTORY_AWAITS_LOG, HISTORY_FETCHING, HISTORY_COMPLETE };

struct history {
    enum history_phase phase;
    bool               is_refilling;
    struct mono        give_up_at; /* unless it is refilling */
    /* The end of the log when that had caught up.  Under load, the cursor never reaches the present
     * end. */
    struct vector first_end;
};

/* The hold keeps the messages in the log that the statistics have not committed. */
enum hold_phase {
    HOLD_KEPT,
    HOLD_OVERDUE,  /* a limit of the log waits for one attempt to commit */
    HOLD_RELEASED, /* that attempt has left the statistics paused */
};

struct statistician {
    struct statistics    *statistics; /* NULL without a file; belongs to the thread while it runs */
    struct store_reader  *log;
    struct worker        *worker;
    struct reading_rules *rules;
    bool                  has_room;
    uint64_t              disk_bytes, free_bytes;
    struct statistics_limits confirmed; /* lowered limits that need not wait */
    struct ids               seen;      /* as the last job has left them */

    /* As the last job has left them. */
    struct statistics_status status;
    struct vector            cursor, committed;

    struct buf batches; /* a struct logged_batch for each batch that waits */
    size_t     batch_bytes;
    uint32_t   count_job_count; /* the jobs that count and are under way */
    bool       counts_again;    /* another such job is wanted after them */
    bool       wants_commit;    /* from the next such job */

    enum hold_phase hold;
    struct mono     unpaused_at; /* the last time without a pause, or the start */
    uint64_t        held_lsn;    /* as last passed to the store */

    uint64_t    refused_count; /* readings that a limit has kept from reaching the log */
    struct mono refusal_warning_at, refusal_shown_until; /* in the trace; in the status */
    /* The same for bodies and lines with too many fields, and the topic of the last one. */
    uint64_t    too_wide_count;
    struct mono wide_warning_at, wide_shown_until;
    char        wide_topic[TOPIC_BYTES_MAX + 1];

    uint32_t    client_job_count;
    struct list merges, imports; /* that wait for the cursor; for their announcement */
    struct list point_imports;
    struct span
        unannounced; /* the unsent imports of an earlier process, until this one announces them */
    struct loop_timer timer;
    struct filling   *filling;
    struct fetching   fetching;
    struct history    history;
    struct settling   settling;
};

/* ---- statistician.c ---- */

bool statistician_is_on(const struct server *s);
bool statistician_is_paused(const struct server *s);
/* Returns the limits that the options ask for. */
struct statistics_limits statistician_limits(const struct server *s);
bool                     statistician_shrinks_at_once(const struct server *s);
void                     statistician_submit(struct server *s, struct statistics_job *j);
/* First hands over the waiting batches, so that the job sees their readings. */
void statistician_submit_after_batches(struct server *s, struct statistics_job *j);
/* Has the statistics count all that is stored, soon. */
void statistician_count(struct server *s);
/* Also starts a commit of the log if `needed` covers deferred messages.  Not from an effect. */
void statistician_hurry(struct server *s, const struct vector *needed);
/* Makes the timer fire within so many milliseconds. */
void statistician_wake(struct server *s, uint64_t ms);
void merge_begin(struct server *s, struct merge *m);
void merge_free(struct merge *m);

/* ---- requests.c ---- */

/* Returns NULL if nobody waits for the result any more. */
struct conn *requests_find_client(struct server *s, uint64_t handle);
/* Has the peers fetch the rows of these times.  With `are_points`, only version 0.3.0 does. */
MUST_USE enum err requests_announce(struct server *s, struct span times, bool are_points);
/* Announces the imports that are merged.  Each is answered when its announcement is stored. */
void requests_continue(struct server *s);
/* Repeats the announcement of imports that no peer had fetched before this broker started.  The
 * peers may have forgotten this broker in the meantime, and given up on those rows. */
void requests_announce_unsent(struct server *s);

/* ---- importing.c ---- */

void importing_continue(struct server *s);

/* ---- warnings.c ---- */

/* Writes the warning of the status, which may be empty. */
void warnings_write(const struct server *s, char *to, size_t bytes);

/* ---- fetching.c ---- */

/* Returns false if the frame is one of filling.c. */
bool fetching_take_frame(struct server *s, const struct addr *from, struct str text);
/* Handles the frames that have come, and asks a peer if that is due.  Not from an effect. */
void                fetching_continue(struct server *s);
void                fetching_close(struct server *s);
enum exchange_state fetching_state(const struct server *s);

/* ---- settling.c ---- */

/* Returns a warning for an hour after packed writes may have been missed, and otherwise NULL. */
const char *settling_find_loss(const struct server *s);
/* Returns why lines stay messages in spite of `messages = no`, borrowed for the turn, or NULL. */
const char *settling_find_obstacle(const struct server *s);
/* Returns false if the frame is of another kind. */
bool settling_take_frame(struct server *s, const struct addr *from, struct str text);
void settling_tick(struct server *s);
void settling_close(struct server *s);

/* ---- filling.c ---- */

/* Returns true if no reachable member is still to be asked for rows. */
bool filling_is_done(const struct server *s);

struct filling *filling_new(void);
void            filling_free(struct filling *f);
void            filling_note_touched(struct filling *f, struct span touched);
/* Handles the frames that have come, and asks a peer if that is due.  Not from an effect. */
void filling_continue(struct server *s);

#endif
