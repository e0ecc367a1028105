/* mirror -- copies a range of keys to another cluster and then every change, in order.
 *
 * The destination gets each revision in one transaction where it fits --max-txn-ops, so that it
 * never shows half of one; whatever ends the program leaves it at a state that the source had. */
#include <inttypes.h>
#include <stdio.h>

#include "base/cli/progress.h"
#include "cmd/orlopctl/batch.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/pieces.h"

enum { REPORT_MS = 30 * 1000 };

struct mirror {
    struct ctl *c;
    struct bytes prefix, instead; /* what leads the keys here, and there */
    struct batch batch;
    int64_t reported_ms;
};

static void copy(struct mirror *m, const struct orlop_kv *kv, bool deleted)
{
    struct batch_change change = {.value = ctl_from(kv->value), .deletes = deleted, .guard = BATCH_ANY};
    struct buf key = {0};

    buf_append_bytes(&key, m->instead);
    buf_append(&key, (const uint8_t *)kv->key.data + m->prefix.len, kv->key.len - m->prefix.len);
    change.key = buf_bytes(&key);
    batch_add(&m->batch, &change);
    buf_deinit(&key);
}

/* Every 30 seconds the number of changes, as etcdctl prints it. */
static void report(struct mirror *m)
{
    if (ctl_now_ms() - m->reported_ms < REPORT_MS)
        return;
    m->reported_ms = ctl_now_ms();
    printf("%" PRIu64 "\n", m->batch.done);
    fflush(stdout);
}

/* Copies what there is and returns the revision that it was. */
static int64_t copy_state(struct mirror *m)
{
    struct progress progress = {.what = "copying"};
    const struct orlop_kv *kv;
    struct pieces p;
    int64_t revision;
    char count[32];

    pieces_open(&p, orlop_with(orlop_get(ctl_client(m->c), ctl_bytes(m->prefix)), ORLOP_PREFIX, 1));
    while ((kv = pieces_next(&p)) != NULL) {
        copy(m, kv, false);
        snprintf(count, sizeof count, "%" PRIu64 " keys", m->batch.done);
        progress_show(&progress, count, -1);
        report(m);
    }
    batch_flush(&m->batch);
    progress_end(&progress);
    revision = p.revision;
    pieces_close(&p);
    return revision;
}

static void follow(struct mirror *m, int64_t from)
{
    struct orlop_request *r = orlop_with(orlop_watch(ctl_client(m->c), ctl_bytes(m->prefix)), ORLOP_PREFIX, 1);
    struct orlop_stream *s = orlop_open(orlop_with(r, ORLOP_REVISION, from), NULL, NULL);

    for (;;) {
        struct orlop_reply *reply = ctl_next(m->c, m->c->client, s, REPORT_MS);
        const struct orlop_event *events;
        size_t count = 0;

        if (reply != NULL && orlop_code(reply) != ORLOP_OK)
            ctl_fail(CTL_ERROR, "%s", orlop_text(reply));
        events = reply == NULL ? NULL : orlop_events(reply, &count);
        for (size_t i = 0; i < count; i++) {
            if (i > 0 && events[i].kv.mod_revision != events[i - 1].kv.mod_revision)
                batch_flush(&m->batch);
            copy(m, &events[i].kv, events[i].type == ORLOP_DELETE);
        }
        batch_flush(&m->batch);
        orlop_reply_free(reply);
        report(m);
    }
}

static struct orlop_client *connect_destination(struct ctl *c, const char *endpoint)
{
    const struct line *l = &c->line;
    const char *ca = line_text(l, "dest-cacert"), *cert = line_text(l, "dest-cert"), *key = line_text(l, "dest-key");
    bool tls = *ca != '\0' || *cert != '\0' || !line_has(l, "dest-insecure-transport");
    struct orlop_options o = {
        ORLOP_OPTIONS,
        .endpoints = ctl_with_scheme(c, endpoint, tls),
        .ca_file = *ca == '\0' ? NULL : ca,
        .cert_file = *cert == '\0' ? NULL : cert,
        .key_file = *key == '\0' ? NULL : key,
        .connect_timeout_ms = (uint64_t)line_ms(l, "dial-timeout"),
        .own_loop = true,
        .start_wait_ms = ctl_start_wait_ms(c),
    };

    ctl_credentials(c, line_text(l, "dest-user"), line_text(l, "dest-password"), &o);
    ctl_set_proxy(&o);
    return ctl_connect(c, o);
}

void ctl_make_mirror(struct ctl *c)
{
    const struct line *l = &c->line;
    struct mirror m = {.c = c, .reported_ms = ctl_now_ms()};
    int64_t from = ctl_revision(c, l, "rev");

    if (l->arg_count != 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "make-mirror takes one destination argument");
    if (line_has(l, "dest-prefix") && line_has(l, "no-dest-prefix"))
        ctl_fail(CTL_BAD_ARGUMENTS,
                 "`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one");
    m.batch = (struct batch){.c = c, .ops_max = batch_ops_max(l), .refused = "cannot write to the destination"};
    m.batch.to = connect_destination(c, l->args[0]);
    m.prefix = bytes_str(line_text(l, "prefix"));
    m.instead = line_has(l, "no-dest-prefix") ? bytes_of(NULL, 0)
                : line_has(l, "dest-prefix")  ? bytes_str(line_text(l, "dest-prefix"))
                                              : m.prefix;
    follow(&m, from > 0 ? from : copy_state(&m) + 1);
}
