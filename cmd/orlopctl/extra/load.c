/* load -- writes the keys of a dump: one JSON object per line, with "key" and "value", or "key_base64" and
 * "value_base64". A "lease" other than zero marks a key that had a lease, which dump.c describes further.
 * Other fields are ignored.
 *
 * The pairs of etcd's JSON have the same fields, but in base64. Only the order of the fields and the look of the key
 * tell them from a dump's. That is too weak a reason to decode them, so they are refused, unless the suspicion is slight
 * and another line cannot be base64.
 *
 * A file is read to its end before anything is written, so that an invalid or oversized line changes
 * nothing. Input from a pipe is written as it arrives. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "admin/managed/data_source.h"
#include "base/base64.h"
#include "base/cli/progress.h"
#include "base/json/scan.h"
#include "cmd/orlopctl/batch.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/extra/difference.h"
#include "cmd/orlopctl/input.h"

/* --- a line ----------------------------------------------------------------------------------- */

#define NEEDS_LINES "load needs one JSON object on each line, as `orlopctl dump` writes it"
#define NOT_JSON    "invalid JSON or invalid UTF-8; " NEEDS_LINES
#define IS_ARRAY    "this is a JSON array, but " NEEDS_LINES ". Convert it with jq -c '.[]'"
#define IS_INDENTED "this is indented JSON, but " NEEDS_LINES ". Convert it with jq -c ."

#define IS_OF_ETCD                                                                                                     \
    "this is the output of `get -w json`, whose keys and values are base64. Convert that output with "                 \
    "jq -c '.kvs[] | {key_base64: .key, value_base64: (.value // \"\"), lease}'"

#define LACKS_LEASE_END                                                                                                \
    "this key had a lease, but the input does not say when that expires, as in a dump of orlop 0.12.0 or earlier. "    \
    "Pass --skip-leased to leave such keys out, or --keep-leased to load them, without a TTL unless the lease still "  \
    "runs"

enum field { KEY, VALUE, FIELDS, LEASE, LEASE_TTL, LEASE_EXPIRES, NONE };

enum origin { OF_DUMP, OF_EITHER, LIKELY_OF_ETCD, OF_ETCD };

struct pair {
    struct buf fields[FIELDS];
    bool has[FIELDS], has_lease_end;
    struct old_lease lease;
    enum field at; /* the field that the next value belongs to */
    bool base64;
    struct {
        bool has_kvs, has_suffix;
        bool early_revision; /* before the value; in a dump it follows it */
        bool in_etcd_order;  /* key, mod_revision, version, value */
    } form;
    enum origin origin;
};

static void note_form(struct pair *p, struct bytes name)
{
    p->form.has_kvs |= bytes_eq(name, BYTES_LIT("kvs"));
    p->form.early_revision |= !p->has[VALUE] && bytes_eq(name, BYTES_LIT("mod_revision"));
    p->form.in_etcd_order |=
        p->has[KEY] && p->form.early_revision && !p->has[VALUE] && bytes_eq(name, BYTES_LIT("version"));
}

static bool decode_padded(const struct buf *text, struct buf *out)
{
    buf_reserve(out, text->len + 1);
    return text->len % 4 == 0 && (text->len == 0 || base64_decode(buf_bytes(text), out->data, &out->len));
}

static bool is_printable(struct bytes text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.data[i] < ' ' || text.data[i] > '~')
            return false;
    return true;
}

/* With sorted fields, a dump has an early revision too. Its keys hardly ever are the base64 of a text. */
static enum origin origin_of(const struct pair *p)
{
    struct buf key = {0}, value = {0};
    enum origin origin;

    if (!p->has[KEY])
        return p->form.has_kvs ? OF_ETCD : OF_EITHER;
    if (p->form.has_suffix || !decode_padded(&p->fields[KEY], &key) || !decode_padded(&p->fields[VALUE], &value))
        origin = OF_DUMP;
    else if (p->form.early_revision && is_printable(buf_bytes(&key)))
        origin = p->form.in_etcd_order || !p->has[VALUE] ? OF_ETCD : LIKELY_OF_ETCD;
    else
        origin = p->form.in_etcd_order ? LIKELY_OF_ETCD : OF_EITHER;
    buf_deinit(&key);
    buf_deinit(&value);
    return origin;
}

/* False unless the text is a whole number of 64 bits. */
static bool read_number(struct bytes text, int base, int64_t *out)
{
    char digits[24], *end;

    if (text.len >= sizeof digits)
        return false;
    snprintf(digits, sizeof digits, "%.*s", (int)text.len, (const char *)text.data);
    errno = 0;
    *out = (int64_t)strtoull(digits, &end, base);
    return errno == 0 && end == digits + text.len;
}

