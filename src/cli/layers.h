/* layers.h - the one list of the layers and engines that the program has. */
#ifndef CLI_LAYERS_H
#define CLI_LAYERS_H

#include "front/layer.h"

extern const struct broker_parts program_parts;

#endif
