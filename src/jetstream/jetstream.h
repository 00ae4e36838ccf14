/* jetstream.h - the engine that stores messages in a NATS JetStream cluster
 * (docs/operation/ENGINES.md).
 *
 * The embedded engine keeps all messages at every broker, so one disk limits the whole cluster.
 * With this engine a broker stores nothing on its disk.  It divides the topics among several NATS
 * streams, forwards each publish to the stream of its topic, and reads the streams for its
 * subscribers.  In this folder, a "server" in prose is a NATS server, while `struct server` is the
 * broker.  A "stream" is a NATS stream, a replicated log on those servers, and not a stream of
 * core.
 *
 * The broker creates no JetStream consumers, which are read positions that the servers store.  Each
 * stream republishes new messages on an ordinary subject, and the broker reads older messages by
 * sequence number from any replica.  So the servers store no state for a broker, and reading needs
 * no majority.  Ten thousand clients that reconnect put no load on JetStream's meta group, the Raft
 * group that has to agree on each new stream or consumer.
 *
 *   jetstream.c    checks the options, starts and stops the engine, and fills in struct engine
 *   nats_link.c    keeps the connection to NATS, on a thread of its own
 *   nats_url.c     checks the URLs of the option nats
 *   requests.c     sends requests to the JetStream API, and matches the replies
 *   streams.c      creates and checks the streams, and polls their state each second
 *   replicas.c     notices when the replicas of a stream differ
 *   ordering.c     finds the publishes whose order a work group needs
 *   publishing.c   sends publishes to the streams, and retries them
 *   feed.c         keeps the newest messages of a stream in memory, while a client subscribes
 *   interests.c    subscribes at the servers to the subjects that clients want
 *   announcing.c   tells all brokers which messages this one has stored; notice.c has the format
 *   window.c       holds messages by number, and ring.c in a queue
 *   reader.c       reads a range of a stream's history
 *   sessions.c     finds the next message of each subscription
 *   js_live.c      delivers the messages of topics that are not stored
 *   heads.c        waits until the broker knows the newest message of each stream
 *   js_ranges.c    reads the last messages, and ranges of time
 *   removal.h      deletes messages, and applies `keep`; it lists its own files
 *   queries.c      finds the newest message of a topic, and retained messages
 *   catalog.c      lists the names of topics
 *   brokers.c      exchanges heartbeats and MQTT takeovers; answers /cluster and /metrics
 *   work.c         runs work groups, delayed messages, shared subscriptions, bridges and hooks
 *   partners.c     follows the brokers that take part in those, and sends frames to them
 *   fetch.c        reads the messages that a group has granted to workers
 *   group_upkeep.c deletes the group records of former brokers
 *   monitor.c      checks whether the servers sync to disk, and whether they have free space
 *   bucket.c       reads and writes the key-value buckets
 *   records.c      keeps a copy of all records in memory
 *   leases.c       finds out which brokers are alive, and elects a leader
 *   clients.c      stores MQTT sessions and wills
 *   orphans.c      finds the sessions of dead brokers, and expired ones
 *   js_users.c     loads the users from the configuration file and from the records
 *   subject.c      converts between topics and NATS subjects
 *   message.c      decodes the messages and replies that the servers send
 *
 * jetstream_private.h explains the terms that these files share. */
#ifndef SERVER_JETSTREAM_JETSTREAM_H
#define SERVER_JETSTREAM_JETSTREAM_H

#include "server/engine.h"

/* The implementation of server/engine.h for the option `engine = jetstream`.  engine_of() selects
 * it, and the server calls its members on the loop's thread.
 *
 * Its open() never fails, and does not wait for NATS: the engine connects in the background, and
 * the broker reports that it is not ready until all streams work.  After that, one working stream
 * is enough, unless another one has wrong settings, or is missing and cannot be created.
 *
 * The engine has no links between brokers, and waits for no more copies than a majority.  open()
 * says so in server.facts.engine, so that the fronts refuse such requests. */
extern const struct engine   engine_jetstream;
extern const struct services jetstream_services;

#endif
