/* types_budget.h - what batches and entries count in budgets of memory.
 *
 * Their structs are smaller on a 32-bit machine.  Budgets use the 64-bit sizes everywhere, so that
 * the tail and a page hold the same messages on each architecture, and a seed of a simulator gives
 * the same run. */
#ifndef CORE_TYPES_TYPES_BUDGET_H
#define CORE_TYPES_TYPES_BUDGET_H

#include "base/blob.h"
#include "core/types/types.h"

enum { BUDGET_BATCH_BYTES = 136, BUDGET_MSG_BYTES = 72, BUDGET_ENTRY_BYTES = 152 };

static_assert(sizeof(struct batch) <= BUDGET_BATCH_BYTES &&
                  sizeof(struct msg) <= BUDGET_MSG_BYTES &&
                  sizeof(struct entry) <= BUDGET_ENTRY_BYTES,
              "a struct has grown: raise its size in budgets");

/* `b` must be a blob. */
static inline size_t
budget_batch_bytes(const struct batch *b)
{
    return blob_bytes(b) + (BUDGET_BATCH_BYTES - sizeof *b) +
           b->count * (BUDGET_MSG_BYTES - sizeof *b->msg);
}

#endif
