/* follow -- a range of keys that is kept in memory, as of a revision that is known.
 *
 *   read it, page by page ---> show it ---> watch from the revision behind it ---> change and show it...
 *     ^  ^                                      |
 *     |  +------ compacted, or reconnected -----+
 *     +-- compacted: the pages are of one revision, too
 *
 * What is shown is a view (view.h). An answer holds the one that was shown last and the newest, and
 * finds the differences when somebody wants them: so a slow reader costs no queue, and a range that
 * was read again tells what has gone meanwhile.
 *
 * The watch is not resumed: while the connection was lost the store may have been restored or
 * replaced, and only a new read shows what it holds.
 *
 * Revisions that change nothing here move the view when the server says how far it is. Somebody who
 * waits for one has it asked. */
#include "client/orlop_private.h"

enum { ASK_FIRST_MS = 20, ASK_MAX_MS = 1000 };

struct follow {
    struct view *now;          /* NULL: nothing was read yet */
    struct view *told;         /* by the last answer; NULL: there was none */
    struct view *incoming;     /* what is being read */
    struct orlop_stream *part; /* reads or watches */
    int64_t wanted;            /* somebody waits for this revision; 0: for none */
    uint64_t ask_ms;           /* the server is asked again after so long */
};

static void read_all(struct orlop_stream *s);

/* --- what is shown ---------------------------------------------------------------------------- */

static void tell_wanted(struct client_timer *t)
{
    struct orlop_stream *s = LIST_ENTRY(t, struct orlop_stream, timer);
    struct follow *f = s->state;

    if (view_revision(f->now) >= f->wanted)
        return;
    if (f->part->runner == &run_watch)
        watch_ask_progress(f->part);
    s->timer.due = tell_wanted;
    client_timer_set(s->client->loop, &s->timer, client_now_ms() + f->ask_ms);
    f->ask_ms = f->ask_ms < ASK_MAX_MS ? 2 * f->ask_ms : ASK_MAX_MS;
}

struct orlop_reply *follow_view(struct orlop_stream *s, int64_t revision)
{
    struct follow *f = s->state;

    if (s->ended)
        return reply_copy_error(s->error);
    if (f->now == NULL || (revision > 0 && (f->part->runner != &run_watch || watch_was_interrupted(f->part))))
        return NULL;
    if (view_revision(f->now) >= revision)
        return reply_view(f->now, f->now);
    if (revision > f->wanted || view_revision(f->now) >= f->wanted) {
        f->wanted = revision;
        f->ask_ms = ASK_FIRST_MS;
        tell_wanted(&s->timer);
    }
    return NULL;
}

/* The last thing that a function does. */
static void show(struct orlop_stream *s, bool changed)
{
    struct follow *f = s->state;
    struct view *before = f->told;

    handle_wake_sleepers(s->client, s); /* some may wait for the revision */
    if (!changed || s->ended)
        return;
    f->told = view_ref(f->now);
    if (list_empty(&s->answers))
        run_answer(s, reply_view(before, f->now));
    else
        reply_set_view(LIST_ENTRY(s->answers.next, struct orlop_reply, link), f->now);
    view_unref(before);
}

/* --- watching --------------------------------------------------------------------------------- */

/* True: it is over, or begins again. */
static bool failed(struct orlop_stream *s, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct follow *f = s->state;

    if (reply->code == ORLOP_OK)
        return false;
    f->part = NULL;
    run_stop(part);
    if (reply->code == ORLOP_OUT_OF_RANGE) {
        orlop_reply_free(reply);
        read_all(s);
    } else {
        run_end(s, reply);
    }
    return true;
}

static void changed(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    struct follow *f = s->state;
    int64_t revision = reply->numbers[ORLOP_HEADER_REVISION];
    size_t count;
    const struct orlop_event *events = orlop_events(reply, &count);

    if (failed(s, part, reply))
        return;
    for (size_t i = 0; i < count; i++) {
        const struct orlop_event *e = &events[i];
        if (e->type == ORLOP_PUT)
            view_put(&f->now, &e->kv);
        else
            view_delete(&f->now, e->kv.key);
        revision = e->kv.mod_revision; /* the server may be further than its events */
    }
    if (revision > view_revision(f->now))
        view_set_revision(&f->now, revision);
    orlop_reply_free(reply);
    show(s, count > 0);
}

static struct orlop_request *in_range(const struct orlop_stream *s, struct orlop_request *r)
{
    struct bytes end = pb_bytes(s->request->m.follow.end);

    return end.len == 0 ? r : orlop_until(r, (struct orlop_bytes){end.data, end.len});
}

static struct orlop_bytes key_of(const struct orlop_stream *s)
{
    struct bytes key = pb_bytes(s->request->m.follow.key);

    return (struct orlop_bytes){key.data, key.len};
}

static void watch(struct orlop_stream *s)
{
    struct follow *f = s->state;
    struct orlop_request *r = in_range(s, orlop_watch(s->client, key_of(s)));

    orlop_with(orlop_with(r, ORLOP_REVISION, view_revision(f->now) + 1), ORLOP_PROGRESS, 1);
    r->no_resume = true;
    f->part = run_part(s, r, &run_watch, changed);
}

/* --- reading ---------------------------------------------------------------------------------- */

static void page(void *ctx, struct orlop_stream *part, struct orlop_reply *reply)
{
    struct orlop_stream *s = ctx;
    struct follow *f = s->state;
    bool more = reply->more;

    if (failed(s, part, reply))
        return;
    for (size_t i = 0; i < reply->kv_count; i++)
        view_put(&f->incoming, &reply->kvs[i]);
    view_set_revision(&f->incoming, reply->numbers[ORLOP_HEADER_REVISION]);
    orlop_reply_free(reply);
    if (more)
        return;
    run_stop(part);
    view_unref(f->now);
    f->now = f->incoming;
    f->incoming = NULL;
    s->lasting = true; /* from now on members may come and go */
    s->deadline_ms = 0;
    f->wanted = 0; /* the revision may have gone back; waiters ask again */
    watch(s);
    show(s, f->told == NULL || view_compare(f->told, f->now, NULL) > 0);
}

static void read_all(struct orlop_stream *s)
{
    struct follow *f = s->state;

    view_unref(f->incoming);
    f->incoming = view_new();
    f->part = run_part(s, in_range(s, orlop_get(s->client, key_of(s))), &run_list, page);
}

static void stop(struct orlop_stream *s)
{
    struct follow *f = s->state;

    if (f->part != NULL)
        run_stop(f->part);
    view_unref(f->now);
    view_unref(f->told);
    view_unref(f->incoming);
}

const struct runner run_follow = {.state_bytes = sizeof(struct follow), .start = read_all, .stop = stop};
