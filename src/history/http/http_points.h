/* http_points.h - POST /write and /api/v2/write of InfluxDB (docs/reference/LINE-PROTOCOL.md).
 *
 * A body is handled in *slices* of some thousand lines, because its messages may be much larger
 * than it is.  Each slice is parsed, offered to the statistics (history/decode/offer.h) and
 * published. The answer follows when all messages are on disk.
 *
 * Telegraf drops a batch after any 4xx, and Home Assistant after a 400.  So whatever may pass, such
 * as a full disk, gets a 5xx.  Sending the batch again does no harm, because points replace. */
#ifndef FRONT_HTTP_HTTP_POINTS_H
#define FRONT_HTTP_HTTP_POINTS_H

#include "front/http/http.h"

#define INFLUX_VERSION "1.8.0-hearsay"

#endif
