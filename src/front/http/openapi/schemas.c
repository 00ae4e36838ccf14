/* schemas.c - the JSON objects of the HTTP interface.  api.h explains the notation. */
#include "front/http/openapi/api.h"

static const struct api_field problem[] = {
    {"type", "string", "always about:blank"},
    {"title", "string", "the text of the status"},
    {"status", "integer", "the HTTP status"},
    {"code", "string", "the stable name of the error, such as bad_topic"},
    {"detail", "string", "what is wrong, and what to do"},
    {"id?", "string", "with outcome_unknown: the id that the message may have"},
    {"removed?", "boolean", "with no_group: this broker knows that the group was removed"},
    {"option?", "string", "with bad_section: the option that is wrong"},
    {"missing?", "integer", "in a check of readiness: the messages still to be fetched"},
    {"error?", "string", "at /query: the detail, for clients of InfluxDB"},
    {"message?", "string", "at /query: the detail, for Grafana"},
    {0},
};

/* ---- messages ---- */

static const struct api_field message[] = {
    {"id?", "string", "absent if the message is not stored"},
    {"stored?", "boolean", "false if the message was only delivered"},
    {"topic", "string", ""},
    {"lamport", "integer", "the Lamport time"},
    {"origin", "string", "the broker that accepted the message"},
    {"time", "time", "when that broker accepted it"},
    {"type?", "string", "the Content-Type of the body"},
    {"encoding?", "string", "how the body is compressed"},
    {"meta?", "pairs", "names and values that were published with the message"},
    {"retain?", "boolean", "it was published as the retained message of its topic"},
    {"outranked?", "boolean",
     "it was published as retained, but lost to an earlier message, which stays the topic's value"},
    {"sender?", "string", "the publisher's login, if the topic has sender = yes"},
    {"key_hash?", "string",
     "the hash of the idempotency key; it is equal for all copies of a publish"},
    {"body?", "string", "the body, if it is UTF-8"},
    {"body_base64?", "string", "the body, if it is not UTF-8"},
    {"whole_bytes?", "integer", "in the answer to GET /latest: the size of a body that was cut"},
    {"late?", "boolean",
     "the message has arrived out of order, because of a crash or a lost message"},
    {"lost?", "integer", "how many live messages were dropped before this one"},
    {"cursor?", "string", "with SSE or NDJSON: where to continue after this message"},
    {"attempt?", "integer", "from a work group: the number of this attempt, from 1"},
    {"lease_token?", "string", "from a work group: to be sent back with the result"},
    {0},
};

static const struct api_field gap[] = {
    {"stream", "string",
     "the first part of the missing messages' ids, which have the form STREAM-NUMBER"},
    {"origin", "string", "the broker that accepted the messages, if it is known"},
    {"from", "integer", "the first sequence number that will never be delivered"},
    {"to", "integer", "the last such number"},
    {"at?", "integer", "in a page: how many of its messages come before the gap"},
    {0},
};

static const struct api_field page[] = {
    {"messages", "Message[]", ""},
    {"cursor", "string", "where to continue reading, at any broker"},
    {"gaps", "Gap[]", "messages that were removed or lost"},
    {"skipped?", "integer", "with skip_rest: the messages beyond the limit"},
    {"next?", "string", "if a range has more messages: pass it as page"},
    {"unreadable?", "integer", "in a range: messages that this broker cannot read"},
    {0},
};

static const struct api_field stream_position[] = {
    {"cursor", "string", "where to continue reading"},
    {"gap?", "Gap", "present if messages were removed or lost at this position"},
    {0},
};

static const struct api_field latest_list[] = {
    {"messages", "Message[]",
     "the newest message of each topic that has one and that the caller may read, in any order"},
    {"retained", "string[]", "the topics among them that have a retained message"},
    {0},
};

static const struct api_field retained_page[] = {
    {"messages", "Message[]", "sorted by topic"},
    {"next?", "string", "if there are more messages: pass it as from"},
    {"cursor", "string", "read from this cursor to get all messages that were published since"},
    {0},
};

static const struct api_field publish_line[] = {
    {"topic", "string", ""},
    {"body?", "string", "the body as text"},
    {"body_base64?", "string", "the body as base64, instead of body"},
    {"type?", "string", "the Content-Type of the body"},
    {"encoding?", "string", "how the body is compressed"},
    {"meta?", "pairs", "names and values to store with the message"},
    {"retain?", "boolean", "keep it as the retained message of its topic"},
    {"expire?", "string", "the duration after which it expires"},
    {"delay?", "string", "publish it after this duration"},
    {"at?", "time", "publish it at this time"},
    {"key?", "string", "an idempotency key: repeating the publish with it stores nothing"},
    {"copied_key_hash?", "string", "for administrators: the key_hash that readers are to see"},
    {"copied_delayed_by?", "string", "for administrators: the user who may cancel a delayed copy"},
    {"lamport?", "integer", "the message gets a later Lamport time"},
    {"after?", "string", "order it after the messages that this cursor covers"},
    {"acks?", "0..16|string", "the copies to wait for: a number, majority or all"},
    {"timeout?", "string", "how long to wait for the copies"},
    {0},
};

