#include "front/mqtt/absence.h"

#include "base/lazy.h"
#include "core/types/vector.h"

static struct mqtt_absence *
edit_absence(const struct mqtt_absence **part)
{
    return LAZY_EDIT(*part);
}

void
mqtt_absence_on_connect(const struct mqtt_absence **part, const struct server *s)
{
    if (!server_facts(s)->mqtt.skips_missed_qos0)
        return;
    struct mqtt_absence *a = edit_absence(part);
    a->end_lsn             = server_lsn(s);
    server_add_announced(s, &a->announced);
}

void
mqtt_absence_fini(const struct mqtt_absence **part)
{
    if (lazy_is_allocated(*part))
        vector_fini(&edit_absence(part)->announced);
    LAZY_FREE(*part);
}

/* A retained message that arrives after CONNECT is never skipped, because a SUBSCRIBE may have
 * given the client its predecessor as the current state. */
bool
mqtt_absence_skips(const struct mqtt_absence *a, const struct entry *e, bool is_retained)
{
    if (a->end_lsn == 0 || e->live != 0)
        return false;
    return e->lsn < a->end_lsn || (!is_retained && vector_has(&a->announced, e->mark));
}

bool
mqtt_absence_is_passed(const struct mqtt_absence **part, const struct server *s,
                       const struct sub *reader)
{
    const struct mqtt_absence *a = *part;
    if (a->announced.count == 0)
        return a->end_lsn == 0 || sub_lsn(reader) >= a->end_lsn;
    for (uint32_t i = 0; i < a->announced.count; i++)
        if (!server_has(s, a->announced.at[i]))
            return false;
    if (a->arrived_lsn == 0)
        edit_absence(part)->arrived_lsn = server_lsn(s);
    return sub_lsn(reader) >= a->arrived_lsn;
}

uint64_t
mqtt_absence_on_subscribe(const struct mqtt_absence **part, uint64_t lsn, uint64_t qos0_from_lsn)
{
    if (!lazy_is_allocated(*part) && qos0_from_lsn == 0)
        return lsn;
    struct mqtt_absence *a = edit_absence(part);
    a->retained_wait_lsn   = a->end_lsn > qos0_from_lsn ? a->end_lsn : qos0_from_lsn;
    return lsn > a->retained_wait_lsn ? lsn : a->retained_wait_lsn;
}

bool
mqtt_absence_delays_retained(const struct mqtt_absence *a, const struct sub *reader)
{
    return sub_lsn(reader) < a->retained_wait_lsn;
}
