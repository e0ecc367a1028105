#include "client/embedded/dead_sessions.h"

enum {
    BATCH = 256, /* concurrent revocations, which share their fsyncs */
    TIMEOUT_MS = 10000,
};

/* Closes the streams. A lease may have expired meanwhile. */
static bool await_revocations(struct orlop_stream **streams, size_t count)
{
    bool all = true;

    for (size_t i = 0; i < count; i++) {
        struct orlop_reply *reply = orlop_next(streams[i], -1);

        all = all && (orlop_code(reply) == ORLOP_OK || orlop_code(reply) == ORLOP_NOT_FOUND);
        orlop_reply_free(reply);
        orlop_close(streams[i]);
    }
    return all;
}

static void revoke_sessions(struct orlop_client *c, const struct orlop_kv *leases, size_t count)
{
    struct orlop_stream *streams[BATCH];
    size_t next = 0, opened;

    do {
        for (opened = 0; next < count && opened < BATCH; next++)
            if (lease_id_is_session(leases[next].lease))
                streams[opened++] = orlop_open(orlop_lease_revoke(c, leases[next].lease), NULL, NULL);
    } while (await_revocations(streams, opened) && next < count);
}

void dead_sessions_revoke(struct orlop_server *s)
{
    const struct orlop_options o = {ORLOP_OPTIONS, .call_timeout_ms = TIMEOUT_MS};
    struct orlop_client *c = orlop_server_client_with(s, &o);
    struct orlop_reply *reply = orlop_call(orlop_leases(c));
    size_t count;
    const struct orlop_kv *leases = orlop_kvs(reply, &count);

    revoke_sessions(c, leases, count);
    orlop_reply_free(reply);
    orlop_client_free(c);
}