static const struct api_field receipt[] = {
    {"id?", "string", "absent if the message is not stored"},
    {"stored?", "boolean", "false if the message was only delivered"},
    {"lamport", "integer", "the Lamport time of the message"},
    {"origin", "string", "the broker that accepted it"},
    {"copies", "integer", "how many brokers have it on disk"},
    {"cursor", "string", "pass it to a read or as Hearsay-After, to continue after this message"},
    {"causal", "boolean",
     "false if the messages that this one was to follow did not arrive in time"},
    {"duplicate?", "boolean", "the key was known, so this is the first receipt again"},
    {"due?", "time", "when a delayed message will be published"},
    {"status?", "integer", "202 if too few copies were confirmed in time"},
    {0},
};

/* ---- statistics and topics ---- */

static const struct api_field statistics[] = {
    {"state", "'ok'|'catching-up'|'repairing'|'paused'|'damaged'|'full'", ""},
    {"problem?", "string", "why the statistics are paused"},
    {"warning?", "string",
     "a lowered limit will remove rows, a damaged file is kept, hours are outdated, or room is "
     "short"},
    {"series", "integer", "how many fields of topics have statistics"},
    {"bytes", "integer", "the size of the statistics in their file"},
    {"disk_bytes", "integer", "the size of that file, with its free pages and its WAL"},
    {"lag", "integer", "stored messages that are not counted yet"},
    {"lag_ms", "integer", "how far the statistics are behind the log"},
    {"missed", "integer", "messages that were gone before they were counted"},
    {"refused", "integer", "readings that a limit has kept out since the start"},
    {"hole_hours", "integer", "hours that are still to be fetched from peers"},
    {"hole_messages", "integer", "messages whose readings are still to be fetched from peers"},
    {"outdated_hours", "integer", "hours of series whose sums lack a change"},
    {"readings_bytes", "integer", "the part of the file that holds single readings"},
    {"readings_days", "integer",
     "for how long the options and the disk allow single readings to be kept"},
    {"readings_topics?", "string", "the filter of the topics that will lose readings first"},
    {"damaged_blocks", "integer", "blocks of readings that were found damaged"},
    {0},
};

static const struct api_field queries[] = {
    {"running", "integer", "queries that are running now"},
    {"waiting", "integer", "queries that wait for memory"},
    {"refused", "integer", "queries that were refused for lack of memory since the broker started"},
    {0},
};

static const struct api_field topic[] = {
    {"topic", "string", ""},
    {"messages", "integer", "how many of its messages are stored"},
    {"newest_lsn", "integer", "the position of its newest message in this broker's log"},
    {0},
};

static const struct api_field topic_list[] = {
    {"topics", "Topic[]", ""},
    {"total?", "integer", "with limit: how many topics there are"},
    {0},
};

static const struct api_field size[] = {
    {"topic", "string", "the first levels of the topics"},
    {"messages", "integer", "the stored messages of these topics"},
    {"bytes", "integer", "the size of these messages"},
    {0},
};

static const struct api_field size_list[] = {
    {"sizes", "Size[]", ""},
    {"complete", "boolean", "false if there were too many names to sum them all"},
    {"estimated?", "boolean", "true if the sums come from a sample"},
    {"messages", "integer", "the total number of messages"},
    {"bytes", "integer", "their total size"},
    {0},
};

/* ---- deleted and delayed messages ---- */

static const struct api_field erasure[] = {
    {"address", "string", "the broker"},
    {"state",
     "'erased'|'removed'|'erasing'|'wiping'|'damaged'|'hanging'|'pending'|'unreachable'|"
     "'unsupported'",
     "how far this broker has got with erasing the messages"},
    {"percent", "integer", "the progress of the erasure"},
    {0},
};

static const struct api_field deleted_series[] = {
    {"topic", "string", ""},
    {"field", "string", ""},
    {"since", "time", "the start of the first row that would be removed"},
    {"until", "time", "the end of the last one"},
    {"hidden?", "boolean", "a section for the topic hides the series from charts"},
    {"widened?", "boolean",
     "sums whose single readings are gone are removed whole, even beyond the time span"},
    {0},
};

static const struct api_field deleted_statistics[] = {
    {"brokers", "string[]", "the brokers that have given this answer"},
    {"problem?", "string", "why these brokers cannot answer; the keys below are then absent"},
    {"count?", "integer", "the number of series that would lose rows"},
    {"since?", "time", "the start of the first of these rows"},
    {"until?", "time", "the end of the last one"},
    {"unlocated?", "integer", "ids whose messages have left the log, so that their readings stay"},
    {"series?", "DeletedSeries[]", "the 20 series with the oldest of these rows"},
    {0},
};

