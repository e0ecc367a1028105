#include "cmd/orlopctl/changes/change_pages.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/encoding/text.h"
#include "base/json/write.h"
#include "base/min.h"
#include "base/os/clock.h"
#include "base/url.h"
#include "cmd/orlopctl/changes/change_undo.h"

enum { HOUR_MS = 3600000, BARS = 60, BARS_MAX = 500, LISTED = 200, LISTED_MAX = 1000, ERROR_BYTES_MAX = 4096 };
#define NUMBER_MAX (UINT64_C(1) << 53) /* that of JavaScript; times the bars, it still fits */

static const char *const type_names[] = {"created", "changed", "deleted"};

struct page {
    struct ctl *c;
    struct change_index *index;
    char **parameters;   /* NAME=VALUE */
    const char *invalid; /* the name of one; NULL: none is */
    bool is_being_read;
    uint64_t from_ms, to_ms;
    struct bytes prefix, space;
    struct buf out;
};

/* --- the request --- */

/* .data is NULL if it is absent. */
static struct bytes text_parameter(struct page *p, const char *name)
{
    const char *mark = ctl_text(p->c, "%s=", name), *at = NULL;
    uint8_t *text;

    for (char **one = p->parameters; *one != NULL; one++)
        at = text_after(*one, mark) ?: at;
    if (at == NULL)
        return (struct bytes){0};
    text = arena_zalloc(&p->c->arena, strlen(at) + 1);
    return bytes_of(text, url_unescape(bytes_str(at), text));
}

static uint64_t number_parameter(struct page *p, const char *name, uint64_t preset, uint64_t min, uint64_t max)
{
    const struct bytes text = text_parameter(p, name);
    int64_t value = (int64_t)preset;

    if ((text.data == NULL || line_read_int((const char *)text.data, 10, &value)) && (uint64_t)value >= min &&
        (uint64_t)value <= max)
        return (uint64_t)value;
    p->invalid = name;
    return min;
}

static void read_selection(struct page *p)
{
    p->to_ms = number_parameter(p, "to_ms", clock_unix_ms(), 1, NUMBER_MAX);
    p->from_ms = number_parameter(p, "from_ms", sub_or_zero(p->to_ms, HOUR_MS), 0, p->to_ms - 1);
    p->prefix = text_parameter(p, "prefix");
    p->space = text_parameter(p, "namespace");
}

/* --- the selected changes --- */

/* As in `diff --namespace`, a namespace has its own object too. */
static struct bytes namespace_of(const struct change *c)
{
    const struct object_name name = change_object_name(c);

    return object_is(&name, OBJECT_NAMESPACES) ? name.name : name.space;
}

static bool matches_filter(const struct page *p, const struct change *c)
{
    if (p->space.len == 0)
        return bytes_start_with(c->key, p->prefix);
    return bytes_eq(namespace_of(c), p->space) || (p->prefix.len > 0 && bytes_start_with(c->key, p->prefix));
}

/* What a read has left that did not end is not shown, because the next one drops it. */
static const struct change *next_selected(const struct page *p, const struct change *c)
{
    while ((c = change_index_next(p->index, c)) != NULL)
        if (c->unix_ms >= p->from_ms && c->unix_ms < p->to_ms && matches_filter(p, c) &&
            (p->is_being_read || change_index_is_complete(p->index, c)))
            break;
    return c;
}

/* --- the timeline --- */

static struct bytes error_of_reader(struct page *p)
{
    char *text = arena_zalloc(&p->c->arena, ERROR_BYTES_MAX + 1);
    const char *error =
        pread(p->index->errors_fd, text, ERROR_BYTES_MAX, 0) > 0 ? strstr(text_trim(text), "Error: ") : NULL;

    return bytes_str(error == NULL ? "the read of the backup was killed, perhaps for a lack of memory"
                                   : error + strlen("Error: "));
}

