#include "server/start/ask_members.h"

#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/json/read.h"
#include "base/os/clock.h"
#include "base/version.h"
#include "server/apply/member_json.h"
#include "server/drivers/peers/server_peers.h"
#include "server/peers/peers.h"

enum { RETRY_US = 200000 };

/* One request at a time: /members until one responds, then /version and /downgrade/enabled of each. */
struct asking {
    struct runtime *runtime;
    struct peers *peers;
    struct runtime_timer *timer;
    const atomic_int *stop;
    const char **urls; /* of the others */
    size_t url_count, at;
    enum { ASK_MEMBERS, ASK_VERSION, ASK_DOWNGRADE, ASKED } phase;
    uint32_t timeout_ms;
    struct arena *arena;
    struct member_answers *out;
};

static const char *const paths[] = {"/members", "/version", "/downgrade/enabled"};

static void ask(struct asking *a);

static const char *json_text(struct arena *arena, struct bytes body, const char *key)
{
    struct json_object *root = json_read(body);
    const char *text = json_as_text(json_get(root, key));
    const char *copy = NULL;

    if (text != NULL)
        copy = memcpy(arena_alloc(arena, strlen(text) + 1), text, strlen(text) + 1);
    json_read_free(root);
    return copy;
}

static bool take_members(struct asking *a, const struct peers_response *r)
{
    Etcdserverpb__Member **members;
    size_t count;

    if (r->status != 200 || r->cluster_id == 0 || !member_json_list_decode(a->arena, r->body, &members, &count))
        return false;
    a->out->found = true;
    a->out->there =
        (struct existing_cluster){r->cluster_id, members, count, member_json_incarnations(a->arena, r->body, count)};
    return count > 0; /* a member that is replaying its WAL may list nobody yet */
}

static void answered(void *ctx, const struct peers_response *r)
{
    struct asking *a = ctx;
    bool next_phase = false;

    switch (a->phase) {
    case ASK_MEMBERS:
        next_phase = take_members(a, r);
        break;
    case ASK_VERSION:
        a->out->versions[a->at] = r->status == 200 ? json_text(a->arena, r->body, "etcdcluster") : NULL;
        break;
    case ASK_DOWNGRADE:
        a->out->downgrading =
            a->out->downgrading || (r->status == 200 && r->body.len >= 4 && memcmp(r->body.data, "true", 4) == 0);
        break;
    case ASKED:
        return;
    }
    a->at++;
    if (next_phase || a->at == a->url_count) {
        a->at = 0;
        a->phase = a->phase == ASK_MEMBERS && !a->out->found ? ASKED : a->phase + 1;
    }
    ask(a);
}

static void ask(struct asking *a)
{
    struct peers_request q = {.method = "GET", .timeout_ms = a->timeout_ms, .done = answered, .ctx = a};

    if (a->phase == ASKED || a->url_count == 0) {
        runtime_stop(a->runtime, 0);
        return;
    }
    q.url = a->urls[a->at];
    q.path = paths[a->phase];
    peers_request(a->peers, &q);
}

static int by_text(const void *a, const void *b)
{
    return strcmp(*(const char *const *)a, *(const char *const *)b);
}

static void list_urls(struct asking *a, const struct config *c)
{
    size_t count = 0;

    for (size_t i = 0; i < c->initial_member_count; i++)
        count += c->initial_members[i].urls.count;
    a->urls = arena_alloc(a->arena, (count + 1) * sizeof *a->urls);
    for (size_t i = 0; i < c->initial_member_count; i++) {
        const struct config_peer *p = &c->initial_members[i];
        for (size_t u = 0; u < p->urls.count && strcmp(p->name, c->name) != 0; u++)
            a->urls[a->url_count++] = p->urls.items[u];
    }
    qsort(a->urls, a->url_count, sizeof *a->urls, by_text);
    a->out->versions = arena_zalloc(a->arena, (a->url_count + 1) * sizeof *a->out->versions);
    a->out->urls = a->urls;
    a->out->version_count = a->url_count;
}

static void check_stop(void *ctx)
{
    struct asking *a = ctx;

    runtime_timer_set(a->timer, runtime_now_ms(a->runtime) + START_TICK_MS);
    if (*a->stop) {
        a->phase = ASKED;
        runtime_stop(a->runtime, 0);
    }
}

err_t ask_members(struct start *m, const struct config *c, uint32_t timeout_ms, struct member_answers *out)
{
    struct asking a = {.timeout_ms = timeout_ms, .stop = &m->stop, .arena = &m->memory, .out = out};
    struct peers_options transport;
    err_t err = runtime_new(&(struct runtime_options){.logger = m->logger}, &a.runtime);

    *out = (struct member_answers){0};
    if (err != OK)
        return err;
    list_urls(&a, c);
    transport = server_peers_transport_options(
        &(struct server_peers_options){.config = c, .tls = &m->tls, .runtime = a.runtime, .logger = m->logger});
    err = peers_open(&transport, m->why, sizeof m->why, &a.peers);
    if (err == OK) {
        a.timer = runtime_timer_new(a.runtime, check_stop, &a);
        runtime_timer_set(a.timer, runtime_now_ms(a.runtime));
        ask(&a);
        runtime_run(a.runtime);
        runtime_timer_free(a.timer);
        peers_close(a.peers);
    }
    runtime_free(a.runtime);
    return m->stop ? ERR_STOPPED : err;
}

static bool has_responded(const struct member_answers *join, const Etcdserverpb__Member *m)
{
    for (size_t i = 0; i < join->version_count; i++)
        for (size_t u = 0; u < m->n_peerurls; u++)
            if (join->versions[i] != NULL && strcmp(join->urls[i], m->peerurls[u]) == 0)
                return true;
    return false;
}

static bool has_quorum(const struct member_answers *join, const char *name)
{
    size_t voters = 0, running = 0;

    for (size_t i = 0; join->found && i < join->there.count; i++) {
        const Etcdserverpb__Member *m = join->there.members[i];

        voters += !m->islearner;
        running += !m->islearner && (strcmp(m->name, name) == 0 || has_responded(join, m));
    }
    return 2 * running > voters;
}

err_t ask_members_for_quorum(struct start *m, uint32_t timeout_ms, bool *found)
{
    const uint64_t deadline_ms = clock_monotonic_ms() + timeout_ms;

    for (;;) {
        const bool last = clock_monotonic_ms() >= deadline_ms;
        struct member_answers others;
        const err_t err = ask_members(m, m->config, timeout_ms / 2, &others);

        *found = err == OK && has_quorum(&others, m->config->name);
        if (err != OK || *found || others.version_count == 0 || last)
            return err;
        usleep(RETRY_US);
    }
}