static const struct api_field deleted[] = {
    {"deleted?", "boolean", "absent in a dry run"},
    {"behind?", "boolean", "other brokers may have messages that this one has not heard of"},
    {"undo?", "boolean", "in a dry run: the ids belong to an import"},
    {"messages?", "integer", "in a dry run: the messages that would be deleted"},
    {"bytes?", "integer", "in a dry run: their size"},
    {"delayed?", "integer", "in a dry run: the delayed messages that would be deleted"},
    {"retained?", "integer",
     "how many of the messages are retained; subscribers are not told of their deletion"},
    {"statistics?", "DeletedStatistics[]", "in a dry run: what the statistics would lose"},
    {"brokers", "Erasure[]", "the progress at each broker"},
    {0},
};

static const struct api_field deletion[] = {
    {"id", "string", ""},
    {"time", "time", "when the deletion was made"},
    {"before?", "time", "the deletion covers only messages from before this time"},
    {"kind?", "'messages-only'|'readings'|'undo'",
     "absent if the deletion removes both messages and readings"},
    {"since?", "time", "for a deletion of readings: the start of the time span"},
    {"field?", "string", "for a deletion of readings: their field"},
    {"filter?", "string", ""},
    {"ids?", "integer", "without a filter: how many ids it names"},
    {0},
};

static const struct api_field deletion_list[] = {
    {"deletions", "Deletion[]", ""},
    {"brokers", "Erasure[]", "the progress at each broker"},
    {0},
};

static const struct api_field cleared[] = {
    {"retained", "integer", "how many retained messages matched"},
    {0},
};

static const struct api_field delayed_message[] = {
    {"id", "string", ""},
    {"topic", "string", ""},
    {"time", "time", "when the broker accepted it"},
    {"due", "time", "when it will be published"},
    {"bytes", "integer", "the size of the message"},
    {0},
};

static const struct api_field delayed_list[] = {
    {"delayed", "DelayedMessage[]", "the earliest first"},
    {"next?", "string", "if there are more messages: pass it as from"},
    {0},
};

static const struct api_field cancelled[] = {
    {"cancelled", "boolean", ""},
    {0},
};

/* ---- work groups ---- */

static const struct api_field worker[] = {
    {"worker", "string", "the worker's name, user and address"},
    {"broker", "string", "the broker to which the worker is connected"},
    {"messages", "integer", "how many messages it has leased"},
    {"since", "time", "when the worker got the oldest of its messages, or began to wait"},
    {0},
};

static const struct api_field group_warning[] = {
    {"code", "string",
     "lost, retention, limit, dead, late, dead_retention, other_topics, skipped or pause"},
    {"text", "string", "what is wrong, and what to do"},
    {0},
};

/* clang-format off */
#define GROUP_FIGURES \
    {"backlog?", "integer", "unfinished messages; the counts are absent while unknown"}, \
    {"waiting?", "integer", "messages that wait for their first attempt"}, \
    {"leased?", "integer", "messages that workers have"}, \
    {"retrying?", "integer", "messages that wait for a further attempt"}, \
    {"wanted?", "integer", "how many more messages the waiting workers would take"}, \
    {"dead?", "integer", "dead letters that nobody has retried"}, \
    {"removed?", "integer", "unfinished messages lost to retention, expiry or deletion"}, \
    {"dead_removed?", "integer", "dead letters that were removed before a retry"}, \
    {"newest_dead?", "time", "when the last job died; present with dead letters"}, \
    {"oldest?", "time|null", "when the oldest unfinished message was published"}, \
    {"counting?", "boolean", "present while the counts may still be too low"}, \
    {"warnings?", "GroupWarning[]", ""}
/* clang-format on */

static const struct api_field group_figures[] = {
    {"group", "string", ""},
    {"paused", "boolean", ""},
    GROUP_FIGURES,
    {0},
};

static const struct api_field retried[] = {
    {"retried", "integer", "how many dead letters were sent back to the group"},
    {"skipped?", "integer",
     "dead letters that were skipped because their topics are not the group's"},
    {"topics", "string[]", "the topics of the retried jobs, as far as they fit into 64 KiB"},
    {0},
};

static const struct api_field group[] = {
    {"group", "string", ""},
    {"topic", "string", "the filters, one on each line"},
    {"topics", "string[]", "the same filters, as a list"},
    {"paused", "boolean", "true while the group hands out no messages"},
    {"lease_ms", "integer", "how long a worker has for a message"},
    {"retry_ms", "integer", "the delay before the second attempt"},
    {"attempts", "integer", "attempts before a message becomes a dead letter"},
    {"in_flight", "integer",
     "the most messages that may be leased at once, to all workers together"},
    {"per_worker", "integer",
     "the most messages that may be leased to one connection; 0 means no limit"},
    {"ordered_by", "integer",
     "messages stay in order if their topics are equal in this many leading levels; 0 means "
     "unordered"},
    {"hook?", "boolean", "present if the group belongs to a hook, so that clients cannot use it"},
    {"dead_letters_of?", "string",
     "present in a helper group, which records the retried dead letters of the group named here"},
    {"alarm_dead?", "boolean", "present if new dead letters raise an alarm"},
    {"alarm_after_ms?", "integer", "a message that has waited for this long raises an alarm"},
    GROUP_FIGURES,
    {"workers?", "Worker[]", "up to 100 workers; absent in the list of groups"},
    {"more_workers?", "integer", "how many further workers there are"},
    {0},
};

