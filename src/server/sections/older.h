/* older.h - remembers the release of each member, for the checks of front/releases.h.
 *
 * Core learns a member's release from the HELLO of a link.  So it knows nothing about a member
 * behind a third broker, and after a restart nothing about a member that is away.  A broker with
 * shared sections, statistics or alarms therefore writes two records about itself, and about each
 * member that it has met:
 *
 *     section/release/HASH    the capabilities of the member at an address, as a decimal number
 *     section/upgraded/HASH   "1" if the member with a name runs 0.4.0 or later, or else empty
 *
 * Release 0.4.0 reads and writes only the second record, so that one decides between 0.3.0 and
 * 0.4.0.  The first one has the bits as they came, including those of later releases.  All brokers
 * thus write the same body, and a record changes only with an upgrade or a downgrade.
 *
 * A member without a record may run any release.  A downgrade goes unnoticed until some broker has
 * had a link with the downgraded member. */
#ifndef SERVER_SECTIONS_OLDER_H
#define SERVER_SECTIONS_OLDER_H

struct server;

/* Updates the records from what core knows.  Call it regularly. */
void older_note_members(struct server *s);

#endif
