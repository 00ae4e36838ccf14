/* types_release.h - the releases of releases.def, as numbers that rise with each release. */
#ifndef CORE_TYPES_TYPES_RELEASE_H
#define CORE_TYPES_TYPES_RELEASE_H

enum release_number {
    RELEASE_UNKNOWN,
#define RELEASE(id, name, capability) RELEASE_##id,
#include "core/types/releases.def"
#undef RELEASE
    RELEASE_END,
    RELEASE_OWN = RELEASE_END - 1
};

#endif