static const struct api_field group_list[] = {
    {"groups", "Group[]", ""},
    {0},
};

static const struct api_field group_paused[] = {
    {"group", "string", ""},
    {"paused", "boolean", ""},
    {0},
};

static const struct api_field group_rewound[] = {
    {"group", "string", ""},
    {"rewound", "boolean", "false in a preview"},
    {"skipped?", "integer", "unfinished messages that the rewind skips"},
    {"counting?", "boolean", "present if that count may be too low"},
    {0},
};

static const struct api_field group_defined[] = {
    {"group", "string", ""},
    {"new", "boolean", "false if the group existed before"},
    {"only_topic?", "string",
     "the group's one filter, if the request's further topics were ignored"},
    {"dead_letters_of?", "string", "the group whose dead letters this new group keeps track of"},
    {0},
};

#define JOB_STATE "'waiting'|'leased'|'retrying'|'dead'|'settled'"
#define PARTIAL_HELP "present if a member is missing, late, not ready, or runs 0.5.0 or earlier"

static const struct api_field job[] = {
    {"id", "string", ""},
    {"state", JOB_STATE, "a settled job is finished, cancelled, discarded, sent back or skipped"},
    {"topic", "string", ""},
    {"time", "time", "when the job was published"},
    {"lamport?", "integer", "the Lamport time; a job from a dead letter has none"},
    {"origin?", "string", "the broker that accepted the job; a job from a dead letter has none"},
    {"type?", "string", "the Content-Type of the body"},
    {"encoding?", "string", "how the body is compressed"},
    {"meta?", "pairs", "names and values that were published with the job"},
    {"retain?", "boolean", "the job was published as the retained message of its topic"},
    {"outranked?", "boolean",
     "it was published as retained, but lost to an earlier message, which stays the topic's value"},
    {"sender?", "string", "the publisher's login, if the topic has sender = yes"},
    {"key_hash?", "string",
     "the hash of the idempotency key; it is equal for all copies of a publish"},
    {"late?", "boolean", "the job has arrived out of order, because of a crash or a lost message"},
    {"body?", "string", "the body, if it is UTF-8"},
    {"body_base64?", "string", "the body, if it is not UTF-8"},
    {"whole_bytes?", "integer", "the size of a body that was cut"},
    {"attempt?", "integer", "how many attempts have begun"},
    {"worker?", "string", "the worker that holds the job, or at which it has last failed"},
    {"broker?", "string", "the broker of that worker"},
    {"leased_at?", "time", "when the running attempt began"},
    {"lease_ends?", "time", "when its lease expires, unless the worker extends it"},
    {"next_attempt?", "time", "the earliest time for the next attempt"},
    {"reason?", "string", "why the last attempt failed"},
    {"failed_at?", "time", "when the last attempt failed"},
    {"letter_id?", "string", "the id of the job's dead letter"},
    {"retry_of?", "string", "the id of the dead job that was retried as this one"},
    {"partial?", "boolean", PARTIAL_HELP},
    {0},
};

static const struct api_field job_list[] = {
    {"jobs", "Job[]", ""},
    {"next?", "string", "if there are more jobs: pass it as page, even if this page is empty"},
    {"partial?", "boolean", PARTIAL_HELP},
    {0},
};

static const struct api_field job_change[] = {
    {"id", "string", ""},
    {"was", JOB_STATE, "the job's state before the call"},
    {"changed", "boolean", "false if that state does not suit the call"},
    {"new_id?", "string", "the id under which a dead letter has returned to the group"},
    {0},
};

static const struct api_field jobs_changed[] = {
    {"jobs", "JobChange[]", "in the order of the request"},
    {"changed", "integer", "how many of them have changed"},
    {"partial?", "boolean", PARTIAL_HELP},
    {0},
};

static const struct api_field discarded[] = {
    {"discarded", "integer", "the number of dead letters"},
    {0},
};

static const struct api_field group_step[] = {
    {"finished", "integer", "jobs that workers have finished during this step"},
    {"failed", "integer", "attempts that have failed during this step"},
    {"backlog?", "integer", "unfinished jobs at its end, if they were counted"},
    {0},
};

static const struct api_field group_rates[] = {
    {"step_ms", "integer", "the length of each step"},
    {"time", "time", "now, which lies within the last step"},
    {"steps", "GroupStep[]", "up to an hour, the oldest step first"},
    {"partial?", "boolean", PARTIAL_HELP},
    {0},
};

