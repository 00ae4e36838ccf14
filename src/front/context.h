/* context.h - recognises the standard headers that travel with a message as `meta`.
 *
 * They are `traceparent` and `tracestate` (W3C Trace Context), and the attributes of a CloudEvent
 * in binary mode, such as `ce-type` (CloudEvents 1.0, HTTP binding, section 3.1).
 *
 * Values pass unchanged.  The binding asks for percent-encoding, but the SDKs for JavaScript, Go
 * and Java neither encode nor decode, so decoding would turn their source "/a%2Fb" into another
 * one. */
#ifndef FRONT_CONTEXT_H
#define FRONT_CONTEXT_H

#include "base/str.h"

/* Proxies add such headers unasked, so they must never cause a refusal.  They are left out where a
 * message's headers would exceed this size, which leaves room for those that the broker adds. */
enum { CONTEXT_HEADERS_BYTES_MAX = 8 << 10 };

enum context_kind { CONTEXT_NONE, CONTEXT_TRACE, CONTEXT_EVENT };

/* Returns CONTEXT_NONE for any other header, and for a malformed one.  The name may have any case.
 */
enum context_kind context_kind_of(struct str name, struct str value);

#endif
