#include "automation/alarms/alarm_fields.h"

#include "base/hash.h"
#include "base/map.h"
#include "front/render.h"
#include "server/config/config_sections.h"
#include "automation/expressions/expression_form.h"
#include "server/sections/reconciler.h"

static bool
is_word(struct str token, const char *word)
{
    return str_eq_nocase(token, str_of(word));
}

/* Appends the paths with commas between them.  Returns false if the condition reads the body in
 * any other way than with a fixed path. */
static bool
render_paths(struct str condition, struct buf *out)
{
    size_t start = out->n;
    for (struct str token; (token = expression_form_token(&condition)).n > 0;) {
        if (is_word(token, "body"))
            return false;
        if (!is_word(token, "value") && !is_word(token, "text"))
            continue;
        struct str open  = expression_form_token(&condition);
        struct str path  = expression_form_token(&condition);
        struct str close = expression_form_token(&condition);
        struct str name  = str_cut(path, 1, path.n - 1);
        if (!str_eq(open, STR("(")) || !str_starts(path, STR("'")) || !str_eq(close, STR(")")) ||
            str_holds(name, STR("'")))
            return false;
        render(out, out->n > start ? STR(",") : STR(""));
        render_text(out, name);
    }
    return true;
}

void
server_render_alarm_fields(const struct server *s, struct str alarm, struct buf *out)
{
    const struct config_section *section = config_sections_find(server_sections(s), "alarm", alarm);
    const struct config_setting *field = section ? config_section_setting(section, "field") : NULL;
    const struct config_setting *when  = section ? config_section_setting(section, "when") : NULL;
    render(out, STR("["));
    size_t start = out->n;
    if (when && !render_paths(str_of(when->value), out))
        out->n = start;
    else if (!when && field && *field->value != '\0')
        render_text(out, str_of(field->value));
    render(out, STR("]"));
}

uint32_t
alarm_fields_hash(struct str condition)
{
    struct map seen = {0};
    uint64_t   sum  = 0;
    for (struct str token; (token = expression_form_token(&condition)).n > 0;) {
        if ((is_word(token, "value") || is_word(token, "text")) &&
            str_eq(expression_form_token(&condition), STR("(")))
            token = expression_form_token(&condition);
        else if (!is_word(token, "body"))
            continue;
        uint64_t hash = hash64(token);
        if (!map_get(&seen, hash)) {
            map_add(&seen, hash, &seen);
            sum += hash;
        }
    }
    map_fini(&seen);
    return (uint32_t)sum | 1;
}