static const struct api_field taken[] = {
    {"messages", "Message[]", ""},
    {0},
};

static const struct api_field settled[] = {
    {"settled", "integer", "how many messages this call has affected"},
    {"already_done", "integer", "how many of the messages were already finished or dead"},
    {"results?", "string[]", "with leases: settled, already_done or an error's code for each"},
    {0},
};

/* ---- the cluster ---- */

static const struct api_field identity[] = {
    {"address", "string", "the broker's IP address and port"},
    {"host", "string", "the broker's host name"},
    {"nonce", "string|null", "the random id of the broker's process"},
    {0},
};

static const struct api_field member[] = {
    {"address", "string", "the member's IP address and port"},
    {"host", "string", "the member's host name"},
    {"nonce", "string|null", "the random id of the member's process"},
    {"self", "boolean", "the member is the broker that answers"},
    {"linked", "boolean", "this broker has a direct connection to it"},
    {"reachable", "boolean", "a chain of connections leads to it"},
    {"able", "boolean", "the member is able to be the coordinator"},
    {"away", "boolean", "the member has announced that it is stopping"},
    {"coordinator", "boolean", "the member is the coordinator"},
    {"records", "boolean", "its release can replicate records, such as users and work groups"},
    {"large", "boolean", "its release accepts messages above 1 MiB"},
    {"links", "string[]", "the members with which it is linked"},
    {"lag", "integer|null", "how many messages the member is not known to have"},
    {"heard_ms", "integer|null", "the age of the latest information about it"},
    {"health", "'ok'|'cannot store'|'behind'|'slow'|'stalling'|'not ready'|'unreachable'", ""},
    {"version?", "string|null", "only while the members' releases differ; null if it is unknown"},
    {0},
};

static const struct api_field head[] = {
    {"stream", "string",
     "the id of a stream, which holds the messages that one broker process has accepted"},
    {"head", "integer", "the highest sequence number of that stream on this broker's disk"},
    {0},
};

static const struct api_field mqtt_counts[] = {
    {"clients", "integer", "connected clients"},
    {"sessions", "integer", "all sessions, including those of disconnected clients"},
    {"filters", "integer", "the topic filters to which MQTT clients have subscribed"},
    {"dropped", "integer", "dropped messages: the sum of refused, too_long and expired"},
    {"refused", "integer",
     "publishes that were refused for their topic, their size or lack of rights"},
    {"too_long", "integer",
     "messages that were not sent because they exceed the client's packet size"},
    {"expired", "integer", "messages that expired before they could be sent"},
    {0},
};

static const struct api_field connector[] = {
    {"kind", "'bridge'|'hook'|'alarm'|'republish'", ""},
    {"name", "string", "the name of its section"},
    {"target", "string|null", "the scheme, host and port of the remote broker, if there is one"},
    {"state", "'starting'|'standby'|'up'|'down'|'paused'",
     "standby means that another broker runs it"},
    {"broker", "string|null", "the broker that runs it"},
    {"backlog", "integer", "messages that the remote broker has not acknowledged yet"},
    {"oldest_ms", "integer|null", "the age of the oldest message of the backlog"},
    {"sent", "integer", "messages that the remote broker has acknowledged"},
    {"received", "integer", "messages that a bridge has brought in"},
    {"dead", "integer", "messages that became dead letters"},
    {"removed", "integer", "messages that were removed before they could be sent"},
    {"failures", "integer", "requests or connections that failed"},
    {"last_error", "string|null", "the most recent error; it stays after a recovery"},
    {"last_error_time", "time|null", ""},
    {"watched_topics?", "integer", "the topics that an alarm watches"},
    {"last_value_time?", "time|null", "when the condition of an alarm last had a value"},
    {"no_value_since?", "time", "when the topic that has waited longest last had a fresh value"},
    {"topics_without_value?", "integer",
     "topics whose value is nan or the like, or is older than the alarm's no-data"},
    {"runner?", "Connector", "in standby: the report of the broker that runs it"},
    {0},
};

static const struct api_field difference[] = {
    {"kind", "string", "the kind of a section; topic for all rules for topics; or option"},
    {"name", "string", "the name of the section or option"},
    {"broker", "string", "the other broker"},
    {"how", "'differs'|'only_here'|'only_there'",
     "whether the two brokers have different values, or only one has a value"},
    {"text", "string", "the difference as a sentence"},
    {0},
};