static void write_progress(struct buf *out, const struct change_index *x)
{
    const uint64_t from_ms = x->reading_from_ms, to_ms = x->reading_to_ms;
    const uint64_t percent =
        to_ms <= from_ms ? 0 : min_u64(100 * sub_or_zero(x->reached_ms, from_ms) / (to_ms - from_ms), 100);
    char fraction[sizeof "0.00"];

    snprintf(fraction, sizeof fraction, "%u.%02u", percent == 100, (unsigned)(percent % 100));
    json_write_raw(out, "progress", fraction);
    json_write_uint(out, "reading_from_ms", from_ms);
    json_write_uint(out, "reading_to_ms", to_ms);
}

static void write_state(struct page *p)
{
    const struct change_index *x = p->index;
    const char *state = p->is_being_read  ? "reading"
                        : x->is_done      ? "done"
                        : x->is_cancelled ? "cancelled"
                        : x->has_begun    ? "failed"
                                          : "idle";
    const char *note = ctl_text(
        p->c, "%s%s%s",
        x->floor_ms == 0 ? "" : "There are too many changes to keep older ones. `orlopctl diff` reads any time.\n",
        x->notes.periods, x->notes.target);

    json_write_text(&p->out, "state", state);
    if (strcmp(state, "failed") == 0)
        json_write_styled(&p->out, "error", error_of_reader(p), JSON_STYLE_LOG);
    if (*note != '\0')
        json_write_styled(&p->out, "note", bytes_str(note), JSON_STYLE_LOG);
    if (*x->notes.problem != '\0')
        json_write_text(&p->out, "problem", x->notes.problem);
    if (p->is_being_read)
        write_progress(&p->out, x);
    json_write_uint(&p->out, "from_ms", x->to_ms == 0 ? 0 : min_u64(x->from_ms, x->to_ms));
    json_write_uint(&p->out, "to_ms", x->to_ms);
    json_write_uint(&p->out, "now_ms", clock_unix_ms());
}

/* Rounded up, so that a bar's list has exactly the changes that it counts. */
static uint64_t bar_start(const struct page *p, uint64_t bar, uint64_t bars)
{
    return p->from_ms + (bar * (p->to_ms - p->from_ms) + bars - 1) / bars;
}

static void write_timeline(struct page *p)
{
    const uint64_t bars = number_parameter(p, "bars", BARS, 1, BARS_MAX);
    uint64_t counts[BARS_MAX][CHANGE_TYPE_COUNT] = {};

    write_state(p);
    for (const struct change *c = NULL; (c = next_selected(p, c)) != NULL;)
        counts[(c->unix_ms - p->from_ms) * bars / (p->to_ms - p->from_ms)][c->type]++;
    json_begin_array(&p->out, "bars");
    for (uint64_t i = 0; i < bars; i++) {
        json_begin_object(&p->out, NULL);
        json_write_uint(&p->out, "from_ms", bar_start(p, i, bars));
        json_write_uint(&p->out, "to_ms", bar_start(p, i + 1, bars));
        for (size_t type = 0; type < CHANGE_TYPE_COUNT; type++)
            json_write_uint(&p->out, type_names[type], counts[i][type]);
        json_end_object(&p->out);
    }
    json_end_array(&p->out);
}

/* --- the list --- */

static void write_undo(struct buf *out, struct change_undo undo)
{
    if (undo.command == NULL)
        json_write_null(out, "command");
    else
        json_write_text(out, "command", undo.command);
    if (undo.note != NULL)
        json_write_text(out, "undo_note", undo.note);
    if (undo.other_command != NULL)
        json_write_text(out, "other_command", undo.other_command);
}

static void write_change(struct page *p, const struct change_undoer *undoer, const struct change *c)
{
    json_begin_object(&p->out, NULL);
    buf_append_bytes(&p->out, c->details);
    json_write_uint(&p->out, "unix_ms", c->unix_ms);
    json_write_int(&p->out, "revision", c->revision);
    json_write_text(&p->out, "type", type_names[c->type]);
    json_write_bool(&p->out, "expired", c->is_expiry);
    json_write_styled(&p->out, "key", c->key, JSON_STYLE_LOG);
    json_write_base64(&p->out, "key_base64", c->key);
    json_write_styled(&p->out, "namespace", namespace_of(c), JSON_STYLE_LOG);
    write_undo(&p->out, change_undo_of(undoer, c));
    json_end_object(&p->out);
}

