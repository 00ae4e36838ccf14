/* jetstream.h - the engine that keeps messages in the streams of a NATS cluster: docs/ENGINES.md.
 *
 *   jetstream.c   options, life, and the table of engine.h
 *   requests.c    questions to the servers, and their answers
 *   streams.c     creates and checks the streams; asks each second where they stand
 *   publishing.c     publishes, and their retries
 *   reader.c      reads a part of a stream
 *   feed.c        the newest messages of a stream, in memory, while somebody subscribes
 *   sessions.c    subscriptions
 *   queries.c      the newest and the retained messages of topics
 *   catalog.c     the names of topics
 *   brokers.c     other brokers on the same streams; /cluster and /metrics
 *   monitor.c     what an acknowledgement means; whether the servers have room
 *
 * The broker makes no consumers.  A stream republishes what it stores, and history is read by
 * sequence number from any replica.  So the servers keep nothing for a broker, ten thousand clients
 * that reconnect ask nothing of their meta group, and reading needs no majority. */
#ifndef SERVER_JETSTREAM_JETSTREAM_H
#define SERVER_JETSTREAM_JETSTREAM_H

#include "server/engine.h"

extern const struct engine engine_jetstream;

#endif
