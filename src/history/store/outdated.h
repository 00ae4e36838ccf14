/* outdated.h - knows which rows lack a change that this broker could not apply.
 *
 * A bare row has no single readings, so nobody can tell whether a late point adds to it or replaces
 * one of its readings, and nothing can be taken out of it.  A broker that meets such a change marks
 * that hour of the series as *outdated*, and asks its peers for the rows.  Queries of the hour and
 * the status warn for as long as the mark lasts.
 *
 *     a point, or a missed reading    the row stays, unless the blocks have as many readings
 *     an import                       the same, but one that replaces the whole hour leaves no mark
 *     an undo, or a deletion          the row goes, and the mark asks for its remainder
 *
 * A broker that has missed messages does not know which rows they have changed.  Each row that they
 * may have changed counts as *unsure*, until the broker has compared that row with its peers' rows.
 *
 * A peer *vouches* for an hour that it has neither marked nor is unsure of.  A mark ends after a
 * pass (pages.h) from such a peer, or with a deletion or an import of the whole hour.  If two
 * unsure brokers have different rows, each may lack the other's readings, so both mark the hour.
 *
 * The marks are a value in statistics_state.  Release 0.5.0 keeps and copies it, but does not read
 * it.  So no mark is taken for final: the broker asks its peers again after each start. */
#ifndef HISTORY_STORE_OUTDATED_H
#define HISTORY_STORE_OUTDATED_H

#include "history/store/keeper.h"

/* ---- the marks ---- */

void outdated_load(struct statistics *st, struct str bytes);
/* Also forgets the marks of rows that have aged out. */
void outdated_save(struct statistics *st, struct buf *out);
void outdated_clear(struct outdated *o);
/* Takes over the marks of a damaged file. */
void outdated_inherit(struct statistics *st, const struct statistics *old);
/* Returns the times of one range of st->outdated.marks, whose stream is the id of a series. */
struct span outdated_times(const struct id_range *r);
/* Returns the span of the series' marks that meet the times.  NULL stands for all series. */
struct span outdated_find(const struct statistics *st, const struct kept_series *s,
                          struct span times);
/* Marks the hours that meet the times, and has the peers asked for their rows. */
void outdated_mark(struct statistics *st, struct kept_series *s, struct span times);

struct span outdated_unsure(const struct statistics *st);
/* Makes the broker unsure of these times, and has the peers asked for their rows. */
void outdated_add_unsure(struct statistics *st, struct span times);
/* Leaves the broker unsure of at most these times. */
void outdated_limit_unsure(struct statistics *st, struct span times);

/* ---- changes ---- */

/* Returns true if a row of the topic at this time is bare.  `is_bare` then says which. */
bool outdated_check_rows(struct statistics *st, struct kept_topic *t, int64_t ms);
/* Call it when a row of the topic may have become bare. */
void outdated_forget_checks(struct statistics *st, struct kept_topic *t);
/* Marks the bare rows that the sample should have changed.  Call it before a sample is stored in a
 * block, unless the caller also adds the sample to its rows.  `t` may be NULL. */
void outdated_note_sample(struct statistics *st, struct kept_topic *t, const struct sample *s,
                          enum sample_source source);
/* An import calls the first instead for each of its points, and the second after it has derived the
 * rows of its message. */
void outdated_note_imported(struct statistics *st, struct kept_topic *t, const struct sample *s);
void outdated_end_import(struct statistics *st, struct kept_topic *t, struct mark id);
/* Ends the marks in these times whose only cause was an import. */
void outdated_note_undo(struct statistics *st, const struct kept_series *s, struct span times);
/* Marks the bare rows that meet the times. */
void outdated_mark_bare(struct statistics *st, struct kept_series *s, struct span times);
/* Call it before a deletion drops the rows of these times.  `spared_ms` is the result of
 * deleted_rows_find_spared_ms(). */
void outdated_note_deletion(struct statistics *st, struct kept_series *s, struct span times,
                            int64_t spared_ms);

/* ---- a pass from a peer ---- */

void outdated_begin_pass(struct statistics *st);
/* Keeps the current pass from ending the marks in these times. */
void outdated_doubt(struct statistics *st, const struct kept_series *s, struct span times);
/* Does the same, and marks all of their hours without asking the peers again. */
void outdated_keep(struct statistics *st, struct kept_series *s, struct span times);
/* Notes that the series' row is now one that the peer vouches for. */
void outdated_confirm(struct statistics *st, const struct kept_series *s, struct span row);
/* Ends the confirmed marks, and those without a row in the times for which the peer vouches. */
void outdated_end_pass(struct statistics *st, struct span vouched);

#endif
