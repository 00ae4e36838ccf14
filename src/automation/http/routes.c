/* routes.c - describes the routes of this layer, in the notation of front/http/openapi/api.h. */
#include "automation/http/routes.h"

#include "front/http/openapi/api.h"

#define SECTION_KIND "alarm, republish or hook"
#define SECTION_NAME "the name of the section"

/* ---- operations ---- */

static const struct api_field section_headers[] = {
    {"If-Match?", "string", "the ETag of the version that the change replaces"},
    {"If-None-Match?", "string", "*: refuse if the shared section exists"},
    {0},
};

static const struct api_field section_tag[] = {
    {"ETag?", "string", "the version of the shared section"},
    {0},
};

static const struct api_operation operations[] = {
    {
        .route   = "GET /alarms",
        .id      = "listAlarms",
        .query   = &http_alarms_params,
        .answers = JSON_ANSWER("a page of the alarms that are on", "AlarmList"),
    },
    {
        .route     = "POST /alarms/{name}",
        .id        = "muteAlarm",
        .path      = "/alarms/{name}/mute",
        .summary   = "keep an alarm from notifying for a time",
        .path_help = "the name of the alarm",
        .query     = &http_mute_params,
        .answers   = JSON_ANSWER("the mutes that are now in force", "MuteList"),
    },
    {
        .route     = "DELETE /alarms/{name}",
        .id        = "unmuteAlarm",
        .path      = "/alarms/{name}/mute",
        .summary   = "end the mutes of an alarm",
        .path_help = "the name of the alarm",
        .query     = &http_unmute_params,
        .answers   = JSON_ANSWER("the mutes that are now in force", "MuteList"),
    },
    {
        .route     = "POST /hooks/{name}",
        .id        = "testHook",
        .path      = "/hooks/{name}/test",
        .summary   = "make a hook post a test message",
        .path_help = "the hook's name",
        .body      = API_CONTENT({JSON, "HookSample"}),
        .answers   = JSON_ANSWER("the endpoint has accepted the message", "HookTested"),
    },
    {
        .route   = "GET /section-kinds",
        .id      = "listSectionKinds",
        .answers = JSON_ANSWER("the kinds", "SectionKindList"),
    },
    {
        .route   = "GET /sections",
        .id      = "listSections",
        .answers = JSON_ANSWER("the sections", "SectionList"),
    },
    {
        .route       = "GET /sections/{kind}/{name}",
        .id          = "showSection",
        .path_help   = SECTION_KIND,
        .second_help = SECTION_NAME,
        .answers = API_ANSWERS({"200", "the options", API_CONTENT({JSON, "object"}), section_tag}),
    },
    {
        .route       = "PUT /sections/{kind}/{name}",
        .id          = "putSection",
        .path_help   = SECTION_KIND,
        .second_help = SECTION_NAME,
        .query       = &http_section_change_params,
        .headers     = section_headers,
        .body        = API_CONTENT({JSON, "object"}, {"text/plain", "string"}),
        .answers     = API_ANSWERS(
                {"200", "the section is on disk", API_CONTENT({JSON, "Changed"}), section_tag}),
    },
    {
        .route       = "DELETE /sections/{kind}/{name}",
        .id          = "removeSection",
        .path_help   = SECTION_KIND,
        .second_help = SECTION_NAME,
        .query       = &http_section_change_params,
        .headers     = section_headers,
        .answers     = JSON_ANSWER("the section is removed", "Removed"),
    },
    {0},
};

/* ---- JSON objects ---- */

static const struct api_field alarm_state[] = {
    {"state", "'on'", ""},
    {"since", "time", "when the alarm came on"},
    {"alarm", "string", "the name of its section"},
    {"topic", "string", "the topic of the readings"},
    {"message", "string", "a sentence for people"},
    {"title?", "string", "the name of what the alarm watches"},
    {"link?", "string", "the URL that a notification opens"},
    {"reason?", "'no-data'", "the condition has had no fresh value for too long"},
    {"reminder?", "boolean", "true if the alarm was already on, and this state is a reminder"},
    {"fields?", "string[]", "with fields=1: the fields that the alarm watches; empty for all"},
    {0},
};

static const struct api_field alarm_list[] = {
    {"alarms", "Alarm[]", "sorted by name and topic"},
    {"muted?", "Mute[]", "the mutes in force, if any; each page has all of them"},
    {"next?", "string", "if there may be more: pass it as from"},
    {0},
};

static const struct api_field mute[] = {
    {"alarm", "string", "the name of its section"},
    {"until", "time", "when the mute ends"},
    {"topic?", "string", "a filter; without it, all topics are muted"},
    {0},
};

static const struct api_field mute_list[] = {
    {"muted", "Mute[]", "the mutes that are in force"},
    {0},
};

static const struct api_field hook_sample[] = {
    {"topic?", "string", "the topic of the test message; by default, one that suits the hook"},
    {"body?", "string", "the body of the test message; by default, one that suits the hook"},
    {0},
};

static const struct api_field hook_tested[] = {
    {"status", "integer", "the HTTP status of the endpoint's answer"},
    {0},
};

static const struct api_field section[] = {
    {"kind", "'alarm'|'republish'|'hook'", ""},
    {"name", "string", ""},
    {"source", "'cluster'|'file'",
     "whether the section is shared in the cluster, or is in this broker's file"},
    {"status", "'active'|'overridden'|'broken'|'ignored'",
     "what this broker does with the section"},
    {"version?", "string", "the version of a shared section, for If-Match"},
    {"error?", "string", "why it is broken or ignored"},
    {"options", "object", "strings, and arrays of strings for repeated options"},
    {"text", "string", "the section in the syntax of the configuration file"},
    {0},
};

static const struct api_field section_list[] = {
    {"sections", "Section[]", ""},
    {"not_sharing?", "string", "why this broker runs no shared sections"},
    {0},
};

static const struct api_field section_option[] = {
    {"name", "string", ""},
    {"type", "'text'|'expression'|'path'|'flag'|'count'|'size'|'duration'",
     "a shared section has no path"},
    {"required", "boolean", ""},
    {"repeated", "boolean", "its value may be an array"},
    {"secret", "boolean", "its value is shown as (hidden)"},
    {"default?", "string", ""},
    {"min?", "string", "the lowest value allowed"},
    {"max?", "string", "the highest value allowed"},
    {"help?", "string", "a sentence for a form; a path has none"},
    {0},
};

static const struct api_field section_kind[] = {
    {"kind", "string", ""},
    {"options", "SectionOption[]", ""},
    {0},
};

static const struct api_field section_kind_list[] = {
    {"kinds", "SectionKind[]", ""},
    {0},
};

static const struct api_schema schemas[] = {
    {"Alarm", alarm_state},
    {"AlarmList", alarm_list},
    {"Mute", mute},
    {"MuteList", mute_list},
    {"HookSample", hook_sample},
    {"HookTested", hook_tested},
    {"Section", section},
    {"SectionList", section_list},
    {"SectionOption", section_option},
    {"SectionKind", section_kind},
    {"SectionKindList", section_kind_list},
    {0},
};

static const struct http_route routes[] = {
#define ROUTE ROUTE_ROW
#include "automation/http/routes.def"
#undef ROUTE
    {0},
};

const struct route_table automation_routes = {routes, operations, schemas};
