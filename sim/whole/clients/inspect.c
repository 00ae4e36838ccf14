#include "sim/whole/clients/inspect.h"

#include <openssl/sha.h>
#include <sqlite3.h>

enum { ANSWER_MS = 2000, POLL_MS = 250, COLUMNS_MAX = 8 };

uint32_t
inspect_broker_of(struct str address)
{
    struct str host = str_cut(address, 0, str_index(address, ':'));
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        if (str_eq(host, str_of(machine_name(broker))))
            return broker;
    return ALL_BROKERS;
}

uint32_t
inspect_coordinator(struct caller *c, uint32_t broker)
{
    caller_request(c, broker, "GET /cluster", STR(""), ANSWER_MS);
    caller_await(c);
    return inspect_broker_of(caller_member(c, "coordinator.host"));
}

/* Reads the answer of GET /cluster, and returns a bit for each broker that is linked. */
static uint32_t
linked_brokers(const struct caller *c)
{
    uint32_t   brokers = 0;
    struct str host;
    for (uint32_t i = 0; (host = caller_member(c, "members.%u.host", i)).n > 0; i++)
        if (str_eq(caller_member(c, "members.%u.linked", i), STR("true")))
            brokers |= 1u << inspect_broker_of(host);
    return brokers;
}

static bool
is_cluster_whole(struct caller *c)
{
    uint32_t running = 0, coordinator = ALL_BROKERS;
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++)
        if (machine_state(broker) == MACHINE_RUNNING && machine_is_member(broker))
            running |= 1u << broker;
    for (uint32_t broker = 0; broker < WORLD_BROKERS_MAX; broker++) {
        if (!(running >> broker & 1))
            continue;
        uint32_t followed = inspect_coordinator(c, broker);
        if (!(running >> followed & 1) || (coordinator != ALL_BROKERS && followed != coordinator) ||
            !str_eq(caller_member(c, "ready"), STR("true")) ||
            (running & ~(linked_brokers(c) | 1u << broker)) != 0)
            return false;
        coordinator = followed;
    }
    return true;
}

bool
inspect_await_cluster(struct caller *c, uint64_t limit_ms)
{
    uint64_t end_ms = world_now_ms() + limit_ms;
    bool     is_whole;
    while (!(is_whole = is_cluster_whole(c)) && world_now_ms() < end_ms)
        world_run_for(POLL_MS);
    caller_hang_up(c);
    return is_whole;
}

static bool
run_query(sqlite3 *db, const char *sql, inspect_row *on_row, void *ctx)
{
    sqlite3_stmt *statement = NULL;
    int           result    = db ? sqlite3_prepare_v2(db, sql, -1, &statement, NULL) : SQLITE_ERROR;
    while (statement && (result = sqlite3_step(statement)) == SQLITE_ROW) {
        struct str columns[COLUMNS_MAX];
        CHECK(sqlite3_column_count(statement) <= COLUMNS_MAX);
        for (int i = 0; i < sqlite3_column_count(statement); i++) {
            const uint8_t *text = sqlite3_column_text(statement, i);
            columns[i] =
                text ? (struct str){text, (size_t)sqlite3_column_bytes(statement, i)} : STR("");
        }
        on_row(ctx, columns);
    }
    sqlite3_finalize(statement);
    return result == SQLITE_DONE;
}

bool
inspect_file(uint32_t broker, const char *sql, inspect_row *on_row, void *ctx)
{
    return run_query(disk_open_database(broker), sql, on_row, ctx);
}

bool
inspect_statistics(uint32_t broker, const char *sql, inspect_row *on_row, void *ctx)
{
    return run_query(disk_open_statistics(broker), sql, on_row, ctx);
}

void
inspect_write_user(struct buf *out, const char *secret, const char *members)
{
    uint8_t digest[SHA256_DIGEST_LENGTH];
    SHA256((const uint8_t *)secret, strlen(secret), digest);
    buf_sayf(out, "{\"add\":true,\"hash\":\"sha256:");
    for (size_t i = 0; i < sizeof digest; i++)
        buf_sayf(out, "%02x", digest[i]);
    buf_sayf(out, "\"%s%s}", *members ? "," : "", members);
}
