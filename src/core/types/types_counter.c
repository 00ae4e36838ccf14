#include "core/types/types_counter.h"

#include "core/types/types.h"

const char *const counter_kind_names[COUNTER_KIND_COUNT] = {"", "lifetime", "restarting", "net"};

enum counter_kind
counter_kind_parse(struct str name)
{
    for (enum counter_kind kind = COUNTER_LIFETIME; kind < COUNTER_KIND_COUNT; kind++)
        if (str_eq_nocase(name, str_of(counter_kind_names[kind])))
            return kind;
    return COUNTER_UNDECLARED;
}

/* The last colon separates the kind, because meters have fields such as "1-0:1.8.0". */
enum counter_kind
counter_declaration_take(struct str *list, struct str *field)
{
    const struct str item  = str_take_until(list, ',');
    size_t           start = item.n;
    while (start > 0 && item.p[start - 1] != ':')
        start--;
    *field = start > 0 ? str_trim(str_cut(item, 0, start - 1)) : (struct str){0};
    return counter_kind_parse(str_trim(str_cut(item, start, item.n)));
}

bool
counter_declaration_is_valid(struct str list)
{
    bool is_valid = list.n > 0 && list.n < COUNTER_TEXT_BYTES;
    for (struct str field; is_valid && list.n > 0;)
        is_valid = counter_declaration_take(&list, &field) != COUNTER_UNDECLARED;
    return is_valid;
}
