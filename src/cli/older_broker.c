#include "cli/older_broker.h"

#include "cli/cli.h"
#include "client/handle.h"

#include <stdio.h>

bool
older_broker_lacks_path(struct hearsay *h, const char *path)
{
    struct said refusal;
    const char *body;
    size_t      bytes;
    if (!cli_has_code(h, "not_found"))
        return false;
    handle_keep_said(h, &refusal);
    bool lacks = hearsay_call(h, "OPTIONS", path, &body, &bytes) == HEARSAY_REFUSED &&
                 cli_has_code(h, "not_found");
    handle_say_again(h, HEARSAY_REFUSED, &refusal);
    return lacks;
}

/* Every release that refuses unknown parameters has the OpenAPI description. */
bool
older_broker_lacks_parameter(struct hearsay *h, const char *name)
{
    struct said refusal;
    const char *body;
    size_t      bytes;
    char        member[64];
    if (!cli_has_code(h, "bad_parameter"))
        return false;
    snprintf(member, sizeof member, "\"name\":\"%s\"", name);
    handle_keep_said(h, &refusal);
    bool lacks = hearsay_call(h, "GET", "/openapi.json", &body, &bytes) == HEARSAY_OK &&
                 !str_holds((struct str){(const uint8_t *)body, bytes}, str_of(member));
    handle_say_again(h, HEARSAY_REFUSED, &refusal);
    return lacks;
}
