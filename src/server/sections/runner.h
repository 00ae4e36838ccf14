/* runner.h - chooses the broker that runs a bridge or hook.
 *
 * Several brokers may have the same section in their files, but only one should run it.  The
 * coordinator cannot decide that alone, because it may lack the section.  So each broker lists its
 * sections in a record, and marks those that it runs:
 *
 *     5f0c6a1b2d3e4f50        the nonce of its process
 *     +bridge cloud           it runs this one
 *     -hook door              it could run this one
 *
 * Every broker then applies the same rule to the reachable brokers that list a section: one that is
 * ready and has a working disk comes first, then one that runs the section already, then the lowest
 * address.  A section therefore stays where it is when another broker returns.
 *
 * A broker with a full disk receives no records, so it misses the candidacy of a peer that has
 * restarted.  It therefore also gives way to an able peer that has the section in its announcement.
 *
 * The coordinator withdraws the record of a broker that is out of reach, and that broker writes it
 * again when it learns of this.  A deletion would not do: if a cut outlasts the log, the other side
 * never hears of it (core/types/types_compare.h).  So the record of a process that may still run is
 * only *vacated*: it keeps its nonce, without a newline, which all releases read as an empty one.
 *
 * This is no lock.  Each side of a network cut runs the section, and two brokers may run it for a
 * moment while their views differ. */
#ifndef SERVER_SECTIONS_RUNNER_H
#define SERVER_SECTIONS_RUNNER_H

#include "base/str.h"

struct record;
struct runner;
struct server;

/* May call any function of the server, except runner_new() and runner_free(). */
typedef void runner_changed(void *ctx, bool runs_here);

/* Makes this broker a candidate for the section [KIND "NAME"].  The texts are copied, and have at
 * most 120 bytes together.  on_change() is never called before the broker has caught up, nor inside
 * this call.  A broker that stops gives its sections up in STOP_HAND_OVER. */
struct runner *runner_new(struct server *s, const char *kind, const char *name,
                          runner_changed *on_change, void *ctx);
/* Withdraws the candidacy, without a callback.  Call it before sections_close(). */
void runner_free(struct runner *r);
bool runner_is_here(const struct runner *r);
/* Returns "host:port" of the broker that runs the section, or an empty text. */
struct str runner_origin(const struct runner *r);
/* Returns whether another reachable broker has announced the section. */
bool runner_has_other_candidate(struct server *s, const char *kind, struct str name);

/* Returns true, once, if another process may have run the section beside this one, or before it
 * without a recorded handover.  Ask only while the section runs here. */
bool runner_take_rival(struct runner *r);
/* Returns true if another broker says that it runs the section, or is out of reach. */
bool runner_may_have_rival(struct runner *r);

/* Takes a stored SECTION_BROKER record with this id.  `before` is the body that it has replaced. */
void runners_on_record(struct server *s, const struct record *stored, uint64_t id,
                       struct str before);
/* In a cluster, logs one line if this broker has a section that no other one could take over. */
void runners_log_lone_section(struct server *s);
/* Applies the rule to all sections, and schedules the next call. */
void runners_elect(struct server *s);

#endif
