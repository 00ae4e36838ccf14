#include "history/influx/pattern.h"

#include "base/check.h"
#include "base/mem.h"

#include <stdio.h>

#define PCRE2_CODE_UNIT_WIDTH 8
#include <pcre2.h>

enum {
    STEPS_FIRST  = 8,
    STEPS_FACTOR = 4,
    HEAP_KIB_MAX = 512,
    BYTES_A_STEP = 64,
};

struct influx_pattern {
    pcre2_code          *code;
    pcre2_match_context *context;
    bool                 is_anchored;
    size_t               step_bytes; /* the most text that a single step of PCRE2 can scan */
};

struct influx_pattern *
influx_pattern_new(struct str text, char *problem, size_t problem_bytes)
{
    int         error;
    size_t      at;
    uint32_t    options, reference_count;
    pcre2_code *code =
        pcre2_compile(text.p, text.n, PCRE2_UTF | PCRE2_NEVER_BACKSLASH_C | PCRE2_DOLLAR_ENDONLY,
                      &error, &at, NULL);
    if (!code) {
        uint8_t reason[120];
        pcre2_get_error_message(error, reason, sizeof reason);
        snprintf(problem, problem_bytes, "error parsing regexp: %s, at its byte %zu", reason, at);
        return NULL;
    }
    struct influx_pattern *p = mem_new(sizeof *p);
    pcre2_pattern_info(code, PCRE2_INFO_ALLOPTIONS, &options);
    pcre2_pattern_info(code, PCRE2_INFO_BACKREFMAX, &reference_count);
    bool repeats = reference_count > 0 || str_holds(text, STR("*")) || str_holds(text, STR("+")) ||
                   str_holds(text, STR("{")) || str_holds(text, STR("\\X"));
    *p = (struct influx_pattern){code, pcre2_match_context_create(NULL), options & PCRE2_ANCHORED,
                                 repeats ? SIZE_MAX : text.n};
    CHECK(p->context);
    pcre2_set_heap_limit(p->context, HEAP_KIB_MAX);
    return p;
}

void
influx_pattern_free(struct influx_pattern *p)
{
    pcre2_code_free(p->code);
    pcre2_match_context_free(p->context);
    mem_free(p);
}

/* The limit of PCRE2 holds for each position at which a match may begin. */
bool
influx_pattern_matches(struct influx_pattern *p, struct str text, int64_t *steps)
{
    size_t  step_bytes = text.n < p->step_bytes ? text.n : p->step_bytes;
    int64_t cost   = (int64_t)((p->is_anchored ? 1 : text.n + 1) * (1 + step_bytes / BYTES_A_STEP));
    int     result = PCRE2_ERROR_MATCHLIMIT;
    pcre2_match_data *data = pcre2_match_data_create(1, NULL);
    CHECK(data);
    for (int64_t limit = STEPS_FIRST; result == PCRE2_ERROR_MATCHLIMIT; limit *= STEPS_FACTOR) {
        *steps -= limit * cost;
        if (*steps < 0)
            break;
        pcre2_set_match_limit(p->context, (uint32_t)limit);
        result = pcre2_match(p->code, text.n > 0 ? text.p : (const uint8_t *)"", text.n, 0, 0, data,
                             p->context);
    }
    pcre2_match_data_free(data);
    if (result == PCRE2_ERROR_HEAPLIMIT || result == PCRE2_ERROR_DEPTHLIMIT ||
        result == PCRE2_ERROR_NOMEMORY)
        *steps = -1;
    return result >= 0;
}

struct str
influx_pattern_literal(struct str pattern, uint8_t *room)
{
    static const char special[] = "\\^$.|?*+()[]{}";
    size_t            bytes     = 0;
    if (pattern.n < 2 || pattern.p[0] != '^' || pattern.p[pattern.n - 1] != '$')
        return (struct str){0};
    for (size_t i = 1; i < pattern.n - 1; i++) {
        bool is_escaped = pattern.p[i] == '\\' && i + 2 < pattern.n;
        i += is_escaped;
        if (is_escaped != (strchr(special, pattern.p[i]) != NULL) &&
            !(is_escaped && pattern.p[i] == '-'))
            return (struct str){0};
        room[bytes++] = pattern.p[i];
    }
    return (struct str){room, bytes};
}
