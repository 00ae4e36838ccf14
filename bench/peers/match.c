/* match - how long one topic takes against many filters.
 *
 * usage: match FILTERS SECONDS [ten]
 * A third of the filters are literal, a third have a '+', a third end in '#'.  Each topic is any of
 * so many that what it meets is in no cache, and matches one of each kind.  With `ten`, a tenth of
 * the filters have a '+', the others are literal, and each topic matches nine of those and one of
 * these.  Prints {"match_ns":{...}}, each figure the mean of 64 in a row. */
#include "core/topics/subs.h"
#include "load/histogram.h"
#include "load/load.h"

#include "base/check.h"
#include "base/mem.h"
#include "base/prng.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TEXT = 64, RUN = 64, PLUS = 9 };

/* Each shape: topic `site`, and filter `i` of all. */
static int
topic_of_three(char *out, unsigned site)
{
    return snprintf(out, TEXT, "site/%06u/room%u/temp", site, site % 7);
}

static void
filter_of_three(char *out, unsigned i)
{
    static const char *const form[] = {"site/%06u/+/temp", "site/%06u/#", "site/%06u/room%u/temp"};
    snprintf(out, TEXT, form[i % 3], i / 3, i / 3 % 7);
}

static int
topic_of_ten(char *out, unsigned site)
{
    return snprintf(out, TEXT, "site/%06u/floor%u/room%u/temp", site, site % 5, site % 7);
}

/* The first site has PLUS filters with a '+' for each level but its number, as the bits of 1 to 9
 * say, and a literal one; then 81 sites have a literal one alone. */
static void
filter_of_ten(char *out, unsigned i)
{
    unsigned bits = i % 90 < PLUS ? i % 90 + 1 : 0, site = i / 90 * 81 + (bits ? 0 : i % 90 - PLUS);
    char     level[3][16];
    snprintf(level[0], sizeof *level, "floor%u", site % 5);
    snprintf(level[1], sizeof *level, "room%u", site % 7);
    snprintf(out, TEXT, "%s/%06u/%s/%s/%s", bits & 1 ? "+" : "site", site,
             bits & 2 ? "+" : level[0], bits & 4 ? "+" : level[1], bits & 8 ? "+" : "temp");
}

static const struct shape {
    int (*topic)(char *out, unsigned site);
    void (*filter)(char *out, unsigned i);
    unsigned per_site, step, hits; /* filters for each `step` sites; hits of the first of these */
} three = {topic_of_three, filter_of_three, 3, 1, 3},
  ten   = {topic_of_ten, filter_of_ten, 90, 81, 10};

int
main(int argc, char **argv)
{
    static struct histogram h;
    struct subs             subs;
    struct subs_hits        hits;
    struct prng             prng = {1};
    char                    text[RUN][TEXT];
    struct str              topic[RUN];
    if (argc < 3) {
        fprintf(stderr, "usage: match FILTERS SECONDS [ten]\n");
        return 2;
    }
    const struct shape *s       = argc > 3 ? &ten : &three;
    uint32_t            filters = (uint32_t)load_number(argv[1], (long)s->per_site);
    uint32_t            sites   = filters / s->per_site;
    char               *who     = mem_new(filters);
    subs_init(&subs, filters);
    subs_hits_init(&hits);
    for (uint32_t i = 0; i < filters; i++) {
        s->filter(text[0], i);
        CHECK(subs_add(&subs, str_of(text[0]), who + i) == ERR_OK);
    }
    uint64_t end = load_ns() + (uint64_t)load_number(argv[2], 1) * 1000000000, count = 0;
    while (load_ns() < end) {
        for (uint32_t i = 0; i < RUN; i++) {
            unsigned site = (unsigned)(prng_next(&prng) % sites) * s->step;
            topic[i]      = (struct str){(const uint8_t *)text[i], (size_t)s->topic(text[i], site)};
        }
        uint64_t begin = load_ns();
        for (uint32_t i = 0; i < RUN; i++) {
            subs_match(&subs, topic[i], &hits);
            count += hits.count;
        }
        histogram_add(&h, (load_ns() - begin) / RUN);
    }
    CHECK(count == h.count * RUN * s->hits);
    printf("{\"filters\":%u,\"match_ns\":{\"p50\":%llu,\"p99\":%llu}}\n", (unsigned)filters,
           (unsigned long long)histogram_percentile(&h, .5),
           (unsigned long long)histogram_percentile(&h, .99));
    return 0;
}