static const struct api_field engine_stream[] = {
    {"name", "string", ""},
    {"leader?", "string",
     "the server that leads the JetStream stream; present while the stream is up"},
    {"problem?", "string", "why the stream is down; absent while it is up"},
    {"up", "boolean", ""},
    {"servers", "integer", "how many of its servers answer"},
    {"messages", "integer", ""},
    {"bytes", "integer", ""},
    {"max_bytes?", "integer", "the size at which it removes its oldest messages"},
    {"percent_full?", "integer", "bytes as a percentage of max_bytes"},
    {"held_by", "string[]", "the servers that hold its replicas; empty without a NATS cluster"},
    {"lagging", "string[]", "the servers among them that are silent, or still lack messages"},
    {"warning?", "string", "present while its replicas hold different messages"},
    {0},
};

static const struct api_field engine[] = {
    {"name", "string", ""},
    {"server?", "string", "the NATS server to which the broker is connected"},
    {"problem?", "string", ""},
    {"acknowledged", "string", "says whether an acknowledged message is on disk"},
    {"streams", "EngineStream[]", "the JetStream streams that hold the messages"},
    {"state_streams", "EngineStream[]",
     "the JetStream streams that hold the records and the MQTT sessions"},
    {0},
};

static const struct api_field cluster[] = {
    {"cluster", "string", "the name of the cluster"},
    {"version", "string", "this broker's release"},
    {"self", "Identity", "the broker that answers"},
    {"ready", "boolean", "true if this broker is ready for clients"},
    {"missing", "integer", "messages that this broker must fetch to become ready"},
    {"disk", "'ok'|'full'|'hanging'", ""},
    {"lamport", "integer", "the broker's Lamport clock"},
    {"stamp", "integer", "the highest Lamport time on its disk"},
    {"coordinator", "Identity|null", "null while there is no coordinator"},
    {"epoch", "integer", "the coordinator's term"},
    {"election", "string", "this broker's state in the election, such as lead or follow"},
    {"members", "Member[]", ""},
    {"heads", "Head[]", "how much of each stream this broker has"},
    {"lack", "integer", "messages that peers have and this broker lacks"},
    {"retained", "integer", "how many topics have a retained message"},
    {"io_uring", "boolean", "whether the broker sends through io_uring when it is busy"},
    {"mqtt", "MqttCounts", ""},
    {"queries?", "Queries", "the requests to /query and /series"},
    {"statistics?", "Statistics", "if this broker keeps statistics"},
    {"connectors?", "Connector[]", "the bridges and hooks of this broker, if it has any"},
    {"remote_connectors?", "Connector[]",
     "the bridges and hooks that other brokers run, and that this one lacks"},
    {"groups?", "GroupFigures[]", "the work groups, apart from those of hooks"},
    {"differences?", "Difference[]", "how the configurations of reachable brokers differ"},
    {"warning?", "string", "present if the broker requires no login and listens beyond loopback"},
    {"refused_reload?", "RefusedReload", "present if the last reload was refused"},
    {"kept_settings?", "integer", "removed settings that reload-guard keeps in force"},
    {"abandoned_topics?", "AbandonedTopics", "present if topics pile up that nobody uses"},
    {"key_hash_id", "string", "equal in two clusters if a key has the same key_hash in both"},
    {"engine?", "Engine", "present with JetStream"},
    {0},
};

static const struct api_field abandoned_topics[] = {
    {"count", "integer", "the estimated number of topics that nobody uses"},
    {"filter?", "string",
     "a filter for the largest family of these topics, if the caller may read all that it matches"},
    {"warning", "string", ""},
    {0},
};

static const struct api_field refused_reload[] = {
    {"time", "time", ""},
    {"problem", "string", "why the reload was refused"},
    {0},
};

static const struct api_field option[] = {
    {"section?", "string", "the header of its section"},
    {"name", "string", ""},
    {"value", "string", "(hidden) replaces anything that may be a secret"},
    {"source", "'default'|'file'|'environment'|'flag'|'reload-guard'",
     "where the value comes from"},
    {"line?", "integer", "the number of its line in the configuration file"},
    {0},
};

static const struct api_field option_list[] = {
    {"options", "Option[]", ""},
    {0},
};

static const struct api_field log_line[] = {
    {"level", "'warning'|'info'", ""},
    {"text", "string", ""},
    {0},
};

static const struct api_field reloaded[] = {
    {"log", "LogLine[]", "what the reload has logged, such as each option that has changed"},
    {0},
};

static const struct api_field forgotten[] = {
    {"forgotten", "boolean", ""},
    {0},
};

/* ---- clients and users ---- */

static const struct api_field rate_interval[] = {
    {"length_ms", "integer", "the length of the interval, which is about two seconds"},
    {"publishes", "integer", "the publishes during the interval"},
    {"deliveries", "integer", "the deliveries during the interval"},
    {"connections", "integer", "the connections that were open at the end of the interval"},
    {"file_bytes", "integer", "the size of broker.db at the end of the interval"},
    {0},
};

static const struct api_field disk[] = {
    {"file_bytes", "integer", "the size of broker.db"},
    {"free_bytes", "integer", "the free space beyond disk-reserve"},
    {"retention_ms", "integer", "the option retention; 0 means for ever"},
    {"retention_bytes", "integer", "the option retention-bytes; 0 means no limit"},
    {"wal_bytes", "integer", "the size of broker.db-wal"},
    {"backup_time?", "time", "when 'hearsay backup' last copied this broker's data"},
    {0},
};

