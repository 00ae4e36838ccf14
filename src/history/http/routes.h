/* routes.h - declares the handlers in routes.def. */
#ifndef HISTORY_HTTP_ROUTES_H
#define HISTORY_HTTP_ROUTES_H

#include "front/http/http.h"

#define ROUTE ROUTE_HANDLER
#include "history/http/routes.def"
#undef ROUTE

extern const struct route_table history_routes;

#endif
