/* watch -- prints changes as they happen, and runs a program for each.
 *
 * `watch -i` reads lines like "watch --prefix KEY" from standard input, all of which go on beside
 * each other; "progress" asks how far they are. */
#include <errno.h>
#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/json/write.h"
#include "base/value.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/etcdctl/words.h"
#include "cmd/orlopctl/input.h"
#include "cmd/orlopctl/print/print.h"
#include "cmd/orlopctl/round.h"

/* One watch: whose changes it prints, and what it runs for them. */
struct watch {
    struct ctl *c;
    char **program; /* ends with NULL; NULL: none */
    struct orlop_stream *stream;
    struct watch *next; /* of `watch -i` */
};

/* --- printing --------------------------------------------------------------------------------- */

static const char *type_name(const Mvccpb__Event *e)
{
    return e->type == MVCCPB__EVENT__EVENT_TYPE__PUT ? "PUT" : "DELETE";
}

static void fields_watch(struct ctl *c, const void *message)
{
    const Etcdserverpb__WatchResponse *m = message;

    field_header(c, m->header);
    for (size_t i = 0; i < m->n_events; i++) {
        printf("\"Type\" : %s\n", type_name(m->events[i]));
        if (m->events[i]->prev_kv != NULL)
            field_kv(c, "Prev", m->events[i]->prev_kv);
        if (m->events[i]->kv != NULL)
            field_kv(c, "", m->events[i]->kv);
    }
}

static void print_progress_line(int64_t revision)
{
    struct buf out = {0};

    json_begin_object(&out, NULL);
    json_write_text(&out, "type", "PROGRESS");
    json_write_int(&out, "revision", revision);
    jsonl_print(&out);
}

static void print_json(const Etcdserverpb__WatchResponse *m)
{
    struct buf out = {0};

    json_begin_object(&out, NULL);
    json_write_name(&out, "Header");
    if (m->header != NULL)
        json_message(&out, &m->header->base, false);
    else
        json_write_raw(&out, NULL, "{}");
    if (m->n_events == 0) {
        json_write_null(&out, "Events");
    } else {
        json_begin_array(&out, "Events");
        for (size_t i = 0; i < m->n_events; i++) {
            json_message(&out, &m->events[i]->base, false);
            json_print_part(&out);
        }
        json_end_array(&out);
    }
    json_write_int(&out, "CompactRevision", m->compact_revision);
    json_write_bool(&out, "Canceled", m->canceled);
    json_write_bool(&out, "Created", false);
    json_write_text(&out, "CancelReason", "");
    json_end_object(&out);
    json_print(&out);
}

static void print_events(struct ctl *c, const Etcdserverpb__WatchResponse *m)
{
    if (c->format == CTL_JSON) {
        print_json(m);
        return;
    }
    if (print_reply(c, &m->base, fields_watch))
        return;
    for (size_t i = 0; i < m->n_events; i++) {
        puts(type_name(m->events[i]));
        if (m->events[i]->prev_kv != NULL)
            print_kv(c, m->events[i]->prev_kv, true);
        if (m->events[i]->kv != NULL)
            print_kv(c, m->events[i]->kv, true);
    }
}

/* --- programs --------------------------------------------------------------------------------- */

static char *variable(struct ctl *c, const char *name, struct bytes value)
{
    struct buf out = {0};

    buf_append_str(&out, name);
    quote_append(&out, value);
    return arena_take_text(&c->arena, &out);
}