static const struct api_field rights[] = {
    {"user", "string", "the caller's name; empty without a login"},
    {"read", "boolean", "the caller may read some of the topics that # matches"},
    {"statistics", "boolean", "the caller may read, and the broker keeps statistics"},
    {"points?", "boolean",
     "true if the caller may list the statistics of some points written in line protocol"},
    {"monitor", "boolean", "the caller may see the cluster and its clients"},
    {"viewer?", "boolean", "true if the caller may only look"},
    {"restricted?", "boolean", "true if a rule forbids the caller to read some topics"},
    {"admin", "boolean", "the caller may do everything"},
    {0},
};

static const struct api_field rates[] = {
    {"intervals", "RateInterval[]", "up to 150, the oldest first"},
    {"disk?", "Disk", "present with the embedded engine"},
    {0},
};

static const struct api_field session[] = {
    {"client", "string", "the client id"},
    {"connected", "boolean", ""},
    {"broker", "string", "the broker that has the session, as host:port"},
    {"user", "string", ""},
    {"address?", "string", "the client's address in its current or last connection"},
    {"websocket?", "boolean", "true if the client uses MQTT over WebSocket"},
    {"version?", "integer", "3 for MQTT 3.1, 4 for 3.1.1, and 5 for 5.0"},
    {"keep_alive?", "integer", "the interval in seconds"},
    {"connected_at?", "time", ""},
    {"messages_per_second?", "number",
     "the rate at which a connected client has published in the last 5 to 10 s"},
    {"bytes_per_second?", "integer", "the same rate in bytes, including topics and properties"},
    {"left_at?", "time", "when the client last left this broker"},
    {"left_reason?", "string", "why it left, such as keep_alive_timeout"},
    {"ended?", "boolean", "the session is over"},
    {"backlog", "integer|null", "matching messages that were not sent yet; null if unknown"},
    {"backlog_at_most?", "boolean", "backlog is only an upper bound"},
    {"moved?", "boolean", "another broker now serves the client"},
    {"away?", "integer", "the seconds since the client left"},
    {"expiry", "integer|null", "the session expiry interval in seconds; null means never"},
    {"in_flight", "integer", "unacknowledged messages to the client"},
    {"filters", "integer", "how many subscriptions the session has"},
    {"first_filters", "string[]", "the filters of up to ten of these subscriptions"},
    {0},
};

static const struct api_field session_list[] = {
    {"sessions", "Session[]", ""},
    {"next", "integer|null", "if there may be more sessions: pass it as from"},
    {"total", "integer", "all sessions of the brokers that have answered, even moved ones"},
    {"missing?", "MissingBroker[]", "with all=1: the brokers that have not answered"},
    {0},
};

static const struct api_field program[] = {
    {"user", "string", "anonymous if the program has not logged in"},
    {"address", "string", "its IP address, without a port"},
    {"protocol", "'http'|'json'|'http+json'", ""},
    {"connections", "integer", "its open connections that have published or read"},
    {"messages_per_second", "number", "the rate at which it has published in the last 5 to 10 s"},
    {"bytes_per_second", "number", "the same rate in bytes"},
    {"reads_per_second", "number", "messages and jobs sent to it, over the last 5 to 10 s"},
    {"published", "integer", "the messages that it has published since it entered the list"},
    {"read", "integer", "the messages and jobs that it has read since it entered the list"},
    {"lag_ms", "integer", "the age of the last message sent to it; 0 if it has caught up"},
    {"idle_ms", "integer", "the time since it last published, read or waited for messages"},
    {"broker", "string", "the broker that it uses, as host:port"},
    {0},
};

static const struct api_field program_list[] = {
    {"programs", "Program[]", ""},
    {"total", "integer", "all programs that match, even beyond the limit"},
    {"missing?", "MissingBroker[]", "with all=1: the brokers that have not answered"},
    {0},
};

static const struct api_field missing_broker[] = {
    {"broker", "string", "host:port"},
    {"detail", "string", "why its answer is missing"},
    {0},
};

static const struct api_field kicked[] = {
    {"broker", "string", "the broker that had the session"},
    {"disconnected", "boolean", "false if the client was not connected"},
    {"missing", "MissingBroker[]", "the brokers that have not answered"},
    {0},
};

static const struct api_field refusal[] = {
    {"time", "time", "when it last happened"},
    {"first_time", "time", "when it first happened"},
    {"count", "integer", "how often it has happened"},
    {"kind", "'connection'|'login'|'publish'|'subscription'|'request'|'delivery'|'closed'|'lost'",
     "what was refused; closed and lost are connections that have ended"},
    {"code", "string", "the cause, for programs"},
    {"client?", "string", "the client id"},
    {"user?", "string", ""},
    {"address", "string", "the client's address"},
    {"port?", "integer", "the broker's port to which the client had connected"},
    {"subject?", "string", "the topic, filter, request or web page"},
    {"detail", "string", "the cause and the remedy"},
    {"broker", "string", "the broker at which it happened, as host:port"},
    {0},
};

