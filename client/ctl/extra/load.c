/* load -- writes the keys of a file that `dump` made, or anybody else: one JSON object on a line,
 * with "key" and "value", or "key_base64" and "value_base64". Other fields are not looked at.
 *
 * A file is read to its end before anything is written, so that an invalid or oversized line changes
 * nothing. What comes through a pipe is written as it comes. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>
#include <yajl/yajl_parse.h>

#include "base/base64.h"
#include "base/cli/progress.h"
#include "client/ctl/batch.h"
#include "client/ctl/commands.h"

/* --- a line ----------------------------------------------------------------------------------- */

enum field { KEY, VALUE, FIELDS, NONE };

struct pair {
    struct buf fields[FIELDS];
    bool has[FIELDS], leased;
    /* where the reader is */
    size_t depth;
    enum field at;
    bool base64;
    const char *why; /* what is wrong; NULL: nothing */
};

static int refuse(struct pair *p, const char *why)
{
    p->why = why;
    return 0;
}

static int on_name(void *ctx, const unsigned char *name, size_t len)
{
    static const char *const names[] = {"key", "value"};
    struct pair *p = ctx;

    if (p->depth > 1)
        return 1;
    p->at = NONE;
    if (len == 5 && memcmp(name, "lease", len) == 0)
        p->leased = true;
    for (size_t i = 0; i < FIELDS; i++) {
        size_t own = strlen(names[i]);

        p->base64 = len == own + 7 && memcmp(name + own, "_base64", 7) == 0;
        if ((len != own && !p->base64) || memcmp(name, names[i], own) != 0)
            continue;
        p->at = (enum field)i;
        return p->has[i] ? refuse(p, i == KEY ? "more than one key field" : "more than one value field") : 1;
    }
    return 1;
}

static int on_string(void *ctx, const unsigned char *text, size_t len)
{
    struct pair *p = ctx;
    struct buf *out;

    if (p->depth != 1 || p->at == NONE)
        return 1;
    out = &p->fields[p->at];
    p->has[p->at] = true;
    if (!p->base64) {
        buf_append(out, text, len);
        return 1;
    }
    buf_reserve(out, len + 1);
    return base64_decode(bytes_of(text, len), out->data, &out->len) ? 1 : refuse(p, "invalid base64");
}

static int on_other(struct pair *p)
{
    return p->depth == 1 && p->at != NONE ? refuse(p, "key and value must be JSON strings") : 1;
}
static int on_null(void *ctx)
{
    return on_other(ctx);
}
static int on_boolean(void *ctx, int value)
{
    (void)value;
    return on_other(ctx);
}
static int on_number(void *ctx, const char *text, size_t len)
{
    (void)text;
    (void)len;
    return on_other(ctx);
}
static int on_begin(void *ctx)
{
    struct pair *p = ctx;
    int good = on_other(p);

    p->depth++;
    return good;
}
static int on_end(void *ctx)
{
    ((struct pair *)ctx)->depth--;
    return 1;
}
static int on_list(void *ctx)
{
    return ((struct pair *)ctx)->depth == 0 ? refuse(ctx, "expected a JSON object") : on_begin(ctx);
}

/* "\ud83d" without its other half: yajl would make something else of it. */
static bool has_half_character(const char *line)
{
    for (const char *p = line; (p = strchr(p, '\\')) != NULL; p += 2) {
        bool first = p[1] == 'u' && strchr("dD", p[2]) != NULL && p[2] != '\0' && strchr("89abAB", p[3]) != NULL;
        bool second = p[1] == 'u' && strchr("dD", p[2]) != NULL && p[2] != '\0' && strchr("cdefCDEF", p[3]) != NULL;

        if (p[1] == '\0' || second)
            return true;
        if (!first)
            continue;
        if (strlen(p) < 12 || p[6] != '\\' || p[7] != 'u' || strchr("dD", p[8]) == NULL ||
            strchr("cdefCDEF", p[9]) == NULL)
            return true;
        p += 6;
    }
    return false;
}

/* What is wrong with the line, or NULL. */
static const char *read_pair(struct pair *p, const char *line, size_t len)
{
    static const yajl_callbacks callbacks = {.yajl_null = on_null,
                                             .yajl_boolean = on_boolean,
                                             .yajl_number = on_number,
                                             .yajl_string = on_string,
                                             .yajl_start_map = on_begin,
                                             .yajl_map_key = on_name,
                                             .yajl_end_map = on_end,
                                             .yajl_start_array = on_list,
                                             .yajl_end_array = on_end};
    yajl_handle yajl = yajl_alloc(&callbacks, NULL, p);
    bool good;

    buf_clear(&p->fields[KEY]);
    buf_clear(&p->fields[VALUE]);
    p->has[KEY] = p->has[VALUE] = p->leased = false;
    p->depth = 0;
    p->at = NONE;
    p->why = NULL;
    good = strlen(line) == len && !has_half_character(line) &&
           yajl_parse(yajl, (const unsigned char *)line, len) == yajl_status_ok &&
           yajl_complete_parse(yajl) == yajl_status_ok;
    yajl_free(yajl);
    if (!good)
        return p->why != NULL ? p->why : "invalid JSON or invalid UTF-8";
    if (!p->has[KEY] || p->fields[KEY].len == 0)
        return "the key is missing or empty";
    return p->has[VALUE] ? NULL : "the value is missing";
}

