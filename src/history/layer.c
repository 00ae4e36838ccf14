/* layer.c - every way in which the broker calls this layer; README.md has the overview. */
#include "front/layer.h"

const struct layer history_layer = {
    .name = "history",
};
