/* engine.c - selects the engine, and defines the server_*() functions that only forward a front's
 * call to that engine (engine.def). */
#include "server/engine.h"

#include "server/server_private.h"

const struct engine *
engine_of(const struct config *c)
{
    const struct engine *second = c->parts ? c->parts->second_engine : NULL;
    return second && strcmp(c->engine, second->name) == 0 ? second : &engine_embedded;
}

#define CALL(result, name, parameters, arguments, server)                                          \
    result server_##name parameters                                                                \
    {                                                                                              \
        return (server)->engine->name arguments;                                                   \
    }
#define DO(name, parameters, arguments, server)                                                    \
    void server_##name parameters                                                                  \
    {                                                                                              \
        (server)->engine->name arguments;                                                          \
    }
#include "server/engine.def"
