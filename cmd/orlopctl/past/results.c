#include "cmd/orlopctl/past/results.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/cli/terminal.h"
#include "base/crc32c.h"
#include "base/encoding/text.h"
#include "base/os/scratch_dir.h"
#include "cmd/orlopctl/fail.h"

enum { SILENT_MS = 3000 }; /* a target that does not respond fails only after minutes */

FILE *results_open_scratch(struct ctl *c, const char *mode)
{
    const char *dir = scratch_dir();
    char *path = (char *)ctl_text(c, "%s/orlopctl-XXXXXX", dir);
    const int fd = mkostemp(path, O_CLOEXEC);
    FILE *file = fd < 0 || unlink(path) != 0 ? NULL : fdopen(fd, mode);

    if (file == NULL)
        ctl_fail(CTL_IO, "cannot create a file in %s: %s; set TMPDIR to another directory", dir, strerror(errno));
    return file;
}

static FILE *open_file(const char *path)
{
    FILE *file = fopen(path, "re");

    if (file == NULL)
        ctl_fail(CTL_IO, "nothing was changed: cannot open %s: %s", path, strerror(errno));
    return file;
}

struct notice {
    const char *source;
    int64_t due_ms;
};

/* It replaces orloputl's progress bar, which is then drawn again. */
static void tell_if_due(void *ctx)
{
    struct notice *n = ctx;

    if (ctl_now_ms() < n->due_ms)
        return;
    fprintf(stderr, "%sStill reading %s.\n", terminal_draws(STDERR_FILENO) ? "\r\033[K" : "", n->source);
    n->due_ms = INT64_MAX;
}

void results_call(struct results *r, struct ctl *c, struct results_call call, Orloputl__Request q)
{
    struct orloputl u = {.arena = &c->arena,
                         .shows_messages = !call.is_quiet,
                         .waiting = tell_if_due,
                         .ctx = &(struct notice){call.source, ctl_now_ms() + SILENT_MS}};
    FILE *extracted = q.file == NULL ? NULL : results_open_scratch(c, "r");

    *r = (struct results){results_open_scratch(c, "r"), CALL_FIRST_MOMENT, .path = q.file};
    q.extract_fd = extracted == NULL ? 0 : fileno(extracted);
    if (call_into(&u, q, fileno(r->file)) != ORLOPUTL_OK)
        ctl_fail_explained(CTL_ERROR, ctl_text(c, "%s: cannot read %s%s%s", call.failure, call.source,
                                               *u.message == '\0' ? "" : ": ", u.message));
    rewind(r->file);
    if (extracted == NULL)
        return;
    if (!q.keys->omits_values)
        r->values =
            open_file(lseek(q.extract_fd, 0, SEEK_END) > 0 ? ctl_text(c, "/proc/self/fd/%d", q.extract_fd) : q.file);
    fclose(extracted);
}

void results_open_later(struct results *r, const struct results *first)
{
    *r = (struct results){.moment = CALL_LATER_MOMENT};
    r->file = open_file(text_printf(&r->arena, "/proc/self/fd/%d", fileno(first->file)));
}

void results_close(struct results *r)
{
    if (r->file != NULL)
        fclose(r->file);
    if (r->values != NULL)
        fclose(r->values);
    arena_deinit(&r->arena);
}

const Orloputl__Result *results_next(struct results *r)
{
    arena_reset(&r->arena);
    r->current = call_frame_read(r->file, &orloputl__result__descriptor, &r->arena);
    if (r->current == NULL && !feof(r->file))
        ctl_fail(CTL_IO, "cannot read the results of orloputl: %s", strerror(errno));
    return r->current;
}

const Orloputl__Change *results_next_change(struct results *r)
{
    while (results_next(r) != NULL && r->current->change == NULL)
        continue;
    r->change = r->current == NULL ? NULL : r->current->change;
    return r->change;
}

const Orloputl__State *results_rewind(struct results *r)
{
    rewind(r->file);
    while (results_next(r) != NULL)
        if (r->current->state != NULL && (r->current->state->moments & r->moment) != 0)
            return r->current->state;
    ctl_fail(CTL_IO, "the results of orloputl have no state");
}

bool results_next_key(struct results *r, struct bytes *key)
{
    while (results_next(r) != NULL) {
        if (r->current->pair != NULL && (r->current->pair->moments & r->moment) != 0) {
            *key = pb_bytes(r->current->pair->key);
            return true;
        }
    }
    return false;
}

static const uint8_t *read_value(struct results *r, const Orloputl__Pair *p)
{
    uint8_t *data = arena_alloc(&r->arena, (size_t)p->value_len + 1); /* an empty value has an address too */
    const ssize_t got = pread(fileno(r->values), data, p->value_len, (off_t)p->value_at);

    if (got < 0)
        ctl_fail(CTL_IO, "the command stopped, because %s cannot be read: %s", r->path, strerror(errno));
    if (got != p->value_len || crc32c_update(0, data, p->value_len) != p->value_crc)
        ctl_fail(CTL_IO, "the command stopped, because %s has changed meanwhile; repeat it with a copy of it", r->path);
    return data;
}

const struct orlop_kv *results_pair(struct results *r)
{
    const Orloputl__Pair *p = r->current->pair;

    r->kv = results_side(p);
    if (!p->has_value && r->values != NULL)
        r->kv.value.data = read_value(r, p);
    return &r->kv;
}

struct orlop_kv results_side(const Orloputl__Pair *p)
{
    if (p == NULL)
        return (struct orlop_kv){0};
    return (struct orlop_kv){.key = ctl_bytes(pb_bytes(p->key)),
                             .value = {p->has_value ? p->value.data ?: (const uint8_t *)"" : NULL, p->value_len},
                             .create_revision = p->create_revision,
                             .mod_revision = p->mod_revision,
                             .version = p->version,
                             .lease = p->lease};
}