static void run_program(const struct watch *w, const Etcdserverpb__WatchResponse *m, const Mvccpb__Event *e)
{
    struct ctl *c = w->c;
    struct round round = round_begin(c);
    char revision[64], *variables[] = {revision, variable(c, "ETCD_WATCH_EVENT_TYPE=", bytes_str(type_name(e))),
                                       variable(c, "ETCD_WATCH_KEY=", pb_bytes(e->kv->key)),
                                       variable(c, "ETCD_WATCH_VALUE=", pb_bytes(e->kv->value)), NULL};
    int status;

    snprintf(revision, sizeof revision, "ETCD_WATCH_REVISION=%" PRId64, m->header == NULL ? 0 : m->header->revision);
    fflush(stdout);
    status = ctl_run(c, NULL, w->program, variables);
    if (status == 0) {
        round_end(c, &round);
        return;
    }
    if (status < 0)
        fprintf(stderr, "cannot run %s: %s\n", w->program[0], strerror(errno));
    else
        fprintf(stderr, "command %s: error (exit status %d)\n", w->program[0], status);
    exit(CTL_ERROR);
}

/* Each change is printed before its program runs, so that the two outputs belong together. */
static void print_one_by_one(const struct watch *w, const Etcdserverpb__WatchResponse *m)
{
    for (size_t i = 0; i < m->n_events; i++) {
        Etcdserverpb__WatchResponse one = *m;

        one.n_events = 1;
        one.events = &m->events[i];
        print_events(w->c, &one);
        if (m->events[i]->kv != NULL)
            run_program(w, m, m->events[i]);
    }
}

/* --- answers ---------------------------------------------------------------------------------- */

static void print_end(struct ctl *c, const struct orlop_reply *reply)
{
    struct bytes message = ctl_from(orlop_message(reply));

    if (message.len > 0 && c->format != CTL_SIMPLE)
        print_events(c, (const void *)pb_decode(&etcdserverpb__watch_response__descriptor, &c->arena, message));
    fflush(stdout);
    printable_fprintf(stderr, "watch was canceled (%s)\n", orlop_text(reply));
}

/* Frees the reply. False: it was the last of this watch. */
static bool take(const struct watch *w, struct orlop_reply *reply)
{
    bool more = orlop_code(reply) == ORLOP_OK;
    const Etcdserverpb__WatchResponse *m;
    struct arena arena = {0};

    if (more) {
        m = ctl_decode_in_place(&arena, reply, &etcdserverpb__watch_response__descriptor);
        if (m->n_events == 0 && m->header != NULL && w->c->format == CTL_JSONL)
            print_progress_line(m->header->revision);
        else if (m->n_events == 0 && m->header != NULL)
            printf("progress notify: %" PRId64 "\n", m->header->revision);
        if (w->program != NULL && m->n_events > 0)
            print_one_by_one(w, m);
        else
            print_events(w->c, m);
        fflush(stdout);
        arena_deinit(&arena);
    } else {
        print_end(w->c, reply);
    }
    orlop_reply_free(reply);
    return more;
}

/* --- starting --------------------------------------------------------------------------------- */

/* A time means what came after it. */
static int64_t watch_from(struct ctl *c, const char *text)
{
    int64_t revision;

    return value_parse_int(text, &revision) == NULL ? revision : ctl_revision_since(c, text);
}

/* NULL: the line is wrong, `why` says how. */
static struct orlop_request *make_request(struct ctl *c, const struct line *l, struct watch *w, const char **why)
{
    size_t keys = l->dash < l->arg_count ? l->dash : l->arg_count;
    const char *key = keys > 0 ? l->args[0] : line_environment("watch-key");
    const char *end = keys > 1 ? l->args[1] : keys == 0 ? line_environment("watch-range-end") : NULL;
    struct orlop_request *r;

