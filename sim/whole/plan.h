/* plan.h - a random run: its size and its classes of faults, all drawn from the seed.
 *
 * An exception to a promise applies only near a fault of a certain kind, so a run with all kinds of
 * faults excuses much.  Most profiles therefore allow only one family of faults. */
#ifndef SIM_WHOLE_PLAN_H
#define SIM_WHOLE_PLAN_H

#include "sim/whole/world.h"

enum fault {
#define FAULT(name, family, weight, text) FAULT_##name,
#include "sim/whole/faults.def"
    FAULT_END
};

struct plan {
    struct world_config world;
    const char         *profile;     /* such as "stops" */
    uint64_t            faults;      /* a bit for each class */
    uint32_t            trouble_ms;  /* how long the faults should go on */
    uint32_t            gap_ms;      /* the mean time between two faults */
    bool                has_flows;   /* the run has the clients "flows" besides its others */
    bool                has_bridges; /* ... and likewise "bridges" */
    const char         *clients;     /* the option --clients, or NULL */
};

struct plan plan_draw(uint64_t seed);

static inline bool
plan_has(const struct plan *plan, enum fault f)
{
    return plan->faults >> f & 1;
}

/* Returns the plan's classes of the family ILLNESSES, with a bit for each. */
uint64_t plan_illnesses(const struct plan *plan);

const char *fault_class_name(enum fault f);
/* Returns FAULT_END if no class has this name. */
enum fault fault_class_of(struct str name);

/* Sets the options that the traits of the plan need.  The main program calls it. */
void faults_prepare(const struct plan *plan);
/* Returns the broker's retention, or 0 if no message can grow that old in the run. */
uint32_t faults_retention_ms(uint32_t broker);
/* Has `on_leap` called after each leap of the clocks, before any broker runs again. */
void faults_observe_leaps(void (*on_leap)(void));
/* From now on, faults of the plan happen at random times while the world runs. */
void faults_begin(void);
/* No more faults begin.  Lets the illnesses run their course, mends the network and the disks, and
 * runs the world until each broker that has ever run listens again. */
void faults_end(void);
/* Sets the header line, such as "Authorization: Bearer x\r\n", with which the operator of the
 * fault `forget` logs in.  It is borrowed. */
void faults_set_login(const char *header_line);

/* The clients implement this: one whole run.  The world is open and no broker runs yet.  It sets
 * options, starts brokers and clients, calls faults_begin(), runs the world for `trouble_ms`, calls
 * faults_end(), lets the clients finish, and judges. */
void workload_run(const struct plan *plan);
/* The clients implement this too.  It is called up to 20 ms before each fault and each repair, so
 * that they can have messages in flight at that moment. */
void workload_before_fault(void);
/* The clients implement these two as well.  They are called just before and after a fault changes a
 * broker that is down, so that the clients can see what the files of the cluster have lost. */
void workload_before_change(void);
void workload_after_change(void);
/* ... and these two.  The first returns the number of a new work group, or NO_GROUP if the run has
 * enough.  The second creates that group at a broker; call it at most twice for a group. */
enum { NO_GROUP = 1000 };
uint32_t workload_name_group(bool is_restored);
void     workload_create_group(uint32_t broker, uint32_t group);

#endif