/* A dump has a string of hex digits, and other programs write a number or null. Anything else names no lease of a store. */
static int64_t read_lease_id(const struct json_token *t)
{
    int64_t id;

    if (t->kind == JSON_NULL || (t->kind == JSON_BOOL && bytes_eq(t->text, BYTES_LIT("false"))))
        return 0;
    return read_number(t->text, t->kind == JSON_STRING ? 16 : 10, &id) ? id : INT64_MIN;
}

/* Programs that compute with floats write a whole number as 90000.0. */
static struct bytes without_zero_fraction(struct bytes number)
{
    size_t len = number.len;

    while (len > 0 && number.data[len - 1] == '0')
        len--;
    return len > 0 && number.data[len - 1] == '.' ? bytes_of(number.data, len - 1) : number;
}

static bool read_seconds(const struct json_token *t, int64_t *out)
{
    return t->kind == JSON_NULL ||
           (t->kind == JSON_NUMBER && read_number(without_zero_fraction(t->text), 10, out) && *out >= 0);
}

static enum field lease_field(struct bytes name)
{
    if (bytes_eq(name, BYTES_LIT("lease_ttl")))
        return LEASE_TTL;
    if (bytes_eq(name, BYTES_LIT("lease_expires")))
        return LEASE_EXPIRES;
    return bytes_eq(name, BYTES_LIT("lease")) ? LEASE : NONE;
}

/* This and the next two return what is wrong, or NULL. */
static const char *take_name(struct pair *p, struct bytes name)
{
    static const char *const names[FIELDS][2] = {{"key", "key_base64"}, {"value", "value_base64"}};

    p->at = lease_field(name);
    p->has_lease_end |= p->at == LEASE_EXPIRES;
    note_form(p, name);
    for (size_t i = 0; i < FIELDS; i++) {
        p->base64 = bytes_eq(name, bytes_str(names[i][1]));
        if (!p->base64 && !bytes_eq(name, bytes_str(names[i][0])))
            continue;
        p->at = (enum field)i;
        p->form.has_suffix |= p->base64;
        return !p->has[i] ? NULL : i == KEY ? "more than one key field" : "more than one value field";
    }
    return NULL;
}

static const char *take_string(struct pair *p, struct bytes text)
{
    struct buf *out = &p->fields[p->at];

    p->has[p->at] = true;
    if (!p->base64) {
        buf_append_bytes(out, text);
        return NULL;
    }
    buf_reserve(out, text.len + 1);
    return base64_decode(text, out->data, &out->len) ? NULL : "invalid base64";
}

/* `depth`: before the token. */
static const char *take_token(struct pair *p, const struct json_token *t, size_t depth)
{
    if (t->flaw != JSON_FLAW_NONE)
        return NOT_JSON;
    if (depth == 0 && t->kind == JSON_ARRAY)
        return IS_ARRAY;
    if (depth != 1 || t->kind == JSON_OBJECT_END)
        return NULL;
    if (t->kind == JSON_NAME)
        return take_name(p, t->text);
    if (p->at == LEASE)
        p->lease.id = read_lease_id(t);
    if ((p->at == LEASE_TTL && !read_seconds(t, &p->lease.granted_s)) ||
        (p->at == LEASE_EXPIRES && !read_seconds(t, &p->lease.ends_s)))
        return "lease_ttl and lease_expires must be whole numbers of seconds, or null";
    if (p->at > FIELDS)
        return NULL;
    return t->kind == JSON_STRING ? take_string(p, t->text) : "key and value must be JSON strings";
}

/* What is wrong with the line, or NULL. */
static const char *read_pair(struct pair *p, struct bytes line)
{
    struct json_scanner s;
    struct json_token token;
    const char *why = NULL;

    buf_clear(&p->fields[KEY]);
    buf_clear(&p->fields[VALUE]);
    *p = (struct pair){.fields = {p->fields[KEY], p->fields[VALUE]}, .at = NONE};
    json_scan_init(&s, line);
    for (size_t depth = 0; why == NULL && json_scan_next(&s, &token); depth = s.depth)
        why = take_token(p, &token, depth);
    if (why == NULL && !json_scan_is_whole(&s))
        why = bytes_eq(line, BYTES_LIT("{")) ? IS_INDENTED : NOT_JSON;
    json_scan_deinit(&s);
    if (why != NULL)
        return why;
    p->origin = origin_of(p);
    if (p->origin == OF_ETCD)
        return IS_OF_ETCD;
    if (!p->has[KEY] || p->fields[KEY].len == 0)
        return "the key is missing or empty";
    return p->has[VALUE] ? NULL : "the value is missing";
}

