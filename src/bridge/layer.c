/* layer.c - every way in which the broker calls this layer; README.md has the overview. */
#include "front/layer.h"
#include "bridge/bridges.h"

static const struct section_module *const modules[] = {&bridge_module, NULL};

const struct layer bridge_layer = {
    .name             = "bridge",
    .create           = bridges_open,
    .session_ref      = BRIDGE_SESSION_REF,
    .on_session_ready = bridges_on_session_ready,
    .close            = bridges_free,
    .sections         = modules,
};
