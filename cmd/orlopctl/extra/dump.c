/* dump -- exports keys as JSON lines, to a file or to standard output. `load` (load.c) imports them.
 *
 * All keys are read at one revision. Memory does not grow with their number.
 *
 * A key with a lease also has "lease_ttl", the granted TTL if that is known, and "lease_expires", in Unix seconds. That is
 * null if the lease has ended, if a source at rest has no date for it, or if this machine's clock is not set. */
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/cli/progress.h"
#include "base/json/write.h"
#include "base/os/folders.h"
#include "base/os/shell.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/extra/difference.h"
#include "cmd/orlopctl/leases.h"
#include "cmd/orlopctl/output.h"
#include "cmd/orlopctl/past/past.h"
#include "cmd/orlopctl/print/print.h"

enum { WRITE_BYTES = 256 * 1024, LEASES_KEPT_MAX = 1 << 16 };

struct source {
    struct pieces pieces;
    struct past past;
    struct leases leases;
};

static struct old_lease read_lease(struct source *s, const struct orlop_kv *kv)
{
    if (!past_is_live(&s->past))
        return past_lease(&s->past, kv);
    if (s->leases.by_old_id.count > LEASES_KEPT_MAX)
        leases_deinit(&s->leases);
    leases_look_ahead(&s->leases, &s->pieces);
    return leases_describe(&s->leases, kv->lease);
}

static void write_lease(struct buf *line, struct old_lease lease)
{
    if (lease.granted_s != 0)
        json_write_int(line, "lease_ttl", lease.granted_s);
    if (lease.ends_s != 0)
        json_write_int(line, "lease_expires", lease.ends_s);
    else
        json_write_null(line, "lease_expires");
}

static void write_out(const struct output *o, struct buf *out)
{
    if (o->path != NULL)
        output_write(o, buf_bytes(out));
    else if (out->len > 0)
        fwrite(out->data, 1, out->len, stdout);
    buf_clear(out);
}

static bool looks_like_a_file(const char *word)
{
    static const char *const extensions[] = {".jsonl", ".json", ".ndjson", ".txt", ".dump", ".bak", ".db", ".out"};
    const char *dot = strrchr(word, '.');

    for (size_t i = 0; dot != NULL && i < ARRAY_LEN(extensions); i++) {
        if (strcasecmp(dot, extensions[i]) == 0)
            return true;
    }
    return strcmp(word, "-") == 0 || strncmp(word, "./", 2) == 0 || strncmp(word, "../", 3) == 0;
}

/* An empty dump is valid, but `dump backup.jsonl` must not pass for a backup, and a mistyped prefix must not
 * destroy one. */
static void tell_of_no_keys(struct ctl *c, const struct output *o)
{
    const struct line *l = &c->line;
    struct stat file;
    const char *prefix = l->arg_count > 0 ? l->args[0] : "";

    if (l->arg_count == 1 && looks_like_a_file(prefix))
        ctl_fail(CTL_BAD_ARGUMENTS,
                 "no key has the prefix \"%s\"; to dump all keys to that file, run: orlopctl dump '' %s%s%s", prefix,
                 *prefix == '-' ? "./" : "", shell_word(&c->arena, prefix),
                 line_given(l, "snapshot")
                     ? ctl_text(c, " --snapshot %s", shell_word(&c->arena, line_text(l, "snapshot")))
                     : "");
    if (o->path != NULL && !o->in_place && stat(o->path, &file) == 0 && file.st_size > 0) {
        output_abandon(o);
        ctl_fail(CTL_ERROR,
                 "no key has the prefix \"%s\", so %s was not replaced; for an empty dump, delete that file first",
                 prefix, l->args[1]);
    }
    fprintf(stderr, "Warning: the dump is empty: no key has the prefix \"%s\".\n", prefix);
}

static void open_keys(struct ctl *c, struct source *s)
{
    s->past =
        (struct past){.c = c, .range = key_range_of_prefix(c, bytes_str(c->line.arg_count > 0 ? c->line.args[0] : ""))};
    past_name_by_flags(&s->past);
    past_read(&s->past);
    past_open(&s->past, &s->pieces);
}

void ctl_dump(struct ctl *c)
{
    const struct line *l = &c->line;
    struct progress progress = {.what = "dumping"};
    struct output o = {0};
    struct buf line = {0}, out = {0};
    const struct orlop_kv *kv;
    struct source source = {.leases.c = c};
    uint64_t done = 0;
    char text[32];

    if (l->arg_count > 2)
        ctl_fail(CTL_BAD_ARGUMENTS, "dump takes at most two arguments: PREFIX and FILE");
    if (l->arg_count == 2 && folders_are_same(l->args[1], line_text(l, "snapshot")))
        ctl_fail(CTL_BAD_ARGUMENTS, "%s is the snapshot that dump reads: choose another FILE", l->args[1]);
    if (l->arg_count == 2 && strcmp(l->args[1], "-") != 0)
        output_open(c, output_follow_links(c, l->args[1]), &o);
    open_keys(c, &source);
    while ((kv = pieces_next(&source.pieces)) != NULL) {
        Mvccpb__KeyValue m = pair_message(kv);

        json_begin_object(&line, NULL);
        jsonl_kv(&line, &m, true);
        if (kv->lease != 0)
            write_lease(&line, read_lease(&source, kv));
        buf_append_str(&line, "}\n");
        buf_append_bytes(&out, buf_bytes(&line));
        buf_clear(&line);
        if (out.len > WRITE_BYTES)
            write_out(&o, &out);
        snprintf(text, sizeof text, "%" PRIu64 " keys", ++done);
        progress_show(&progress, text, -1);
    }
    progress_end(&progress);
    pieces_close(&source.pieces);
    past_close(&source.past);
    if (source.leases.by_old_id.count > 0)
        leases_warn_of_clock();
    leases_deinit(&source.leases);
    if (done == 0)
        tell_of_no_keys(c, &o);
    write_out(&o, &out);
    if (o.path != NULL) {
        output_commit(&o);
        fprintf(output_messages(&o), "%" PRIu64 " keys at revision %" PRId64 " were written to %s\n", done,
                source.past.revision ?: source.pieces.revision, l->args[1]);
    }
    buf_deinit(&line);
    buf_deinit(&out);
}
