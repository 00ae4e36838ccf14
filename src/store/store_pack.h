/* store_pack.h - packs: rows of the table `batches` that hold several small batches.
 *
 * At a low rate each message is a batch, and a row for it would take 80 bytes.  A pack holds
 * consecutive batches of one stream from one transaction in about 7 bytes each, plus their deps.
 * Other streams may lie between them in the log.  Gaps, late batches and the first batch of a
 * stream are never packed.
 *
 * The columns `last` and `chain` are those of the last batch, `deps` is an empty list, and the
 * other columns are those of the first batch.  The column `pack` holds:
 *
 *   16 bytes   the parity: the XOR of the digests of all messages
 *   per batch  five varints: 2 * messages + (1 if it has deps); the lsns and the stamps skipped
 *              since the previous batch; the time since that batch, by its origin's clock and by
 *              its arrival here (all modulo 2^64).  If the batch has deps, their length and their
 *              marks follow
 *   8 bytes    the checksum of the row's image, which is all columns but `deps` in one string
 *
 * The inner chains are computed from the digests in `messages`, and the last chain proves them.
 * The parity restores one damaged or missing digest, and the checksum locates one flipped bit.
 * Packs are never updated: retention and repair first split a pack into ordinary rows. */
#ifndef STORE_STORE_PACK_H
#define STORE_STORE_PACK_H

#include "store/store_private.h"

enum {
    PACK_BATCHES_MIN  = 8, /* fewer batches would save too little */
    PACK_MESSAGES_MAX = 64,
    PACK_BYTES_MAX    = 880, /* of the column; a longer row would need an overflow page */
    PACK_HASH_BYTES   = sizeof(struct hash128),
    PACK_SUM_BYTES    = 8,
};

/* The columns of `batches`.  An image has 8 bytes for each number, both chains, and `pack`. */
enum batch_column {
    COLUMN_STREAM,
    COLUMN_FIRST,
    COLUMN_LAST,
    COLUMN_LSN,
    COLUMN_STAMP,
    COLUMN_WALL,
    COLUMN_RECEIVED,
    COLUMN_FLAGS,
    COLUMN_PREV,
    COLUMN_CHAIN,
    COLUMN_DEPS,
    COLUMN_PACK,
};
enum {
    PACK_NUMBERS    = COLUMN_PREV,
    IMAGE_PREV_AT   = 8 * PACK_NUMBERS,
    IMAGE_CHAIN_AT  = IMAGE_PREV_AT + PACK_HASH_BYTES,
    IMAGE_PACK_AT   = IMAGE_CHAIN_AT + PACK_HASH_BYTES,
    IMAGE_BYTES_MAX = IMAGE_PACK_AT + PACK_BYTES_MAX,
};

/* ---- store_pack.c: writing, within a transaction ---- */

/* Stores the row of a batch that begins at s->lsn + 1, or borrows the batch until pack_flush(). */
enum err pack_add(struct store *s, const struct commit *c, struct wall received);
/* Writes the rows that wait.  Call it before `batches` is read, and before the commit. */
enum err pack_flush(struct store *s);

/* ---- store_unpack.c: reading ---- */

/* Gives a connection two table-valued functions, which return at most one batch as if it had a row
 * of its own.  An inner chain that cannot be proved is zero.
 *
 *   batch_at(stream, seq)      the last batch that begins at or below seq
 *   batch_behind(stream, seq)  the batch after that one, if both are in the same pack
 *
 * The column `packed` is 1 for a batch from a pack, and `corrected` is 1 if that has a flipped
 * bit.  The connection owns the result, which is NULL if SQLite has no memory. */
struct unpacker *unpack_register(sqlite3 *db);

/* A batch as batch_at() shows it.  `deps` is valid until the next call for the connection. */
struct unpacked_batch {
    uint64_t       number[PACK_NUMBERS];
    struct hash128 prev, chain;
    struct str     deps;
    bool           is_corrected;
    bool is_sealed; /* the digests in `messages` are known to lead from `prev` to `chain` */
};
/* Does the work of batch_at() for a walk through a whole log, in one transaction.  It looks a pack
 * up only for the first of its batches, which is ten times as fast.  Returns false if there is no
 * such batch, or if its row cannot be read. */
bool unpack_batch_at(struct unpacker *u, struct mark at, struct unpacked_batch *out);
/* Releases the row on which unpack_batch_at() stands.  Call it before the connection closes. */
void unpack_end_walk(struct unpacker *u);

/* If a pack holds this message, replaces the pack by a row for each of its batches. */
enum err unpack_split(struct store *s, struct mark at);

#endif