/* The keys of one revision keep their order. */
static int newest_first(const void *left, const void *right)
{
    const struct change *a = *(const struct change *const *)left, *b = *(const struct change *const *)right;

    return (a->revision < b->revision) - (a->revision > b->revision) ?: (a > b) - (a < b);
}

static void write_list(struct page *p)
{
    const uint64_t offset = number_parameter(p, "offset", 0, 0, NUMBER_MAX),
                   limit = number_parameter(p, "limit", LISTED, 1, LISTED_MAX);
    const int64_t max_revision = (int64_t)number_parameter(p, "max_revision", INT64_MAX, 0, INT64_MAX);
    struct change_undoer undoer;
    struct buf found = {0};
    const struct change **all;
    size_t count;

    for (const struct change *c = NULL; (c = next_selected(p, c)) != NULL;)
        if (c->revision <= max_revision)
            buf_append(&found, &c, sizeof c);
    all = (void *)found.data;
    count = found.len / sizeof *all;
    if (count > 0)
        qsort(all, count, sizeof *all, newest_first);
    change_undoer_init(&undoer, p->c, p->index);
    json_write_uint(&p->out, "total", count);
    json_begin_array(&p->out, "changes");
    for (uint64_t i = offset; i < min_u64(count, offset + limit); i++)
        write_change(p, &undoer, all[i]);
    json_end_array(&p->out);
    change_undoer_deinit(&undoer);
    buf_deinit(&found);
}

/* --- all pages --- */

static struct change_response refuse(struct ctl *c, const char *status, const char *reason, const char *error)
{
    struct buf out = {0};

    json_begin_object(&out, NULL);
    json_write_text(&out, "reason", reason);
    json_write_text(&out, "error", error);
    json_end_object(&out);
    return (struct change_response){.status = status, .json = arena_take_text(&c->arena, &out)};
}

/* If another process waits to be the next reader, that one serves this request too. */
static bool ask_for_read(struct page *p)
{
    const uint64_t now_ms = clock_unix_ms(),
                   since_ms = number_parameter(p, "since_ms", now_ms - HOUR_MS, 0, NUMBER_MAX);

    if (p->invalid != NULL)
        return false;
    p->index->wanted_from_ms = min_u64(since_ms, now_ms);
    p->index->is_cancelled = false;
    return change_index_lock(p->index, CHANGE_LOCK_NEXT_READER, false);
}

static void write_selection(struct page *p, void (*write_page)(struct page *p))
{
    read_selection(p);
    change_index_lock(p->index, CHANGE_LOCK_DATA, true);
    write_page(p);
    change_index_unlock(p->index, CHANGE_LOCK_DATA);
}

struct change_response change_pages_serve(struct ctl *c, struct change_index *x, struct change_request request)
{
    const size_t len = strcspn(request.target, "?");
    const char *name = ctl_text(c, "%s %.*s", request.is_post ? "POST" : "GET", (int)len, request.target);
    struct page p = {c, x, text_split(&c->arena, request.target + len, "?&"), .is_being_read = change_index_is_read(x)};
    struct change_response response = {.status = "200 OK"};
    bool is_known = true;

    if (request.has_login)
        return refuse(c, "403 Forbidden", "not_root",
                      "only root can see the changes, because they include those of all keys");
    x->seen_ms = clock_monotonic_ms();
    json_begin_object(&p.out, NULL);
    if (strcmp(name, "POST read") == 0)
        response.starts_reader = ask_for_read(&p);
    else if (strcmp(name, "POST cancel") == 0)
        x->is_cancelled = x->is_cancelled || p.is_being_read;
    else if (strcmp(name, "GET timeline") == 0)
        write_selection(&p, write_timeline);
    else if (strcmp(name, "GET list") == 0)
        write_selection(&p, write_list);
    else
        is_known = false;
    json_end_object(&p.out);
    response.json = arena_take_text(&c->arena, &p.out);
    if (!is_known)
        return refuse(c, "404 Not Found", "not_found", "there is no such page");
    return p.invalid == NULL
               ? response
               : refuse(c, "400 Bad Request", "bad_request", ctl_text(c, "%s is no number in its range", p.invalid));
}
