/* store_mem_part.h - what the files of store_mem share; nobody else includes it.
 *
 *   store_mem.c  life, commits     store_mem_retain.c  what expires, what is kept
 *   store_mem_read.c  reads        store_mem_records.c  records */
#ifndef STORE_MEMORY_STORE_MEM_PART_H
#define STORE_MEMORY_STORE_MEM_PART_H

#include "base/map.h"
#include "core/types/types_missed.h"
#include "store/retention/ages.h"
#include "store/memory/store_mem.h"
#include "store/store_page.h"

struct kept_batch {
    struct batch *batch; /* one reference */
    uint64_t      lsn;
    struct wall   received;
    bool          late;
    bool          is_hurt; /* by store_mem_flip() */
};

struct mem_stream {
    struct stream_state state; /* origin, owed and floor_owed lie in blobs below */
    struct wall         received;
    uint64_t            lsn;       /* of its newest */
    struct batch       *origin_of; /* one reference to the batch that its origin lies in */
    struct mark_list   *head_owed, *floor_owed; /* one reference each, or NULL */
};

/* By number: at[number - 1]. */
struct mem_topic {
    struct str    name; /* in `last` */
    struct batch *last; /* one reference: some batch that names it */
    uint64_t      lamport;
    struct mark   newest;
    struct batch *kept;          /* its newest message when that was taken; or NULL */
    struct batch *stands;        /* the newest that stands for it, alone; or NULL */
    bool          stands_in_log; /* or was there: a peer did not tell it */
};

struct mem_record {
    struct record_set *of; /* one reference; it has this row alone */
    uint64_t           lsn;
};
struct store_mem {
    struct kept_batch   *at; /* by lsn */
    uint32_t             count, cap;
    struct mem_stream   *stream; /* by id */
    uint32_t             stream_count, stream_cap;
    struct mem_topic    *topic;
    uint32_t             topic_count, topic_cap;
    struct map           topic_by_name; /* value: number, as a pointer */
    struct mem_record   *record;        /* by key */
    uint32_t             record_count, record_cap;
    struct missed_set    missed;
    struct member_list  *members; /* one reference; NULL: never stored */
    struct ended        *ended;
    uint32_t             ended_count;
    struct token         token;
    uint64_t             epoch, lsn;
    uint64_t             whole; /* COMMIT_WHOLE */
    struct stamp_ceiling ceiling;
    struct mark_list    *left_out; /* one reference, or NULL */
    struct mark_list    *backfill; /* likewise */
    struct ages          ages_row; /* as the last commit wrote it */

    /* Of the process, not of the disk. */
    struct recovered recovered;
    struct ages      ages;
    uint32_t         retired_max; /* 0: RETIRED_MAX */
    bool             is_refusing;
    uint32_t         fail_in, fail_count; /* transactions until the first failure; failures */
    enum err         fail_err;
};

/* ---- store_mem.c ---- */

struct mem_stream *mem_stream_find(const struct store_mem *m, uint64_t stream);

/* ---- store_mem_records.c ---- */

/* Message i of the batch, on the topic of records, was stored there. */
void mem_record_take(struct store_mem *m, const struct batch *b, uint32_t i, uint64_t lsn);
void mem_records_miss(struct store_mem *m, uint64_t stream, uint64_t first, uint64_t last);
void mem_records_retain(struct store_mem *m, uint64_t below);
void mem_records_apply(struct store_mem *m, const struct record_set *set);
struct record_set *mem_records_read(const struct store_mem *m, const struct read *read);
struct record_set *mem_records_below(const struct store_mem *m, const struct located_list *list);
void               mem_records_fini(struct store_mem *m);
void               mem_records_copy(struct store_mem *to, const struct store_mem *from);

/* ---- store_mem_retain.c ---- */

/* Made on demand; `from` is a batch that names it. */
struct mem_topic *mem_topic_of(struct store_mem *m, struct str name, struct batch *from);
/* A message of it was stored. */
void mem_topic_count(struct mem_topic *t, uint64_t lamport, struct mark mark);
/* Message i of the batch stands for its topic when its headers say so and it is the newest. */
void mem_stand(struct store_mem *m, struct batch *b, uint32_t i, bool in_log);
/* Each message of `b` is kept when it is the newest of its topic. */
void mem_keep(struct store_mem *m, struct batch *b);
/* A gap's floor jump. */
void mem_floor_jump(struct mem_stream *st, const struct batch *gap);
void mem_topics_fini(struct store_mem *m);
void mem_topics_copy(struct store_mem *to, const struct store_mem *from);

#endif
