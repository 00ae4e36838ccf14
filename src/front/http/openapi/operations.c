/* operations.c - the headers and answers of each route.  api.h explains the notation. */
#include "front/http/openapi/api.h"

#include "front/http/http.h"
#include "front/http/jobs/jobs.h"

#define GROUP "the name of the work group"

/* The URL or a form may have these parameters, so the description cannot mark them as required. */
#define NEEDS_ID "The parameter `id` is required."
#define NEEDS_ID_OR_LEASES "Either `id` or `leases` is required."
#define NEEDS_START "The parameter `start` is required."

#define TO_READ_DEAD "Dead letters also need the right to subscribe to `$dead/NAME/#`."
#define TO_RETRY_DEAD                                                                              \
    "Dead letters also need the rights to subscribe to `$dead/NAME/#` and to publish to "          \
    "`$again/NAME/#`."
#define IF_PROTECTED                                                                               \
    "With `protect-groups`, only the group's creator and administrators may do this."

/* ---- headers ---- */

static const struct api_field read_headers[] = {
    {"Last-Event-ID?", "string", "with SSE: a cursor that overrides the start"},
    {0},
};

static const struct api_field publish_headers[] = {
    {"Content-Encoding?", "string", "how the body is compressed"},
    {"Hearsay-Retain?", "0..1", "1 makes the message the retained message of its topic"},
    {"Idempotency-Key?", "string", "repeating the publish with this key stores nothing"},
    {"Hearsay-Expire?", "string", "the duration after which the message expires"},
    {"Hearsay-Delay?", "string", "publish it after this duration"},
    {"Hearsay-At?", "time", "publish it at this time"},
    {"Hearsay-Lamport?", "integer", "the client's Lamport time; the message gets a later one"},
    {"Hearsay-After?", "string", "order it after the messages that this cursor covers"},
    {0},
};

static const struct api_field condition_headers[] = {
    {"If-None-Match?", "string", "answer 304 if this is the ETag of the newest message"},
    {"If-Match?", "string", "answer 412 unless this is the ETag of the newest message"},
    {0},
};

static const struct api_field cursor_headers[] = {
    {"Hearsay-Cursor?", "string", "where to continue reading; absent above 8 KiB"},
    {0},
};

static const struct api_field latest_headers[] = {
    {"Hearsay-Id", "string", "the id of the message"},
    {"ETag", "string", "the id in quotes"},
    {"Hearsay-Lamport", "integer", "its Lamport time"},
    {"Hearsay-Origin?", "string", "the broker that accepted it"},
    {"Hearsay-Time", "time", "when that broker accepted it"},
    {"Hearsay-Cursor?", "string", "where to continue reading; absent above 8 KiB"},
    {0},
};

/* ---- answers ---- */

static const struct api_answer read_answers[] = {
    {"200", "a page, or an endless SSE or NDJSON response if Accept asks for one",
     API_CONTENT({JSON, "Page"}, {NDJSON, "Message|StreamPosition"},
                 {"text/event-stream", "string"}),
     cursor_headers},
    {"204", "no message arrived in time", NULL, cursor_headers},
    {0},
};

static const struct api_answer topics_answers[] = {
    {"200", "the list of topics; with filter, a page or a subscription",
     API_CONTENT({JSON, "TopicList|Page"}, {NDJSON, "Message|StreamPosition"},
                 {"text/event-stream", "string"}),
     cursor_headers},
    {"204", "no message arrived in time", NULL, cursor_headers},
    {0},
};

static const struct api_answer publish_answers[] = {
    ANSWER("200", "delivered but not stored; for NDJSON, an answer to each line", {JSON, "Receipt"},
           {NDJSON, "Receipt|Problem"}),
    ANSWER("201", "stored with the requested copies", {JSON, "Receipt"}),
    ANSWER("202", "stored, but too few copies were confirmed in time", {JSON, "Receipt"}),
    {0},
};

static const struct api_answer lines_answers[] = {
    ANSWER("200", "an answer to each line, in their order", {NDJSON, "Receipt|Problem"}),
    {0},
};

static const struct api_answer latest_answers[] = {
    {"200",
     "the body, with its type, Hearsay-Meta-* headers, and the ce-* headers of a converted "
     "CloudEvent",
     API_CONTENT({"*/*", "bytes"}), latest_headers},
    {"304", "there is no newer message", NULL, latest_headers},
    {0},
};

static const struct api_answer take_answers[] = {
    ANSWER("200", "the leased messages", {JSON, "Taken"}),
    {"204", "no message arrived in time", NULL, NULL},
    {0},
};