static const struct api_field refusal_list[] = {
    {"refusals", "Refusal[]", ""},
    {"missing?", "MissingBroker[]", "with all=1: the brokers that have not answered"},
    {0},
};

static const struct api_field user[] = {
    {"name", "string", ""},
    {"role", "'admin'|'viewer'|'monitor'|''", "empty if the user has no role"},
    {"publish", "string[]", "the filters to which the user may publish"},
    {"subscribe", "string[]", "the filters to which the user may subscribe"},
    {"deny_publish?", "string[]", "filters to which the user may never publish"},
    {"deny_subscribe?", "string[]", "filters whose topics the user may never read"},
    {"secret", "'none'|'generated'|'password'", "the kind of the user's secret"},
    {0},
};

static const struct api_field right[] = {
    {"allowed", "'all'|'some'|'none'", "how many of the topics are allowed"},
    {"reason", "string", "the rule that decides"},
    {0},
};

static const struct api_field user_list[] = {
    {"users", "User[]", ""},
    {"anonymous", "'all'|'restricted'", "what clients without a login may do"},
    {"warnings", "string[]", ""},
    {0},
};

static const struct api_field user_change[] = {
    {"add?", "boolean", "add the user instead of changing an existing one"},
    {"hash?", "string",
     "sets the secret: sha256: and the secret's SHA-256 in hex, or a hash from mosquitto_passwd"},
    {"role?", "'admin'|'viewer'|'monitor'|''", "the empty string means no role"},
    {"publish?", "string[]", "the filters to which the user may publish"},
    {"subscribe?", "string[]", "the filters to which the user may subscribe"},
    {"deny_publish?", "string[]", "filters to which the user may never publish"},
    {"deny_subscribe?", "string[]", "filters whose topics the user may never read"},
    {0},
};

static const struct api_field changed[] = {
    {"changed", "boolean", ""},
    {0},
};

static const struct api_field removed[] = {
    {"removed", "boolean", ""},
    {0},
};

const struct api_schema api_schemas[] = {
    {"Problem", problem},
    {"Message", message},
    {"Gap", gap},
    {"Page", page},
    {"StreamPosition", stream_position},
    {"LatestList", latest_list},
    {"RetainedPage", retained_page},
    {"PublishLine", publish_line},
    {"Receipt", receipt},
    {"Statistics", statistics},
    {"Queries", queries},
    {"Topic", topic},
    {"TopicList", topic_list},
    {"Size", size},
    {"SizeList", size_list},
    {"Erasure", erasure},
    {"Deleted", deleted},
    {"DeletedSeries", deleted_series},
    {"DeletedStatistics", deleted_statistics},
    {"Deletion", deletion},
    {"DeletionList", deletion_list},
    {"Cleared", cleared},
    {"DelayedMessage", delayed_message},
    {"DelayedList", delayed_list},
    {"Cancelled", cancelled},
    {"Worker", worker},
    {"GroupWarning", group_warning},
    {"GroupFigures", group_figures},
    {"Retried", retried},
    {"Group", group},
    {"GroupList", group_list},
    {"GroupPaused", group_paused},
    {"GroupRewound", group_rewound},
    {"GroupDefined", group_defined},
    {"GroupStep", group_step},
    {"GroupRates", group_rates},
    {"Job", job},
    {"JobList", job_list},
    {"JobChange", job_change},
    {"JobsChanged", jobs_changed},
    {"Discarded", discarded},
    {"Taken", taken},
    {"Settled", settled},
    {"Identity", identity},
    {"Member", member},
    {"Head", head},
    {"MqttCounts", mqtt_counts},
    {"Connector", connector},
    {"Difference", difference},
    {"EngineStream", engine_stream},
    {"Engine", engine},
    {"Cluster", cluster},
    {"RefusedReload", refused_reload},
    {"AbandonedTopics", abandoned_topics},
    {"Option", option},
    {"OptionList", option_list},
    {"LogLine", log_line},
    {"Reloaded", reloaded},
    {"Forgotten", forgotten},
    {"RateInterval", rate_interval},
    {"Disk", disk},
    {"Rates", rates},
    {"Rights", rights},
    {"Session", session},
    {"SessionList", session_list},
    {"Program", program},
    {"ProgramList", program_list},
    {"MissingBroker", missing_broker},
    {"Kicked", kicked},
    {"Refusal", refusal},
    {"RefusalList", refusal_list},
    {"User", user},
    {"Right", right},
    {"UserList", user_list},
    {"UserChange", user_change},
    {"Changed", changed},
    {"Removed", removed},
    {0},
};