/* --- all of them ------------------------------------------------------------------------------ */

struct load {
    struct ctl *c;
    FILE *in;
    const char *name;
    off_t begin, size;   /* 0: nobody knows */
    struct batch *batch; /* NULL: the lines are only looked at */
    uint64_t leased;
    struct batch_change largest; /* of the lines that were checked; in `arena` */
    struct arena arena;
};

static void take_pair(struct load *load, const struct pair *pair, uint64_t line)
{
    struct batch_change put = {.key = buf_bytes(&pair->fields[KEY]),
                               .value = buf_bytes(&pair->fields[VALUE]),
                               .guard = BATCH_ANY,
                               .line = line};

    load->leased += pair->leased;
    if (load->batch != NULL) {
        batch_add(load->batch, &put);
    } else if (put.key.len + put.value.len > load->largest.key.len + load->largest.value.len) {
        arena_reset(&load->arena);
        put.key = arena_copy(&load->arena, put.key);
        put.value = arena_copy(&load->arena, put.value);
        load->largest = put;
    }
}

static void read_lines(struct load *load)
{
    struct progress progress = {.what = load->batch == NULL ? "checking" : "loading"};
    struct pair pair = {0};
    char *line = NULL, text[32];
    size_t room = 0;
    uint64_t number = 0;
    ssize_t len;

    while ((len = getline(&line, &room, load->in)) > 0) {
        size_t mark = number++ == 0 && strncmp(line, "\xef\xbb\xbf", 3) == 0 ? 3 : 0; /* some editors begin so */
        const char *why;

        if (strspn(line + mark, " \t\r\n") == (size_t)len - mark)
            continue;
        why = read_pair(&pair, line + mark, (size_t)len - mark);
        if (why != NULL && load->batch != NULL)
            batch_flush(load->batch);
        if (why != NULL)
            ctl_fail(CTL_BAD_INPUT, "%s, line %" PRIu64 ": %s; %" PRIu64 " keys were written", load->name, number, why,
                     load->batch == NULL ? 0 : load->batch->done);
        take_pair(load, &pair, number);
        snprintf(text, sizeof text, "%" PRIu64 " keys", number);
        progress_show(&progress, text, load->size > 0 ? (double)ftello(load->in) / (double)load->size : -1);
    }
    if (ferror(load->in))
        ctl_fail(CTL_IO, "cannot read %s: %s", load->name, strerror(errno));
    progress_end(&progress);
    free(line);
    buf_deinit(&pair.fields[KEY]);
    buf_deinit(&pair.fields[VALUE]);
}

void ctl_load(struct ctl *c)
{
    const struct line *l = &c->line;
    bool is_input = l->arg_count == 0 || strcmp(l->args[0], "-") == 0;
    struct load load = {.c = c, .in = stdin, .name = is_input ? "standard input" : l->args[0]};
    struct batch batch = {.c = c, .ops_max = batch_ops_max(l), .refused = ctl_text(c, "cannot load %s", load.name)};
    struct stat info;

    if (l->arg_count > 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "load takes one FILE, or reads standard input");
    if (!is_input)
        load.in = fopen(load.name, "re");
    if (load.in == NULL || fstat(fileno(load.in), &info) != 0)
        ctl_fail(CTL_IO, "cannot read %s: %s", load.name, strerror(errno));
    if (S_ISREG(info.st_mode)) {
        load.size = info.st_size;
        load.begin = ftello(load.in);
        read_lines(&load);
        load.leased = 0;
        fseeko(load.in, load.begin, SEEK_SET);
    }
    batch.to = ctl_client(c);
    if (load.largest.line != 0)
        batch_rehearse(&batch, &load.largest);
    arena_deinit(&load.arena);
    load.batch = &batch;
    read_lines(&load);
    batch_flush(&batch);
    printf("%" PRIu64 " keys were written\n", batch.done);
    if (load.leased > 0)
        fprintf(stderr, "%" PRIu64 " of them had a lease. They were loaded without one and will not expire.\n",
                load.leased);
    batch_deinit(&batch);
    if (!is_input)
        fclose(load.in);
}
