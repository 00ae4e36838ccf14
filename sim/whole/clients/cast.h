/* cast.h - what the simulated clients of a random run share.
 *
 * A run has three phases.  While it is prepared, the clients that last for the whole run connect
 * and subscribe.  While it is busy, they publish, move and come and go, and faults happen.
 * Afterwards they make no new work, and finish what they have begun.
 *
 * Each run has only a few troupes of clients, so that it stays cheap.  A troupe's function adds its
 * clients while the run is prepared. */
#ifndef SIM_WHOLE_CLIENTS_CAST_H
#define SIM_WHOLE_CLIENTS_CAST_H

#include "sim/whole/clients/caller.h"
#include "sim/whole/plan.h"
#include "sim/whole/rules/history.h"

enum phase { PHASE_PREPARING, PHASE_BUSY, PHASE_FINISHING };

struct cast {
    const struct plan *plan;
    struct history    *history;
    enum phase         phase;
    /* The administrator with whom ordinary clients log in; NULL if the cluster is open. */
    const char *user, *secret;
    uint32_t    mqtt_disks;   /* that have a message when MQTT acknowledges it */
    uint32_t    posted_count; /* messages that have reached the hook */
};

extern struct cast cast;

void troupe_sessions(void); /* talkers.c */
void troupe_shares(void);
void troupe_house(void);
void troupe_devices(void);  /* devices.c */
void troupe_jobs(void);     /* workers.c */
void troupe_posts(void);    /* posters.c */
void troupe_flows(void);    /* flows.c */
void troupe_bridges(void);  /* bridges.c */
void troupe_meters(void);   /* meters.c */
void troupe_rooms(void);    /* rooms.c */
void troupe_balanced(void); /* workers.c */
void troupe_editors(void);  /* editors.c */
void troupe_caches(void);   /* caches.c */
void troupe_logins(void);   /* admins.c */
void troupe_probes(void);   /* probes.c */
void troupe_founders(void); /* founders.c; the faults of the family GROUPS need it */

/* These append the sections that a troupe needs, before the brokers start. */
void flows_configure(struct buf *sections);
void bridges_configure(struct buf *sections);
void meters_configure(struct buf *sections);
/* If the run has meters, these note which readings and deletions a change of a disk has destroyed.
 */
void meters_before_change(void);
void meters_after_change(void);
/* Checks the statistics of all brokers, if the run has meters. */
void meters_judge(struct caller *c);
/* These two do the same for alarms and republishing, if the run has rooms. */
void rooms_configure(struct buf *sections);
void rooms_judge(void);
/* If the run has rooms, waits until no former address of a broker pauses the timers of `silent`.
 * The caller must still hold the last answer of inspect_await_cluster(). */
void rooms_await_hearing(struct caller *c);
/* Lets one living probe and the dead ones report for a while, and checks their alarms. */
void rooms_judge_probes(void);
/* Works off and checks the groups that were created twice, if the run has any. */
void founders_judge(struct caller *c);
/* Checks the shared sections, if the run has editors. */
void editors_judge(struct caller *c);
/* Compares the caches with the retained messages, if the run has caches. */
void caches_judge(void);
/* Records the retained messages at both ends of the bridge, if the run has one. */
void bridges_read_states(void);
/* Adds a client for each broker that subscribes to the states of all devices. */
void devices_add_newcomers(void);
/* Returns the sum of the groups' backlogs at all brokers; a missing answer counts as 1. */
uint32_t workers_count_backlog(struct caller *c);
/* Draws whether a worker succeeds with this job.  Some jobs fail every time. */
bool workers_succeed(const struct message *job);
/* Starts a client that publishes messages of this kind over HTTP, one after the other. */
void posters_add(enum message_kind kind, uint32_t lane, uint32_t pause_ms);
/* Starts a client that reads all lanes over HTTP. */
void posters_add_reader(void);

int64_t cast_now(void);
/* Returns a random number from `low` to `high`. */
uint32_t cast_between(uint32_t low, uint32_t high);
/* Returns one of the arguments at random. */
#define CAST_ONE_OF(...)                                                                           \
    ((const uint32_t[]){                                                                           \
        __VA_ARGS__}[world_random(sizeof((uint32_t[]){__VA_ARGS__}) / sizeof(uint32_t))])

/* Returns a random broker among those that have ever started. */
uint32_t cast_any_broker(void);
/* The same, but usually not `broker`. */
uint32_t cast_other_broker(uint32_t broker);
/* Adds a client to the history, with a numbered name and a random site. */
struct client *cast_add_client(const char *kind, enum role role);
/* Prepares an HTTP client that logs in like all ordinary clients. */
void cast_init_caller(struct caller *c, const struct client *client, void (*on_answer)(void *ctx),
                      void *ctx);
/* Makes a request that prepares the run, at broker A, and repeats it until it succeeds. */
void cast_prepare(const char *request, struct str body);

/* Calls act(ctx) once, after the delay. */
void cast_later(uint64_t after_ms, void (*act)(void *ctx), void *ctx);
/* Calls act(ctx) again and again while the run is busy, with random pauses between the two times.
 */
void cast_repeat(uint32_t low_ms, uint32_t high_ms, void (*act)(void *ctx), void *ctx);
/* Calls act(ctx) at each cast_stir().  The faults stir the clients just before they happen, so that
 * they hit messages in flight. */
void cast_on_stir(void (*act)(void *ctx), void *ctx);
void cast_stir(void);

#endif
