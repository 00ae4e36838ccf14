/* old_disk.h - notices that the broker has started from a backup, whose sessions are out of date.
 *
 * A broker normally trusts the sessions on its disk more than any copy of them.  After a restore
 * from a backup, that would send clients all messages since the backup again, and would drop the
 * subscriptions that they have made since.
 *
 * The peers reveal an old disk while the broker catches up.  They send something that an earlier
 * process of this broker wrote, and whose stamp is higher than any that the disk had at the start:
 *
 *   - a session's record, which shows that this session has changed since the backup;
 *   - a checkpoint, which shows that the clients that were connected at the backup have gone on.
 *
 * Such a session becomes a lent copy, as if another broker had continued it (rival.h).  The copy
 * loses its stamp, so that a QoS 2 replica of the same connection outranks it.
 *
 * Acknowledgements do not raise the disk's stamp.  So if a client has sent PUBREC and nothing has
 * been stored since, the broker writes one session's record again, at most once in 10 s.  Otherwise
 * a backup from before the PUBREC would look current, and would repeat the message. */
#ifndef FRONT_MQTT_CLUSTER_OLD_DISK_H
#define FRONT_MQTT_CLUSTER_OLD_DISK_H

struct mqtt_server;
struct mqtt_session;
struct record;

/* Call this when a record of the session is stored whose origin is this broker. */
void mqtt_old_disk_on_record(struct mqtt_session *s, const struct record *r);
/* Call this when the broker has caught up, before mqtt_rival_settle(). */
void mqtt_old_disk_on_caught_up(struct mqtt_server *mqtt);
/* Call this when a client has sent PUBREC for a message in flight. */
void mqtt_old_disk_on_pubrec(struct mqtt_server *mqtt);
/* Call this each second for each connected session that has a record. */
void mqtt_old_disk_tick(struct mqtt_session *s);

#endif
