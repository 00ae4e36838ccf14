/* http_sections.h - the answers to the records with which /sections changes a section. */
#ifndef FRONT_HTTP_HTTP_SECTIONS_H
#define FRONT_HTTP_HTTP_SECTIONS_H

#include "front/http/http.h"

#define HTTP_REF_SECTION (UINT64_MAX - 40)
#define HTTP_REF_SECTION_REMOVAL (UINT64_MAX - 41)

void http_section_answer(struct conn *c, struct http_conn *h, uint64_t ref,
                         const struct outcome *o);

#endif