    *why = key == NULL                            ? "bad number of arguments"
           : end != NULL && line_has(l, "prefix") ? "`range_end` and `--prefix` are mutually exclusive"
                                                  : NULL;
    if (*why != NULL)
        return NULL;
    w->c = c;
    w->program = l->dash < l->arg_count ? l->args + l->dash : NULL;
    r = orlop_watch(ctl_client(c), keys > 0 ? ctl_bytes(line_arg(l, 0)) : orlop_str(key));
    if (end != NULL)
        orlop_until(r, keys > 1 ? ctl_bytes(line_arg(l, 1)) : orlop_str(end));
    if (line_has(l, "prefix"))
        orlop_with(r, ORLOP_PREFIX, 1);
    if (line_given(l, "since-time"))
        orlop_with(r, ORLOP_REVISION, ctl_revision_since(c, line_text(l, "since-time")));
    else if (line_given(l, "rev"))
        orlop_with(r, ORLOP_REVISION, watch_from(c, line_text(l, "rev")));
    if (line_has(l, "prev-kv"))
        orlop_with(r, ORLOP_PREV_KV, 1);
    if (line_has(l, "progress-notify"))
        orlop_with(r, ORLOP_PROGRESS, 1);
    return r;
}

/* --- watch -i --------------------------------------------------------------------------------- */

enum {
    LINE_BYTES_MAX = 32 << 20, /* holds two of the longest keys, with an escape for each byte */
    WATCHES_MAX = 10000,
};

static void each(void *ctx, struct orlop_reply *reply)
{
    take(ctx, reply);
}

/* Returns whether it has started a watch, which lives in `a`. */
static bool do_line(struct ctl *c, struct arena *a, struct watch **watches, struct bytes text)
{
    const struct words words = words_split(a, words_trim(a, text));
    struct orlop_request *r;
    const char *problem;
    struct watch *w;
    struct line l;

    if (words.count == 0)
        return false;
    if (strcmp(words.texts[0], "progress") == 0) {
        for (w = *watches; w != NULL; w = w->next)
            orlop_progress(w->stream);
        return false;
    }
    if (strcmp(words.texts[0], "watch") != 0) {
        printable_fprintf(stderr, "Invalid command %s (only support watch)\n", words.texts[0]);
        return false;
    }
    words_parse(a, &words, c->line.command, CTL_BAD_ARGUMENTS, &l);
    w = arena_zalloc(a, sizeof *w);
    r = make_request(c, &l, w, &problem);
    if (r == NULL) {
        fprintf(stderr, "Invalid watch command: %s\n", problem);
        return false;
    }
    w->stream = orlop_open(r, each, w);
    w->next = *watches;
    *watches = w;
    return true;
}

static void watch_interactively(struct ctl *c)
{
    struct orlop_client *client = ctl_client(c);
    struct pollfd fds[] = {{STDIN_FILENO, POLLIN, 0}, {orlop_client_fd(client), POLLIN, 0}};
    struct watch *watches = NULL;
    enum input_result result;
    struct bytes line;
    size_t count = 0;

    ctl_stdin()->never_waits = true;
    while ((result = ctl_input_line(ctl_stdin(), CTL_STDIN_NAME, LINE_BYTES_MAX, &line)) != INPUT_END) {
        struct arena arena = {0};

        if (result == INPUT_LATER) {
            poll(fds, ARRAY_LEN(fds), orlop_client_timeout_ms(client));
        } else if (do_line(c, &arena, &watches, line)) {
            arena_join(&c->arena, &arena);
            if (++count > WATCHES_MAX)
                ctl_fail(CTL_BAD_INPUT, "more than %d watches were requested; watch a prefix instead", WATCHES_MAX);
        }
        arena_deinit(&arena);
        orlop_client_step(client);
    }
    ctl_fail(CTL_BAD_INPUT, "error reading watch request line: EOF");
}

void ctl_watch(struct ctl *c)
{
    struct orlop_stream *s;
    struct orlop_request *r;
    struct watch w;
    const char *why;

    if (c->format == CTL_TABLE)
        print_refuse(c);
    if (line_has(&c->line, "interactive")) {
        watch_interactively(c);
        return;
    }
    r = make_request(c, &c->line, &w, &why);
    if (r == NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "%s", why);
    s = orlop_open(r, NULL, NULL);
    while (take(&w, orlop_next(s, -1)))
        ;
    orlop_close(s);
    ctl_fail(CTL_INTERRUPTED, "watch is canceled by the server");
}
