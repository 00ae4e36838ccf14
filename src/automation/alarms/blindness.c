#include "automation/alarms/blindness.h"

#include "automation/alarms/automaton.h"

#include <stdio.h>

/* Within these times, retention may make room, or a router may restart. */
enum { FULL_DISK_S = 30, UNHEARD_S = 300 };

static void
find_reason(struct blindness *b, const struct automaton *a)
{
    struct str topic;
    uint64_t   count = alarm_count_overdue(a, &topic);
    b->reason[0]     = '\0';
    if (a->is_disk_full) {
        snprintf(b->reason, sizeof b->reason, BLINDNESS_FULL_DISK);
    } else if (count > 0) {
        struct str filter = bridge_rules_match(&a->rules, topic)->from;
        snprintf(
            b->reason, sizeof b->reason,
            "it has not heard from %llu topic%s of %.*s, which may be dead or " BLINDNESS_UNHEARD
            ": check the devices and the "
            "network, or forget that broker if it is gone for good",
            (unsigned long long)count, count > 1 ? "s" : "",
            STR_ARG(filter.n <= 200 ? filter : STR("the section")));
    }
}

void
blindness_tick(struct blindness *b, struct automaton *a, uint64_t lamport)
{
    struct buf sentence = {0};
    find_reason(b, a);
    b->seconds = b->reason[0] != '\0' ? b->seconds + 1 : 0;
    if (b->seconds == 0) {
        alarm_report_itself(a, STR(""), lamport);
    } else if (b->seconds > (a->is_disk_full ? FULL_DISK_S : UNHEARD_S)) {
        buf_sayf(&sentence, "The alarm %s is blind at the broker %.*s, because %s.", a->name,
                 STR_ARG(a->origin), b->reason);
        alarm_report_itself(a, buf_str(&sentence), lamport);
    }
    buf_fini(&sentence);
}
