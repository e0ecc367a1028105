/* since -- revisions by time. etcd records no times; an orlop member answers at /orlop/revision
 * (server/drivers/http/revision_page.h). */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/json/read.h"
#include "base/moment.h"
#include "base/os/clock.h"
#include "base/value.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/fail.h"
#include "cmd/orlopctl/http.h"
#include "proto/reason.h"

enum { CLOCKS_DIFFER_MS_MAX = 5000 };

struct lookup {
    struct ctl_time time;
    uint64_t sent_ms, received_ms;
    bool reached; /* a member has responded; its reason is worth more than a connection error */
    bool is_unrecorded;
    char why[400];
};

/* 0: there is no such field, or it is not a positive integer. */
static int64_t positive_field(const struct json_object *object, const char *name)
{
    int64_t value;

    return json_as_int(json_get(object, name), &value) && value > 0 ? value : 0;
}

/* The time was read on this machine's clock, and the member looked it up on the cluster's. */
static int64_t clock_difference_ms(const struct lookup *l, int64_t member_ms)
{
    if (member_ms < (int64_t)l->sent_ms)
        return (int64_t)l->sent_ms - member_ms;
    return member_ms > (int64_t)l->received_ms ? member_ms - (int64_t)l->received_ms : 0;
}

static void take_response(struct lookup *l, const struct json_object *response)
{
    const char *error = json_as_text(json_get(response, "error"));
    const int64_t revision = positive_field(response, "revision"), member_ms = positive_field(response, "now_ms");

    if (!json_has(response, "revision")) {
        if (!l->reached)
            snprintf(l->why, sizeof l->why, "this server keeps no times (only orlop does)");
    } else if (clock_difference_ms(l, member_ms) > CLOCKS_DIFFER_MS_MAX) {
        snprintf(l->why, sizeof l->why, "the member's clock and this machine's clock differ by %" PRId64 " s",
                 clock_difference_ms(l, member_ms) / 1000);
    } else if (revision == 0) {
        snprintf(l->why, sizeof l->why, "%s", error != NULL ? error : "the member gave no reason");
        l->is_unrecorded = true;
    } else {
        l->time.revision = revision;
        l->time.before_cluster = json_is_true(json_get(response, "before_cluster"));
    }
    l->reached = true;
}

static void ask(struct ctl *c, const char *endpoint, struct lookup *l)
{
    struct buf page = {0};
    const char *trouble;
    char path[96];

    snprintf(path, sizeof path, "/orlop/revision?time_ms=%" PRIu64, l->time.unix_ms);
    l->sent_ms = clock_unix_ms();
    trouble = http_get(c, endpoint, path, &page);
    l->received_ms = clock_unix_ms();
    if (trouble == NULL) {
        struct json_object *response = json_read(bytes_str((const char *)page.data));

        take_response(l, response);
        json_read_free(response);
    } else if (!l->reached) {
        snprintf(l->why, sizeof l->why, "cannot read /orlop/revision of %s: %s", endpoint, ctl_note_error(trouble));
    }
    buf_deinit(&page);
}

int64_t ctl_revision_now(struct ctl *c)
{
    struct orlop_request *r = orlop_get(ctl_client(c), orlop_str("health"));
    struct orlop_reply *reply = orlop_call(orlop_with(r, ORLOP_TIMEOUT_MS, ctl_timeout_ms(c)));
    int64_t revision;

    if (orlop_code(reply) == ORLOP_PERMISSION_DENIED) { /* the member's local state is enough */
        orlop_reply_free(reply);
        reply = orlop_call(orlop_with(orlop_status(ctl_client(c)), ORLOP_TIMEOUT_MS, ctl_timeout_ms(c)));
    }
    if (orlop_code(reply) != ORLOP_OK)
        ctl_fail(CTL_ERROR, "%s", orlop_text(reply));
    revision = orlop_number(reply, ORLOP_HEADER_REVISION);
    orlop_reply_free(reply);
    return revision;
}

static struct ctl_time look_up(struct ctl *c, const char *text, bool needs_record)
{
    const uint64_t now_ms = clock_unix_ms();
    struct lookup l = {0};
    uint64_t at_ms;
    char when[MOMENT_TEXT_BYTES];

    if (moment_parse(text, now_ms, &at_ms, l.why, sizeof l.why) != OK)
        ctl_fail(CTL_BAD_ARGUMENTS, "%s", l.why);
    l.time.unix_ms = at_ms;
    if (at_ms == now_ms)
        l.time.revision = ctl_revision_now(c);
    for (const char **endpoint = ctl_endpoints(c); *endpoint != NULL && l.time.revision == 0; endpoint++)
        ask(c, *endpoint, &l);
    if (l.time.revision != 0)
        return l.time;
    if (!l.reached)
        ctl_fail(CTL_BAD_CONNECTION, "%s", l.why);
    moment_text(at_ms, when);
    l.time.error = ctl_text(c, "the revision at %s is not known: %s", when, l.why);
    if (l.is_unrecorded && !needs_record)
        return l.time;
    ctl_fail_explained(CTL_ERROR, ctl_text(c, "%s; use %s", l.time.error,
                                           reason_of(l.why) == REASON_COMPACTED ? CTL_BACKUP_ADVICE : "a revision"));
}

struct ctl_time ctl_time_of(struct ctl *c, const char *text)
{
    return look_up(c, text, true);
}

struct ctl_time ctl_time_if_recorded(struct ctl *c, const char *text)
{
    return look_up(c, text, false);
}

int64_t ctl_revision_since(struct ctl *c, const char *text)
{
    return ctl_time_of(c, text).revision + 1;
}

int64_t ctl_revision_of(struct ctl *c, const char *text)
{
    int64_t revision;

    return *text == '\0' ? 0 : value_parse_int(text, &revision) == NULL ? revision : ctl_time_of(c, text).revision;
}

int64_t ctl_revision(struct ctl *c, const struct line *l, const char *flag)
{
    return ctl_revision_of(c, line_text(l, flag));
}
