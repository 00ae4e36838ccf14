/* world.h - the world in which whole brokers run: time, connections, machines and faults.
 *
 * Each broker is the real program from its options onwards.  Only its calls to the operating system
 * are replaced (see os/os.h), so all brokers and clients share one real thread and one virtual
 * clock, and a seed repeats a run exactly.
 *
 * A real process holds one world, since the memory of a killed broker is never freed.  The main
 * program forks for each seed, and a test forks through world_isolate().
 *
 * Time passes only in world_run_for() and world_run_until(), which call timers and the events of
 * connections.  All other functions return at once and call nothing back, so a callback may use
 * them.  Brokers are numbered from 0, and the trace calls them A, B, C and so on. */
#ifndef SIM_WHOLE_WORLD_H
#define SIM_WHOLE_WORLD_H

#include "base/str.h"

#include <stdint.h>

enum { WORLD_BROKERS_MAX = 6, WORLD_PORT = 3000 };

#define WORLD_NEVER UINT64_MAX

/* ---- a run ---- */

struct world_config {
    uint64_t seed;
    /* Brokers 0 .. brokers - 1 name each other with --join.  One with a higher number may be
     * started later: it names these, and nobody names it. */
    uint32_t brokers;
    bool     has_cluster_key; /* the links between brokers then use TLS */
    /* Latencies, the sizes of segments and buffers, and the times of syncs vary by the seed.
     * Otherwise a segment takes 0.2 ms and is never split, and a sync takes 1 ms. */
    bool is_rough;
};

/* Makes the machines.  No broker runs yet. */
void world_open(const struct world_config *config);
/* Calls run(ctx) in a child process, and returns whether it ended without a violation or a crash.
 * For tests.  With the environment variable TRACE=1, the child prints its trace. */
bool world_isolate(void (*run)(void *ctx), void *ctx);

void world_run_for(uint64_t ms);
/* Asks is_done() before each event.  Returns false if `limit_ms` passed first. */
bool world_run_until(bool (*is_done)(void *ctx), void *ctx, uint64_t limit_ms);

/* Lets days pass at no cost: all clocks of all machines, also the monotonic ones, leap forward by
 * this time, and so does world_wall_ms().  A broker that runs takes that for a stall.  The timers
 * of the world, and so the clients and TCP, notice nothing. */
void world_leap(uint64_t ms);

/* The true time since world_open(), without the leaps. */
uint64_t world_now_ms(void);
uint64_t world_now_us(void);
/* What a correct wall clock shows, in milliseconds since 1970. */
int64_t world_wall_ms(void);
/* Covers all bytes that were sent so far, and their times. */
uint64_t world_hash(void);

/* For clients.  The network, the machines and the faults draw from streams of their own. */
uint64_t world_random(uint64_t below);
bool     world_chance(uint32_t percent);

/* A timer is part of its owner, who sets `fire` and `ctx` and zeroes the rest.  It fires once. */
struct world_timer {
    void (*fire)(void *ctx);
    void    *ctx;
    uint32_t slot; /* 0 while it is not set */
};
/* Moves the timer if it is set already.  Timers with the same time fire in the order of setting. */
void world_timer_set(struct world_timer *t, uint64_t after_ms);
void world_timer_set_us(struct world_timer *t, uint64_t after_us);
void world_timer_stop(struct world_timer *t);

/* ---- the trace and the verdict ---- */

/* Prints a line with the time if the trace is on, between the brokers' own log lines. */
void world_trace(const char *format, ...) __attribute__((format(printf, 1, 2)));
bool world_is_tracing(void);
/* Prints "violated at 12.345: RULE: text".  The run then fails: it ends at once, or, with the
 * option --keep-going, at its end.  A rule's name consists of letters, digits, '_' and '-'. */
