#include "server/copied_headers.h"

#include "base/check.h"
#include "server/keys.h"

#define MQTT_HEADER "mqtt: " /* front/mqtt/headers.h describes it */

/* Copies the QoS and the properties, but not the fields between them, which identify the client's
 * publish or will. */
static void
copy_mqtt_header(struct buf *to, struct str line)
{
    struct str fields = str_cut(line, sizeof MQTT_HEADER, line.n);
    size_t     end    = str_index(fields, ' ');
    buf_sayf(to, "%.*s%.*s", STR_ARG(str_cut(line, 0, sizeof MQTT_HEADER)),
             STR_ARG(end < fields.n ? str_cut(fields, end, fields.n) : STR("\n")));
}

void
copied_headers_write(struct buf *to, struct str headers, struct str except)
{
    while (headers.n > 0) {
        struct str line = str_cut(headers, 0, str_index(headers, '\n') + 1);
        if (str_starts(line, STR(MQTT_HEADER)))
            copy_mqtt_header(to, line);
        else if (!str_starts(line, STR(KEY_HEADER)) && (except.n == 0 || !str_starts(line, except)))
            CHECK(buf_add(to, line) == ERR_OK);
        headers = str_cut(headers, line.n, headers.n);
    }
}