static const struct api_answer root_answers[] = {
    {"101", "the connection now carries MQTT over WebSocket", NULL, NULL},
    ANSWER("200", "the broker is ready", {"text/plain", "string"}, {"text/html", "string"}),
    {"304", "the cached copy is current", NULL, NULL},
    ANSWER("421", "the name is not in allowed-hosts", {"application/problem+json", "Problem"},
           {"text/html", "string"}),
    ANSWER("503", "the broker is not ready", {"application/problem+json", "Problem"},
           {"text/html", "string"}),
    {0},
};

static const struct api_answer ready_answers[] = {
    {"101", "the connection now carries MQTT over WebSocket", NULL, NULL},
    ANSWER("200", "the broker is ready", {"text/plain", "string"}),
    {0},
};

static const struct api_answer file_answers[] = {
    ANSWER("200", "the file", {"*/*", "bytes"}),
    {"304", "the cached copy is current", NULL, NULL},
    {0},
};

static const struct api_answer upgrade_answers[] = {
    {"101", "the connection now carries the other protocol", NULL, NULL},
    {0},
};

/* ---- operations ---- */

const struct api_operation api_operations[] = {
    {
        .route     = "GET /topics/{filter}",
        .id        = "readMessages",
        .path      = "/topics/{topic}",
        .path_help = FILTER,
        .query     = &http_poll_params,
        .headers   = read_headers,
        .answers   = read_answers,
    },
    {
        .route     = "POST /topics/{topic}",
        .id        = "publish",
        .summary   = "publish the body, with its Content-Type and all Hearsay-Meta-* headers",
        .note      = "With the type `application/x-ndjson`, each line of the body is a message.",
        .path_help = "the topic",
        .query     = &http_publish_params,
        .headers   = publish_headers,
        .body      = API_CONTENT({"application/octet-stream", "bytes"}, {"*/*", "bytes"}),
        .answers   = publish_answers,
    },
    {
        .route      = "GET /topics",
        .id         = "listTopics",
        .query      = &http_topics_params,
        .more_query = &http_filters_params,
        .headers    = read_headers,
        .answers    = topics_answers,
    },
    {
        .route   = "POST /read",
        .id      = "readWithForm",
        .note    = "The parameter `filter` is required.",
        .query   = &http_filters_params,
        .headers = read_headers,
        .answers = read_answers,
    },
    {
        .route   = "POST /topics",
        .id      = "publishLines",
        .summary = "publish many messages, each given as a line of JSON",
        .query   = &http_publish_params,
        .body    = API_CONTENT({NDJSON, "PublishLine"}),
        .answers = lines_answers,
    },
    {
        .route     = "DELETE /topics/{filter}",
        .id        = "deleteMessages",
        .path      = "/topics/{topic}",
        .path_help = FILTER,
        .query     = &http_delete_params,
        .answers   = JSON_ANSWER("the progress at each broker", "Deleted"),
    },
    {
        .route   = "DELETE /topics",
        .id      = "deleteMessagesById",
        .query   = &http_delete_ids_params,
        .answers = JSON_ANSWER("the progress at each broker", "Deleted"),
    },
    {
        .route   = "GET /deletions",
        .id      = "listDeletions",
        .answers = JSON_ANSWER("the deletions", "DeletionList"),
    },
    {
        .route     = "GET /latest/{topic}",
        .id        = "readLatest",
        .summary   = "the newest message of a topic, as it was sent",
        .path_help = "the topic",
        .query     = &http_latest_params,
        .headers   = condition_headers,
        .answers   = latest_answers,
    },
    {
        .route   = "GET /latest",
        .id      = "readLatestOfTopics",
        .query   = &http_values_params,
        .answers = JSON_ANSWER("the newest messages", "LatestList"),
    },
    {
        .route     = "GET /retained/{filter}",
        .id        = "readRetained",
        .path_help = FILTER,
        .query     = &http_retained_params,
        /* With the media types of a watch, programs with generated types would not compile. */
        .answers = JSON_ANSWER("a page of retained messages; with watch, an endless NDJSON or SSE "
                               "response instead",
                               "RetainedPage"),
    },
    {
        .route     = "DELETE /retained/{filter}",
        .id        = "clearRetained",
        .path_help = FILTER,
        .query     = &http_clear_params,
        .answers   = JSON_ANSWER("the number of messages", "Cleared"),
    },
    {
        .route     = "GET /delayed/{filter}",
        .id        = "listDelayed",
        .path      = "/delayed/{filter_or_id}",
        .summary   = "the delayed messages that are waiting to be published",
        .path_help = FILTER,
        .query     = &http_delayed_params,
        .answers   = JSON_ANSWER("up to 1000 messages", "DelayedList"),
    },
    {
        .route     = "DELETE /delayed/{id}",
        .id        = "cancelDelayed",
        .path      = "/delayed/{filter_or_id}",
        .path_help = "the id from the message's receipt",
        .answers   = JSON_ANSWER("the message is cancelled", "Cancelled"),
    },
    {
        .route     = "GET /messages/{id}",
        .id        = "readMessage",
        .path_help = "the id of the message",
        .answers   = JSON_ANSWER("the message", "Message"),
    },
    {
        .route   = "GET /groups",
        .id      = "listGroups",
        .answers = JSON_ANSWER("the groups that the user may read", "GroupList"),
    },
    {
        .route     = "GET /groups/{name}",
        .id        = "showGroup",
        .path_help = GROUP,
        .answers   = JSON_ANSWER("the group", "Group"),
    },
    {
        .route     = "GET /groups/{name}",
        .id        = "listJobs",
        .path      = "/groups/{name}/jobs",
        .summary   = "a page of the group's jobs",
        .note      = TO_READ_DEAD,
        .path_help = GROUP,
        .query     = &http_jobs_params,
        .answers   = JSON_ANSWER("the jobs", "JobList"),
    },
    {
        .route       = "GET /groups/{name}",
        .id          = "showJob",
        .path        = "/groups/{name}/jobs/{id}",
        .summary     = "the job with this id, and its state",
        .note        = TO_READ_DEAD,
        .path_help   = GROUP,
        .second_help = "the id of the job's message",
        .answers     = JSON_ANSWER("the job", "Job"),
    },
    {
        .route     = "GET /groups/{name}",
        .id        = "showGroupRates",
        .path      = "/groups/{name}/rates",
        .summary   = "the backlog and the results of the last hour",
        .path_help = GROUP,
        .answers   = JSON_ANSWER("the figures of all brokers", "GroupRates"),
    },
    {
        .route     = "POST /groups/{name}",
        .id        = "defineGroup",
        .summary   = "create or change a work group",
        .path_help = GROUP,
        .query     = &http_group_call_params,
        .only      = "topic,start,lease,attempts,max-deliver,retry,in_flight,per_worker,ordered_by,"
                     "alarm_dead,alarm_after",
        .answers   = JSON_ANSWER("the definition is on disk", "GroupDefined"),
    },
    {
        .route     = "POST /groups/{name}",
        .id        = "pauseGroup",
        .path      = "/groups/{name}/pause",
        .summary   = "stop handing out messages",
        .path_help = GROUP,
        .answers   = JSON_ANSWER("the change is on disk", "GroupPaused"),
    },
    {
        .route     = "POST /groups/{name}",
        .id        = "resumeGroup",
        .path      = "/groups/{name}/resume",
        .summary   = "end a pause",
        .path_help = GROUP,
        .answers   = JSON_ANSWER("the change is on disk", "GroupPaused"),
    },
    {
        .route     = "POST /groups/{name}",
        .id        = "rewindGroup",
        .path      = "/groups/{name}/rewind",
        .summary   = "forget the progress, and begin again from the given start",
        .note      = IF_PROTECTED " " NEEDS_START,
        .path_help = GROUP,
        .query     = &http_group_call_params,
        .only      = "start",
        .answers   = JSON_ANSWER("the change is on disk", "GroupRewound"),
    },
    {
        .route     = "POST /groups/{name}",
        .id        = "previewRewind",
        .path      = "/groups/{name}/preview-rewind",
        .summary   = "count the unfinished messages that a rewind would skip",
        .note      = NEEDS_START,
        .path_help = GROUP,
        .query     = &http_group_call_params,
        .only      = "start",
        .answers   = JSON_ANSWER("nothing has changed", "GroupRewound"),
    },
    {
        .route     = "POST /groups/{name}",
        .id        = "retryDeadLetters",
        .path      = "/groups/{name}/retry-dead",
        .summary   = "send the present dead letters back to their group",
        .note      = TO_RETRY_DEAD,
        .path_help = GROUP,
        .answers   = JSON_ANSWER("the jobs are stored again", "Retried"),
    },
    {
        .route     = "POST /groups/{name}",
        .id        = "discardDeadLetters",
        .path      = "/groups/{name}/discard-dead",
        .summary   = "discard the present dead letters",
        .note      = TO_READ_DEAD " " IF_PROTECTED,
        .path_help = GROUP,
        .answers   = JSON_ANSWER("the letters no longer count as dead", "Discarded"),
    },
    {
        .route     = "POST /groups/{name}",
        .id        = "cancelJobs",
        .path      = "/groups/{name}/cancel",
        .summary   = "cancel unfinished jobs",
        .note      = IF_PROTECTED " " NEEDS_ID,
        .path_help = GROUP,
        .query     = &http_group_call_params,
        .only      = "id",
        .answers   = JSON_ANSWER("the changes are on disk", "JobsChanged"),
    },
    {
        .route     = "POST /groups/{name}",
        .id        = "retryJobs",
        .path      = "/groups/{name}/retry",
        .summary   = "retry failed jobs now, or send their dead letters back",
        .note      = TO_RETRY_DEAD " " NEEDS_ID,
        .path_help = GROUP,
        .query     = &http_group_call_params,
        .only      = "id",
        .answers   = JSON_ANSWER("the changes are on disk", "JobsChanged"),
    },
    {
        .route     = "POST /groups/{name}",
        .id        = "discardJobs",
        .path      = "/groups/{name}/discard",
        .summary   = "discard the dead letters of chosen jobs",
        .note      = TO_READ_DEAD " " IF_PROTECTED " " NEEDS_ID,
        .path_help = GROUP,
        .query     = &http_group_call_params,
        .only      = "id",
        .answers   = JSON_ANSWER("the changes are on disk", "JobsChanged"),
    },
    {
        .route     = "POST /groups/{name}",
        .id        = "takeMessages",
        .path      = "/groups/{name}/take",
        .summary   = "wait for messages, and lease them",
        .path_help = GROUP,
        .query     = &http_group_call_params,
        .only      = "limit,wait,hold,grace,own_address,worker",
        .answers   = take_answers,
    },
    {
        .route     = "POST /groups/{name}",
        .id        = "finishMessages",
        .path      = "/groups/{name}/done",
        .summary   = "finish leased messages",
        .note      = NEEDS_ID_OR_LEASES,
        .path_help = GROUP,
        .query     = &http_group_call_params,
        .only      = "id,leases,lease_token,attempt",
        .answers   = JSON_ANSWER("the number of messages", "Settled"),
    },
    {
        .route     = "POST /groups/{name}",
        .id        = "failMessages",
        .path      = "/groups/{name}/fail",
        .summary   = "give messages back as a failed attempt",
        .note      = NEEDS_ID_OR_LEASES,
        .path_help = GROUP,
        .query     = &http_group_call_params,
        .only      = "id,leases,lease_token,attempt,delay,reason,final",
        .answers   = JSON_ANSWER("the number of messages", "Settled"),
    },
    {
        .route     = "POST /groups/{name}",
        .id        = "postponeMessages",
        .path      = "/groups/{name}/later",
        .summary   = "give messages back without using up an attempt",
        .note      = NEEDS_ID_OR_LEASES,
        .path_help = GROUP,
        .query     = &http_group_call_params,
        .only      = "id,leases,lease_token,attempt,delay",
        .answers   = JSON_ANSWER("the number of messages", "Settled"),
    },
    {
        .route     = "POST /groups/{name}",
        .id        = "extendLeases",
        .path      = "/groups/{name}/extend",
        .summary   = "give messages a new lease from now on, by default as long as the group's",
        .note      = NEEDS_ID_OR_LEASES,
        .path_help = GROUP,
        .query     = &http_group_call_params,
        .only      = "id,leases,lease_token,attempt,lease",
        .answers   = JSON_ANSWER("the number of messages", "Settled"),
    },
    {
        .route     = "DELETE /groups/{name}",
        .id        = "removeGroup",
        .note      = IF_PROTECTED,
        .path_help = GROUP,
        .answers   = JSON_ANSWER("the group is removed", "Removed"),
    },
    {
        .route   = "GET /cluster",
        .id      = "showCluster",
        .summary = "the state of this broker, and the members and the coordinator of its cluster",
        .answers = JSON_ANSWER("the cluster as this broker sees it", "Cluster"),
    },
    {
        .route     = "DELETE /cluster/{member}",
        .id        = "forgetMember",
        .summary   = "remove a member from the cluster",
        .path_help = "the member's address, as host:port",
        .answers   = JSON_ANSWER("the member is forgotten", "Forgotten"),
    },
    {
        .route   = "GET /sessions",
        .id      = "listSessions",
        .query   = &http_sessions_params,
        .answers = JSON_ANSWER("a part of the sessions", "SessionList"),
    },
    {
        .route     = "DELETE /sessions/{id}",
        .id        = "kickClient",
        .path_help = "the client id",
        .query     = &http_kick_params,
        .answers   = JSON_ANSWER("the client is no longer connected", "Kicked"),
    },
    {
        .route   = "GET /programs",
        .id      = "listPrograms",
        .summary = "the clients that publish and read over HTTP and JSON sockets, with their rates "
                   "and lag",
        .query   = &http_programs_params,
        .answers = JSON_ANSWER("the programs, the busiest first", "ProgramList"),
    },
    {
        .route   = "GET /refusals",
        .id      = "listRefusals",
        .query   = &http_refusals_params,
        .answers = JSON_ANSWER("the refusals, the newest first", "RefusalList"),
    },
    {
        .route   = "GET /rights",
        .id      = "showRights",
        .answers = JSON_ANSWER("the rights of the caller", "Rights"),
    },
    {
        .route   = "GET /rates",
        .id      = "listRates",
        .answers = JSON_ANSWER("the recent load", "Rates"),
    },
    {
        .route   = "GET /sizes",
        .id      = "listSizes",
        .query   = &http_sizes_params,
        .answers = JSON_ANSWER("the sums", "SizeList"),
    },
    {
        .route   = "GET /config",
        .id      = "listOptions",
        .answers = JSON_ANSWER("the options, without secrets", "OptionList"),
    },
    {
        .route   = "POST /reload",
        .id      = "reload",
        .answers = JSON_ANSWER("the broker has accepted all files", "Reloaded"),
    },
    {
        .route   = "POST /reload/shrink-statistics",
        .id      = "reloadAndShrinkStatistics",
        .answers = JSON_ANSWER("the broker has accepted all files", "Reloaded"),
    },
    {
        .route   = "GET /users",
        .id      = "listUsers",
        .answers = JSON_ANSWER("the users", "UserList"),
    },
    {
        .route     = "GET /users/{name}",
        .id        = "checkRight",
        .path_help = "the user's name",
        .query     = &http_user_check_params,
        .answers   = JSON_ANSWER("the decision", "Right"),
    },
    {
        .route     = "POST /users/{name}",
        .id        = "changeUser",
        .path_help = "the user's name",
        .body      = API_CONTENT({JSON, "UserChange"}),
        .answers   = JSON_ANSWER("the change is on disk", "Changed"),
    },
    {
        .route     = "DELETE /users/{name}",
        .id        = "removeUser",
        .path_help = "the user's name",
        .answers   = JSON_ANSWER("the user is removed", "Removed"),
    },
    {
        .route   = "GET /healthz",
        .id      = "checkHealth",
        .answers = TEXT_ANSWER("the process runs"),
    },
    {
        .route   = "GET /",
        .id      = "showPage",
        .summary = "the web UI for browsers; other clients get the answer of /readyz",
        .answers = root_answers,
    },
    {
        .route     = "GET /page/{file}",
        .id        = "readPageFile",
        .summary   = "a file of the web UI",
        .path_help = "the name of the file",
        .answers   = file_answers,
    },
    {
        .route   = "GET /readyz",
        .id      = "checkReadiness",
        .query   = &http_readyz_params,
        .answers = ready_answers,
    },
    {
        .route   = "GET /metrics",
        .id      = "readMetrics",
        .answers = TEXT_ANSWER("the text format of Prometheus"),
    },
    {
        .route   = "GET /openapi.json",
        .id      = "readDescription",
        .answers = JSON_ANSWER("this description", "object"),
    },
    {
        .route   = "GET /stream",
        .id      = "upgradeToStream",
        .answers = upgrade_answers,
    },
    {
        .route   = "GET /mqtt",
        .id      = "upgradeToMqtt",
        .answers = upgrade_answers,
    },
    {
        .route   = "GET /move",
        .id      = "exportState",
        .answers = JSON_ANSWER("its form may change between releases", "object"),
    },
    {
        .route   = "GET /move/delayed",
        .id      = "exportDelayed",
        .query   = &http_delayed_params,
        .answers = JSON_ANSWER("its form may change between releases", "object"),
    },
    {
        .route   = "POST /move/key-secret",
        .id      = "importKeySecret",
        .body    = API_CONTENT({"text/plain", "string"}),
        .answers = JSON_ANSWER("the secret is in force", "Changed"),
    },
    {
        .route     = "POST /move/groups/{name}",
        .id        = "importProgress",
        .path_help = GROUP,
        .body      = API_CONTENT({"text/plain", "string"}),
        .answers   = JSON_ANSWER("the progress is on disk", "Changed"),
    },
    {
        .route   = "GET /peer",
        .id      = "upgradeToPeer",
        .answers = upgrade_answers,
    },
    {0},
};
