#include "sim/whole/web.h"

#include "sim/whole/world_private.h"

enum { TRACED_BYTES = 60 };

static web_handler *current_handler;

web_handler *
web_set_handler(web_handler *handler)
{
    web_handler *previous = current_handler;
    current_handler       = handler;
    return previous;
}

struct web_answer
web_serve(const struct web_request *request)
{
    struct web_answer answer = {.status = WEB_REFUSED};
    if (current_handler)
        answer = current_handler(request);
    world_trace("%c  > %s %.*s: %d", world_letter(request->broker), request->url,
                STR_ARG(str_cut(request->body, 0, TRACED_BYTES)), answer.status);
    return answer;
}
