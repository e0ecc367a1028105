#include "server/drivers/http/revision_page.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/json/write.h"
#include "base/mem.h"
#include "base/os/clock.h"

enum {
    SECONDS_DIGITS_MAX = 12,
    LOOKUPS_MAX = 64,    /* the page needs no authentication, and each lookup reads every row */
    FUTURE_MS_MAX = 5000 /* a client whose clock is ahead by no more than this means "now" */
};

struct lookup {
    struct node_read read;
    struct revision_page *page;
    struct http_request *request; /* NULL: the client went away */
    uint64_t unix_ms;
    struct time_stamp now;
    bool clocks_differ;
    struct kv_view *view;
    struct time_answer answer;
    err_t err;
};

static const char *const errors[] = {
    [TIME_NOT_RECORDED] = "no times were recorded then (import, restore, forced new cluster, etcd or an older orlop)",
    [TIME_CLOCK_STEP] = "the cluster's clock was stepped, and it skipped that time or showed it twice",
    [TIME_COMPACTED] = "the history of that time has been compacted",
    [TIME_FUTURE] = "that time is in the future by this member's clock",
};

/* `error` may be NULL. */
static void reply(struct http_request *r, int64_t revision, uint64_t now_ms, bool before_cluster, const char *error)
{
    struct buf body = {0};

    json_begin_object(&body, NULL);
    json_write_int(&body, "revision", revision);
    json_write_uint(&body, "now_ms", now_ms);
    if (before_cluster)
        json_write_bool(&body, "before_cluster", true);
    if (error != NULL)
        json_write_text(&body, "error", error);
    json_end_object(&body);
    http_reply(r, 200, "application/json", "Cache-Control: no-store\r\n", buf_bytes(&body));
    buf_deinit(&body);
}

static void reply_error(struct http_request *r, const char *error)
{
    reply(r, 0, clock_unix_ms(), false, error);
}

static void reply_answer(struct http_request *r, const struct time_answer *a, bool clocks_differ)
{
    const bool is_known = a->verdict == TIME_KNOWN || a->verdict == TIME_BEFORE_CLUSTER;
    char error[256];

    if (is_known && clocks_differ) {
        snprintf(error, sizeof error,
                 "the members' clocks differ by more than a second; synchronize them (if the leader's clock was right, "
                 "the revision was %" PRId64 ")",
                 a->revision);
        reply_error(r, error);
    } else if (is_known) {
        reply(r, a->revision, clock_unix_ms(), a->verdict == TIME_BEFORE_CLUSTER, NULL);
    } else if (a->verdict == TIME_OTHER_CLOCK) {
        snprintf(error, sizeof error,
                 "the clock that recorded that time differs from this member's clock now (if it was right, the "
                 "revision was %" PRId64 ")",
                 a->revision);
        reply_error(r, error);
    } else {
        reply_error(r, errors[a->verdict]);
    }
}

/* `error` NULL: there is an answer. */
static void finish(struct lookup *l, const char *error)
{
    if (l->request != NULL && error != NULL)
        reply_error(l->request, error);
    else if (l->request != NULL)
        reply_answer(l->request, &l->answer, l->clocks_differ);
    l->page->lookups--;
    kv_view_unref(l->view);
    mem_free(l);
}

static void find(void *ctx)
{
    struct lookup *l = ctx;

    l->err = revision_times_find(l->view, &l->now, l->unix_ms, &l->answer);
}

static void found(void *ctx)
{
    struct lookup *l = ctx;

    finish(l, l->err == OK ? NULL : err_text(l->err));
}

/* Any member may have led, and the stamps of two leaders are not compared. */
static bool any_clock_differs(const struct revision_page *page)
{
    const struct cluster_info *c = node_cluster(page->node);
    struct peer_stats peer;

    for (size_t i = 0; page->peers != NULL && i < c->member_count; i++)
        if (!c->members[i].is_learner && peers_stats_of(page->peers, c->members[i].id, &peer) && peer.clock_differs)
            return true;
    return false;
}

static void read_done(struct node_read *read, enum status status)
{
    struct lookup *l = LIST_ENTRY(read, struct lookup, read);

    if (status != STATUS_OK || l->request == NULL) {
        finish(l, status_text(status));
        return;
    }
    l->now = node_stamp_now(l->page->node);
    l->clocks_differ = any_clock_differs(l->page);
    l->view = kv_view_ref(node_view(l->page->node));
    runtime_offload(l->page->runtime, find, found, l);
}

static void client_gone(struct http_request *r)
{
    ((struct lookup *)r->handler_state)->request = NULL;
}

static void start_lookup(struct revision_page *page, struct http_request *r, uint64_t unix_ms)
{
    struct lookup *l = mem_alloc(sizeof *l);
    const uint64_t now_ms = clock_unix_ms();
    const bool means_now = unix_ms > now_ms && unix_ms <= now_ms + FUTURE_MS_MAX;

    *l = (struct lookup){.read.done = read_done, .page = page, .request = r, .unix_ms = means_now ? now_ms : unix_ms};
    r->handler_state = l;
    r->gone = client_gone;
    page->lookups++;
    if (node_reads_now(page->node))
        read_done(&l->read, STATUS_OK);
    else
        node_read(page->node, &l->read);
}

static bool parse_time(const struct http_request *r, uint64_t *unix_ms)
{
    bool in_ms, in_s;
    const struct bytes ms = http_query_value(r, "time_ms", &in_ms), s = http_query_value(r, "time", &in_s);
    const struct bytes text = in_ms ? ms : s;
    uint64_t value = 0;

    if (!(in_ms || in_s) || text.len == 0 || text.len > SECONDS_DIGITS_MAX + (in_ms ? 3 : 0))
        return false;
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] < '0' || text.data[i] > '9')
            return false;
        value = value * 10 + (uint64_t)(text.data[i] - '0');
    }
    *unix_ms = in_ms ? value : value * 1000;
    return true;
}

void revision_page_serve(struct revision_page *page, struct http_request *r)
{
    uint64_t unix_ms;

    if (!parse_time(r, &unix_ms))
        http_reply(r, 400, "text/plain; charset=utf-8", "",
                   BYTES_LIT("missing parameter: ?time=SECONDS (Unix time)\n"));
    else if (unix_ms == 0) /* orlopctl doctor recognizes orlop by this request, which must not need a quorum */
        reply_error(r, "the time must be after 1970-01-01T00:00:00Z");
    else if (page->node == NULL)
        reply_error(r, "this member is starting");
    else if (page->lookups >= LOOKUPS_MAX)
        reply_error(r, status_text(STATUS_TOO_MANY_REQUESTS));
    else
        start_lookup(page, r, unix_ms);
}
