/* store_wipe.h - overwrites the unused bytes of a page of broker.db with zeros.
 *
 * With `secure_delete`, SQLite overwrites a row that it deletes.  But when it has moved the row
 * earlier, to balance its tree, a copy may have stayed in the unused middle of a page, and nothing
 * removes that copy.  So the store wipes each page on its way from the WAL into the file.
 * sqlite.org/fileformat.html, section 1.6, describes the pages. */
#ifndef STORE_WAL_STORE_WIPE_H
#define STORE_WAL_STORE_WIPE_H

#include <stdint.h>

enum { WIPE_PAGE_BYTES = 4096 };

/* Zeroes the unused bytes of the page with this number, which counts from 1.  The file must have
 * fewer than `pages_max` pages.  Leaves the page as it is unless it certainly belongs to a tree and
 * its header agrees with its cells. */
void wipe_page(uint8_t page[WIPE_PAGE_BYTES], uint64_t number, uint64_t pages_max);

#endif