/* What a file with this first line is, if it is no text in UTF-8; or NULL. */
static const char *other_format(struct bytes first)
{
    enum { BBOLT_MAGIC_AT = 16 };

    if (bytes_start_with(first, BYTES_LIT("\xff\xfe")) || bytes_start_with(first, BYTES_LIT("\xfe\xff")))
        return "UTF-16 text";
    if (first.len >= BBOLT_MAGIC_AT + 4 && memcmp(first.data + BBOLT_MAGIC_AT, "\xed\xda\x0c\xed", 4) == 0)
        return "a snapshot (convert it with `orlopctl dump --snapshot FILE`)";
    return data_source_format(first);
}

/* --- all lines ------------------------------------------------------------------------------ */

struct load {
    struct ctl *c;
    struct input *in;
    const char *name;
    off_t begin, size;   /* 0: unknown */
    struct batch *batch; /* NULL: the lines are only checked */
    struct leases leases;
    int64_t guard;                /* of every put */
    uint64_t skipped;             /* by --skip-leased */
    uint64_t existing, previewed; /* left by --only-missing; shown by --dry-run */
    struct batch_change largest;  /* of the lines that were checked; in `arena` */
    struct arena arena;
    uint64_t suspected_line; /* the first that is LIKELY_OF_ETCD; 0: none */
    bool is_dump;            /* a line is OF_DUMP */
};

static void count_existing(void *ctx, struct bytes key)
{
    (void)key;
    ((struct load *)ctx)->existing++;
}

static void preview(void *ctx, const struct batch_change *put, const struct orlop_kv *before)
{
    struct load *load = ctx;
    const struct orlop_kv after = {.key = ctl_bytes(put->key), .value = ctl_bytes(put->value)};
    const enum lease_fate fate = leases_fate(&load->leases, &put->lease);

    if (before != NULL && put->guard != BATCH_ANY) {
        load->existing++;
    } else if (fate == LEASE_EXPIRED) {
        load->batch->expired++;
    } else if (before == NULL || fate == LEASE_GRANTED_AGAIN ||
               before->lease != leases_id_for(&load->leases, &put->lease) ||
               !bytes_eq(ctl_from(before->value), put->value)) {
        difference_print_planned(load->c, before, &after);
        load->previewed++;
        load->batch->dropped += fate == LEASE_DROPPED;
    }
}

static void take_pair(struct load *load, const struct pair *pair, uint64_t line)
{
    struct batch_change put = {.key = buf_bytes(&pair->fields[KEY]),
                               .value = buf_bytes(&pair->fields[VALUE]),
                               .lease = pair->lease,
                               .guard = load->guard,
                               .line = line};

    if (pair->lease.id != 0 && line_has(&load->c->line, "skip-leased")) {
        load->skipped += load->batch != NULL;
    } else if (load->batch != NULL) {
        batch_add(load->batch, &put);
        /* A lease is granted before the transaction that tests the guard, so it would be left over if the key exists. */
        load->batch->reads_first |= put.lease.id != 0 && put.guard != BATCH_ANY;
    } else if (put.key.len + put.value.len > load->largest.key.len + load->largest.value.len) {
        arena_reset(&load->arena);
        put.key = arena_copy(&load->arena, put.key);
        put.value = arena_copy(&load->arena, put.value);
        load->largest = put;
    }
}

/* The lines before it are written first, unless they are only being checked. */
static _Noreturn void refuse_line(struct load *load, enum ctl_exit code, uint64_t number, const char *why)
{
    if (load->batch != NULL)
        batch_flush(load->batch);
    ctl_fail(code, "%s, line %" PRIu64 ": %s; %" PRIu64 " keys were written", load->name, number, why,
             load->batch == NULL ? 0 : load->batch->done);
}

/* False at the end of the input. */
static bool next_line(struct load *load, struct bytes *line)
{
    const enum input_result result = input_line(load->in, CTL_INPUT_BYTES_MAX, line);

    if (result == INPUT_FAILED && errno == EFBIG)
        refuse_line(load, CTL_BAD_INPUT, load->in->lines + 1,
                    ctl_text(load->c, "the line is longer than %d MiB; " NEEDS_LINES, CTL_INPUT_BYTES_MAX >> 20));
    if (result == INPUT_FAILED)
        refuse_line(load, CTL_IO, load->in->lines + 1, ctl_text(load->c, "cannot read it: %s", strerror(errno)));
    return result == INPUT_LINE;
}

