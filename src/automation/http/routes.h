/* routes.h - declares the handlers in routes.def. */
#ifndef AUTOMATION_HTTP_ROUTES_H
#define AUTOMATION_HTTP_ROUTES_H

#include "front/http/http.h"

#define ROUTE ROUTE_HANDLER
#include "automation/http/routes.def"
#undef ROUTE

extern const struct route_table automation_routes;

#endif