void world_violation(const char *rule, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Adds to a named counter.  The main program prints the sums of all seeds, which show what the
 * runs have exercised.  `name` is a string literal. */
void world_count(const char *name, uint64_t amount);

/* ---- connections of clients ---- */

/* A client sits at the site of a broker, given by its number, and is cut off from whatever that
 * broker is cut off from.  Or it sits outside, where no cut affects it. */
enum { SITE_OUTSIDE = WORLD_BROKERS_MAX };

enum line_end {
    LINE_REFUSED,   /* nothing listens there */
    LINE_TIMED_OUT, /* the connect got no answer in 127 s, or sent bytes none in 15 minutes */
    LINE_ENDED,     /* the broker closed its half, and all bytes before that were delivered */
    LINE_RESET,     /* bytes in both directions may be lost */
};

struct line_events {
    /* The broker's machine took the connection; the broker itself may be paused.  May be NULL. */
    void (*opened)(void *ctx);
    /* Any piece of the stream, borrowed for the call. */
    void (*bytes)(void *ctx, struct str bytes);
    /* The line is gone when this is called. */
    void (*closed)(void *ctx, enum line_end why);
};

/* A line is a client's TCP connection. */
struct line;

/* Connects to the present address of the broker.  `events` is borrowed. */
struct line *line_open(uint32_t site, uint32_t broker, const struct line_events *events, void *ctx);
/* Takes all bytes, also before opened().  They leave as the network and the broker allow. */
void line_send(struct line *l, struct str bytes);
/* Counts the bytes that the broker's machine has not acknowledged yet. */
size_t line_unsent_bytes(const struct line *l);
/* While a client does not read, its buffer fills, and the broker feels the back-pressure. */
void line_set_reading(struct line *l, bool is_reading);
/* Closes the client's half behind what was sent.  Events still come. */
void line_shutdown(struct line *l);
/* Holds back what the client sends from now on, or what the broker sends, until it is released. */
void line_hold(struct line *l, bool to_broker, bool to_client);

/* These three free the line, and no event follows.  They may be called from its events, except
 * from closed().  line_close() is close(2): what was sent still arrives, even much later, and then
 * the end; the broker gets a reset if it sends more.  line_reset() drops what has not arrived, and
 * the broker gets a reset.  line_vanish() drops it too, and the broker never hears anything again,
 * as when a device loses its power. */
void line_close(struct line *l);
void line_reset(struct line *l);
void line_vanish(struct line *l);

/* ---- brokers ---- */

enum { ALL_BROKERS = WORLD_BROKERS_MAX };

enum machine_state {
    MACHINE_DOWN,
    MACHINE_RUNNING, /* from machine_start() on; it listens a moment later */
    MACHINE_PAUSED,
    MACHINE_STOPPING, /* it got SIGTERM */
};

/* Sets `name = value` in the configuration file of one broker or of ALL_BROKERS; NULL removes the
 * option.  The broker reads the file when it starts, and at machine_reload(). */
void machine_set_option(uint32_t broker, const char *name, const char *value);
/* Likewise sets the text that follows the options in the file, such as [hook "NAME"] sections. */
void machine_set_sections(uint32_t broker, const char *text);
/* The broker must be down.  If it fails to start or ends by itself without a fault of its disk,
 * that violates the rule "broker-exits". */
void machine_start(uint32_t broker);
/* The following calls do nothing to a broker that is down. */
void machine_stop(uint32_t broker);   /* SIGTERM */
void machine_reload(uint32_t broker); /* SIGHUP */
void machine_kill(uint32_t broker);   /* kill -9: the machine closes its connections */
void machine_pause(uint32_t broker);  /* SIGSTOP: the machine still accepts and buffers */
void machine_resume(uint32_t broker);
/* Unsynced writes may be lost.  The machine answers nothing until the next machine_start(). */
void machine_cut_power(uint32_t broker);
/* Before each send, the sending thread loses its core for so long, while the others go on. */
void machine_delay_sends(uint32_t broker, uint32_t ms);

enum kill_point {
    KILL_AFTER_SEND,  /* inside a turn, after a send to a client or a peer */
    KILL_BEFORE_SYNC, /* a commit is written, but not synced */
    KILL_AFTER_SYNC,  /* a commit is durable, but the loop has not heard of it */
};
/* Kills the broker, or cuts its power, when it passes the point for the `count`th time. */
void machine_kill_at(uint32_t broker, enum kill_point point, uint32_t count, bool cuts_power);

void machine_step_clock(uint32_t broker, int64_t by_ms); /* the wall clock */
/* While the broker is down: its name gets an address that nobody has had, or that of `other`. */
void machine_move(uint32_t broker);
void machine_swap_addresses(uint32_t broker, uint32_t other);

/* Makes a broker that has not started yet a cluster of its own.  ALL_BROKERS then leaves it out. */
void machine_make_foreign(uint32_t broker);
/* Returns true if the broker has been started, and is not foreign. */
bool machine_is_member(uint32_t broker);

enum machine_state machine_state(uint32_t broker);
uint32_t           machine_start_count(uint32_t broker);
/* Tells what GET /cluster would, without a request that would change the run. */
bool machine_is_coordinator(uint32_t broker);
/* The value of its option --host, such as "broker-a". */
const char *machine_name(uint32_t broker);

/* ---- disks ---- */

/* These three need a broker that is down.  A disk that was never backed up is restored empty. */
void disk_erase(uint32_t broker);
void disk_restore(uint32_t broker, uint32_t from_backup_of);
void disk_flip_bit(uint32_t broker); /* in the body of a stored message, if there is one */
/* Does the same in a message whose topic matches this pattern of GLOB. */
void disk_flip_bit_in(uint32_t broker, const char *topics);

enum disk_file { DISK_LOG, DISK_STATISTICS };
/* These two remove one database, or take it from the broker's own backup, and leave the rest of the
 * folder alone.  The broker must be down. */
void disk_erase_file(uint32_t broker, enum disk_file file);
void disk_restore_file(uint32_t broker, enum disk_file file);

/* Gives a new body to the one record that contains the text, as if a faulty broker had written it.
 * The broker must be down.  A peer that has the true record may repair it. */
void disk_forge_record(uint32_t broker, const char *text, const char *body);
/* Likewise overwrites the body of a record, but so that its checksum is wrong. */
void disk_damage_record(uint32_t broker, const char *text);
/* Copies the files as a snapshot of the file system would, at any time. */
void disk_back_up(uint32_t broker);
void disk_set_full(uint32_t broker, bool is_full);
/* So many of 100 writes and syncs fail with EIO. */
void disk_set_failing(uint32_t broker, uint32_t percent);
/* While a disk hangs, no sync returns.  Reads and writes still work, as from the page cache. */
void disk_set_hanging(uint32_t broker, bool is_hanging);
/* A sync takes `before_ms` longer until the data is durable, and returns `after_ms` after that. */
void disk_set_slow(uint32_t broker, uint32_t before_ms, uint32_t after_ms);

/* Returns true if the text is anywhere in broker.db or its WAL, even in unused space. */
bool disk_has_text(uint32_t broker, const char *text);
/* Returns a number that changes whenever broker.db or its WAL does. */
uint64_t disk_checksum(uint32_t broker);
/* Opens a private copy of the broker's broker.db with its WAL, at any time.  Returns NULL if there
 * is none.  The connection is valid until the next call, and the caller does not close it. */
struct sqlite3;
struct sqlite3 *disk_open_database(uint32_t broker);
/* These two do the same with statistics.db. */
bool            disk_statistics_have_text(uint32_t broker, const char *text);
struct sqlite3 *disk_open_statistics(uint32_t broker);

/* ---- the network between the sites of brokers ---- */

/* Drops all packets from one site to another.  TCP sends them again until it gives up, so a short
 * cut is a stall.  Cut both directions for an ordinary cut. */
void net_cut(uint32_t from, uint32_t to);
void net_heal(uint32_t from, uint32_t to);
/* Cuts the brokers of the set, which has a bit for each, from all others in both directions. */
void net_isolate(uint32_t brokers);
/* Ends all cuts and delays, and calls off net_damage(). */
void net_heal_all(void);
/* Adds latency in one direction; 0 ends that. */
void net_delay(uint32_t from, uint32_t to, uint32_t ms);
/* Limits each connection to about this rate in one direction.  It is recorded as a delay, and
 * net_delay() ends it. */
void net_narrow(uint32_t from, uint32_t to, uint32_t bytes_per_s);
/* Resets the connections between two brokers, or, if `b` is SITE_OUTSIDE, between a broker and all
 * its clients.  Bytes in flight are lost. */
void net_reset(uint32_t a, uint32_t b);
/* Flips the last bit of what one broker next sends to another.  The receiver has to notice that and
 * drop the link, so it is recorded as a reset when it happens. */
void net_damage(uint32_t from, uint32_t to);

/* ---- the record of the faults ---- */

/* The calls above record what they do, so scripts and random runs have the same record. */
enum incident_kind {
    /* These last until the broker listens again. */
    INCIDENT_STOP, /* from SIGTERM on */
    INCIDENT_KILL, /* also a broker that gave up because of its disk */
    INCIDENT_POWER_CUT,
    /* These last until they are ended. */
    INCIDENT_PAUSE,
    INCIDENT_CUT,   /* from `broker` to `other` */
    INCIDENT_DELAY, /* from `broker` to `other`, by `amount` ms */
    INCIDENT_FULL_DISK,
    INCIDENT_FAILING_DISK,
    INCIDENT_HUNG_DISK,
    INCIDENT_SLOW_DISK, /* by `amount` ms for each sync */
    /* These take no time. */
    INCIDENT_RESET, /* between `broker` and `other` */
    INCIDENT_RELOAD,
    INCIDENT_CLOCK_STEP, /* by `amount` ms */
    INCIDENT_NEW_ADDRESS,
    INCIDENT_LEAP, /* of all clocks, by `amount` ms */
    /* The next two concern broker.db.  The loss of a whole disk is also recorded as the third. */
    INCIDENT_EMPTY_DISK,
    INCIDENT_OLD_DISK,        /* the backup of `other`, made at the time `amount` */
    INCIDENT_LOST_STATISTICS, /* the file is gone, or is an old copy */
    INCIDENT_FLIPPED_BIT,
    INCIDENT_FORGET, /* an operator told `other` to forget `broker` */
    INCIDENT_KINDS
};

struct incident {
    enum incident_kind kind;
    uint32_t           broker, other;
    int64_t            amount;
    uint64_t           began_ms, ended_ms; /* WORLD_NEVER while it lasts */
    uint64_t           down_ms;            /* when the process ended; WORLD_NEVER if it has not */
    /* Of INCIDENT_FLIPPED_BIT: the beginnings of the message's topic and of its intact body. */
    char topic[48], body[32];
};

/* In the order in which they began. */
uint32_t               incident_count(void);
const struct incident *incident_at(uint32_t index);
const char            *incident_name(enum incident_kind kind);
/* Returns the latest incident that overlaps the time from `from_ms` to `to_ms`, is of one of the
 * `kinds` and has one of the `brokers` as its `broker`; both sets have a bit for each.  Returns
 * NULL if there is none. */
const struct incident *incident_find(uint32_t kinds, uint32_t brokers, uint64_t from_ms,
                                     uint64_t to_ms);

#endif
