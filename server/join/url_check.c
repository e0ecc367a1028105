#include "server/join/url_check.h"

#include <stdio.h>

#include "base/mem.h"
#include "base/min.h"

#define CHECK_ASK_BIT (UINT64_C(1) << 63) /* a joiner on the same transport never counts this far */

enum { CHECKS_MAX = 64, ERROR_BYTES = 256, VALID_MS = 10000 };

struct check {
    char *url; /* NULL: the slot is free */
    uint64_t nonce;
    uint64_t ask_id; /* 0: no request is under way */
    uint64_t used_ms, valid_until_ms;
    char error[ERROR_BYTES];
};

struct url_checks {
    struct buf request;
    struct join_transport transport;
    uint64_t timeout_ms, asked;
    struct check checks[CHECKS_MAX];
};

/* A new check replaces the least recently used one. */
static struct check *check_of(struct url_checks *c, uint64_t nonce, const char *url)
{
    struct check *oldest = c->checks;

    for (struct check *k = c->checks; k < c->checks + CHECKS_MAX; k++) {
        if (k->url != NULL && k->nonce == nonce && strcmp(k->url, url) == 0)
            return k;
        if (k->url == NULL || k->used_ms < oldest->used_ms)
            oldest = k;
    }
    mem_free(oldest->url);
    *oldest = (struct check){.url = mem_strdup(url), .nonce = nonce};
    return oldest;
}

const char *url_checks_first_failure(struct url_checks *c, uint64_t now_ms, const struct join_request *q,
                                     const char **error)
{
    for (size_t i = 0; i < q->url_count; i++) {
        struct check *k = check_of(c, q->from.nonce, q->urls[i]);

        k->used_ms = now_ms;
        if (now_ms < k->valid_until_ms)
            continue;
        if (k->ask_id == 0) {
            k->ask_id = CHECK_ASK_BIT | ++c->asked;
            c->transport.ask(c->transport.ctx, k->url, k->ask_id, buf_bytes(&c->request), c->timeout_ms);
        }
        *error = k->error;
        return k->url;
    }
    return NULL;
}

static void take_result(struct check *k, uint64_t now_ms, int http_status, struct bytes body)
{
    struct arena arena = {0};
    struct join_response r;

    k->ask_id = 0;
    k->error[0] = '\0';
    if (http_status == 0)
        snprintf(k->error, sizeof k->error, "%.*s", (int)min_size(body.len, ERROR_BYTES), (const char *)body.data);
    else if (http_status != 200 || !join_response_decode(&arena, body, &r))
        snprintf(k->error, sizeof k->error, "another server responds there, with HTTP %d", http_status);
    else if (r.from.nonce != k->nonce)
        snprintf(k->error, sizeof k->error, "another process, named %s, responds there", r.from.name);
    else
        k->valid_until_ms = now_ms + VALID_MS;
    arena_deinit(&arena);
}

bool url_checks_answered(struct url_checks *c, uint64_t now_ms, uint64_t ask_id, int http_status, struct bytes body)
{
    if ((ask_id & CHECK_ASK_BIT) == 0)
        return false;
    for (struct check *k = c->checks; k < c->checks + CHECKS_MAX; k++)
        if (k->ask_id == ask_id)
            take_result(k, now_ms, http_status, body);
    return true;
}

struct url_checks *url_checks_new(const struct join_request *own, struct join_transport transport, uint64_t timeout_ms)
{
    struct url_checks *c = mem_zalloc(sizeof *c);

    join_request_encode(own, &c->request);
    c->transport = transport;
    c->timeout_ms = timeout_ms;
    return c;
}

void url_checks_free(struct url_checks *c)
{
    for (struct check *k = c->checks; k < c->checks + CHECKS_MAX; k++)
        mem_free(k->url);
    buf_deinit(&c->request);
    mem_free(c);
}