static bool lacks_lease_end(const struct load *load, const struct pair *pair)
{
    const struct line *l = &load->c->line;

    return pair->lease.id != 0 && !pair->has_lease_end && !line_has(l, "skip-leased") && !line_has(l, "keep-leased");
}

static void refuse_etcd_output(struct load *load)
{
    if (load->suspected_line != 0 && !load->is_dump)
        refuse_line(load, CTL_BAD_INPUT, load->suspected_line, IS_OF_ETCD);
}

/* A file is judged at its end. A pipe can only be judged by the lines so far. */
static void note_origin(struct load *load, enum origin origin, uint64_t number)
{
    load->is_dump |= origin == OF_DUMP;
    if (origin == LIKELY_OF_ETCD && load->suspected_line == 0)
        load->suspected_line = number;
    if (load->batch != NULL)
        refuse_etcd_output(load);
}

static void read_lines(struct load *load)
{
    struct progress progress = {.what = load->batch == NULL ? "checking" : "loading"};
    struct pair pair = {0};
    struct bytes line;
    char text[32];

    while (next_line(load, &line)) {
        const uint64_t number = load->in->lines;
        const char *why;

        if (strspn((const char *)line.data, " \t\r") == line.len)
            continue;
        why = read_pair(&pair, line);
        if (why != NULL && number == 1 && other_format(line) != NULL)
            why = ctl_text(load->c, "this is %s, but " NEEDS_LINES, other_format(line));
        if (why == NULL)
            note_origin(load, pair.origin, number);
        if (why == NULL && lacks_lease_end(load, &pair))
            why = LACKS_LEASE_END;
        if (why != NULL) {
            refuse_etcd_output(load); /* the more likely cause */
            refuse_line(load, CTL_BAD_INPUT, number, why);
        }
        take_pair(load, &pair, number);
        snprintf(text, sizeof text, "%" PRIu64 " keys", number);
        progress_show(&progress, text, load->size > 0 ? (double)load->in->taken / (double)load->size : -1);
    }
    progress_end(&progress);
    input_deinit(load->in);
    buf_deinit(&pair.fields[KEY]);
    buf_deinit(&pair.fields[VALUE]);
}

static void print_summary(const struct load *load)
{
    const bool is_preview = line_has(&load->c->line, "dry-run");

    if (is_preview)
        fprintf(stderr, "%" PRIu64 " keys would change.\n", load->previewed);
    else
        printf("%" PRIu64 " keys were written\n", load->batch->done);
    if (load->existing > 0)
        fprintf(stderr, "%" PRIu64 " keys exist and stay as they are.\n", load->existing);
    leases_print_skipped(load->skipped);
    if (load->batch->expired > 0)
        leases_warn_of_clock();
    leases_print_counts(load->batch->expired, load->batch->dropped);
}

void ctl_load(struct ctl *c)
{
    const struct line *l = &c->line;
    bool is_input = l->arg_count == 0 || strcmp(l->args[0], "-") == 0;
    struct input file = {0};
    struct load load = {.c = c,
                        .leases = {.c = c, .is_load = true},
                        .in = is_input ? ctl_stdin() : &file,
                        .name = is_input ? CTL_STDIN_NAME : l->args[0]};
    struct batch batch = {.c = c,
                          .ops_max = batch_ops_max(l),
                          .refused = ctl_text(c, "cannot load %s", load.name),
                          .left = count_existing,
                          .preview = line_has(l, "dry-run") ? preview : NULL,
                          .ctx = &load,
                          .leases = &load.leases};
    struct stat info;

    if (l->arg_count > 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "load takes one FILE, or reads standard input");
    leases_check_flags(c);
    load.guard = line_has(l, "only-missing") ? 0 : BATCH_ANY;
    if (!is_input)
        file.fd = open(load.name, O_RDONLY | O_CLOEXEC);
    if (load.in->fd < 0 || fstat(load.in->fd, &info) != 0)
        ctl_fail(CTL_IO, "cannot read %s: %s", load.name, strerror(errno));
    if (S_ISREG(info.st_mode)) {
        load.size = info.st_size;
        load.begin = lseek(load.in->fd, 0, SEEK_CUR);
        read_lines(&load);
        refuse_etcd_output(&load);
        lseek(load.in->fd, load.begin, SEEK_SET);
    }
    batch.to = ctl_client(c);
    if (load.largest.line != 0)
        batch_rehearse(&batch, &load.largest);
    arena_deinit(&load.arena);
    load.batch = &batch;
    read_lines(&load);
    batch_flush(&batch);
    print_summary(&load);
    batch_deinit(&batch);
    leases_deinit(&load.leases);
    if (!is_input)
        close(file.fd);
}
