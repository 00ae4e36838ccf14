/* routes.h - declares the handlers in routes.def. */
#ifndef HISTORY_HTTP_ROUTES_H
#define HISTORY_HTTP_ROUTES_H

#include "front/http/http.h"

#define URL_BAD_ESCAPE "a % in the URL must be followed by two hex digits"

#define ROUTE ROUTE_HANDLER
#include "history/http/routes.def"
#undef ROUTE

extern const struct http_params http_bucket_params; /* of POST /api/v2/write */
extern const struct route_table history_routes;

#endif
