/* session -- lock and elect. liborlop renews the lease and watches the ownership key.
 *
 * However the command ends, the lease is revoked, so that the next waiter need not wait for it to expire. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>

#include "base/encoding/text.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/print/print.h"

enum { ELECTION_TTL = 60 };

struct session {
    struct orlop_stream *hold; /* fails when the lock or leadership is lost */
    struct orlop_bytes key;
    int64_t revision;
};

/* Freeing the client waits for the revocation of the lease. */
static void end(struct ctl *c, const struct session *s)
{
    orlop_close(s->hold);
    orlop_client_free(c->client);
    c->client = NULL;
}

/* False: it had been lost before. */
static bool release(struct ctl *c, const struct session *s)
{
    struct orlop_reply *reply = orlop_call(orlop_release(c->client, s->key, s->revision));
    const bool was_held = orlop_code(reply) != ORLOP_NOT_FOUND;

    orlop_reply_free(reply);
    end(c, s);
    return was_held;
}

static struct session acquire(struct ctl *c, struct orlop_request *r)
{
    struct session s = {.hold = orlop_open(r, NULL, NULL)};
    struct orlop_reply *reply;
    const struct orlop_kv *kv;
    size_t count;

    ctl_catch_signals(c);
    reply = ctl_next(c, c->client, s.hold, -1);
    if (reply == NULL || orlop_code(reply) != ORLOP_OK) {
        end(c, &s);
        ctl_fail_call(reply == NULL ? "context canceled" : orlop_text(reply));
    }
    kv = orlop_kvs(reply, &count);
    s.key = ctl_bytes(arena_copy(&c->arena, ctl_from(kv->key)));
    s.revision = kv->create_revision;
    orlop_reply_free(reply);
    return s;
}

static void print_range(struct ctl *c, const Etcdserverpb__RangeResponse *m)
{
    if (!print_reply(c, &m->base, fields_range)) {
        for (size_t i = 0; i < m->n_kvs; i++)
            print_kv(c, m->kvs[i], true);
    }
    fflush(stdout);
}

/* Prints the key, and holds it until a signal arrives or it is lost. */
static void hold(struct ctl *c, const struct session *s)
{
    const char *why;
    const Etcdserverpb__RangeResponse *m =
        ctl_try(c, orlop_get(c->client, s->key), &etcdserverpb__range_response__descriptor, &why);

    if (m == NULL) {
        end(c, s);
        ctl_fail_call(why);
    }
    print_range(c, m);
    if (ctl_next(c, c->client, s->hold, -1) != NULL) {
        end(c, s);
        ctl_fail(CTL_ERROR, "session expired");
    }
    (void)release(c, s);
}

/* --- lock ------------------------------------------------------------------------------------- */

static int run_locked(struct ctl *c, const struct session *s)
{
    char *name = text_printf(&c->arena, "ETCD_LOCK_KEY=%.*s", (int)s->key.len, (const char *)s->key.data);
    char number[64], *variables[] = {name, number, NULL};
    int status;

    snprintf(number, sizeof number, "ETCD_LOCK_REV=%" PRId64, s->revision);
    fflush(stdout);
    status = ctl_run_guarded(c, c->client, s->hold, c->line.args + 1, variables);
    if (status == CTL_RUN_STOPPED) {
        end(c, s);
        ctl_fail(
            CTL_ERROR,
            "the lock was lost, because its key was deleted or its lease ended; %s was stopped. Check its work, and "
            "raise --ttl if the cluster was unreachable",
            c->line.args[1]);
    }
    if (status < 0) {
        fprintf(stderr, "Error: cannot run %s: %s\n", c->line.args[1], strerror(errno));
        status = CTL_ERROR;
    } else if (status > 0) {
        fprintf(stderr, "Error: exit status %d\n", status);
    }
    return status;
}

void ctl_lock(struct ctl *c)
{
    const int64_t ttl = line_int(&c->line, "ttl");
    struct session s;
    int status;

    if (c->line.arg_count == 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "lock takes a lock name argument and an optional command to execute");
    c->limits_calls = true;
    s = acquire(c, orlop_hold_lock(ctl_client(c), orlop_str(c->line.args[0]), ttl > 0 ? ttl : 60));
    if (c->line.arg_count == 1) {
        hold(c, &s);
        return;
    }
    status = run_locked(c, &s);
    if (!release(c, &s))
        ctl_fail(status != 0 ? (enum ctl_exit)status : CTL_ERROR,
                 "the lock was lost, possibly before %s ended: its key was deleted or its lease ended",
                 c->line.args[1]);
    ctl_end(c, status);
}

/* --- elect ------------------------------------------------------------------------------------ */

/* Prints the current leader, and each later one. */
static void observe(struct ctl *c)
{
    struct orlop_stream *s;
    struct orlop_reply *reply;

    s = orlop_open(orlop_leader(ctl_client(c), orlop_str(c->line.args[0])), NULL, NULL);
    ctl_catch_signals(c);
    while ((reply = ctl_next(c, c->client, s, -1)) != NULL) {
        struct arena arena = {0};

        print_range(c, ctl_decode(&arena, reply, &etcdserverpb__range_response__descriptor));
        arena_deinit(&arena);
        orlop_reply_free(reply);
    }
    orlop_close(s);
}

void ctl_elect(struct ctl *c)
{
    bool listen = line_has(&c->line, "listen");
    size_t args = c->line.arg_count;
    struct session s;

    if (args != 1 && args != 2)
        ctl_fail(CTL_BAD_ARGUMENTS, "elect takes one election name argument and an optional proposal argument");
    if (args == 2 && listen)
        ctl_fail(CTL_BAD_ARGUMENTS, "proposal given but -l is set");
    if (args == 1 && !listen)
        ctl_fail(CTL_BAD_ARGUMENTS, "no proposal argument but -l not set");
    if (listen) {
        observe(c);
        return;
    }
    c->limits_calls = true;
    s = acquire(
        c, orlop_hold_leadership(ctl_client(c), orlop_str(c->line.args[0]), ELECTION_TTL, orlop_str(c->line.args[1])));
    hold(c, &s);
}
