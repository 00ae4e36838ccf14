/* group_report.h - puts the figures and warnings of a work group into JSON and into words. */
#ifndef FRONT_GROUP_REPORT_H
#define FRONT_GROUP_REPORT_H

#include "core/groups/groups_figures.h"
#include "core/groups/groups_rates.h"

struct server;

enum { GROUP_SENTENCE_BYTES = 400 };

/* The names of the warnings in JSON and in the topics of alarms. */
extern const char *const group_warning_name[GROUP_WARNINGS];

/* Returns false for the group of a hook, and for a ledger of dead letters.  Their figures are shown
 * with that hook, or with the group of the letters. */
bool group_is_job_queue(const struct group *g);
/* Returns whether the coordinator has reported complete figures. */
bool     group_has_figures(const struct group *g);
bool     group_has_warning(const struct group *g, enum group_warning w);
bool     group_warning_raises_alarm(const struct group *g, enum group_warning w);
uint64_t group_waiting_count(const struct group *g);
/* Returns 0 if no job is unfinished. */
uint64_t group_oldest_age_ms(const struct group *g, struct wall now);

/* Writes the rest of a sentence that begins with "The work group ", without a full stop. */
void group_report_warning(const struct group *g, enum group_warning w,
                          char sentence[GROUP_SENTENCE_BYTES]);
/* Returns true if the group is paused, and a member runs a release that hands out its jobs
 * nevertheless.  Each broker finds this out by itself, since that member may be the coordinator.
 * It then writes a sentence as group_report_warning() does, unless `sentence` is NULL. */
bool group_is_pause_ignored(const struct server *s, const struct group *g, char *sentence);
/* These append JSON members, beginning with a comma.  The second appends "groups" for GET /cluster,
 * which names no topics. */
void group_report_figures(const struct server *s, const struct group *g, struct buf *out);
void group_report_all(const struct server *s, struct buf *out);
/* Appends JSON members, without a comma in front, for the brokers' answers to GROUP_ASK_RATES. */
void group_report_rates(struct str answers, struct wall now, struct buf *out);

#endif
