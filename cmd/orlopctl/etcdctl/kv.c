/* kv -- get, put, del, compaction. */
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/json/write.h"
#include "base/value.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/input.h"
#include "cmd/orlopctl/past/past.h"
#include "cmd/orlopctl/print/print.h"
#include "cmd/orlopctl/print/view.h"
#include "proto/reason.h"

static struct orlop_bytes arg(const struct line *l, size_t i)
{
    return ctl_bytes(line_arg(l, i));
}

struct orlop_request *ctl_with_range(struct orlop_request *r, const struct line *l)
{
    if (line_has(l, "prefix"))
        return orlop_with(r, ORLOP_PREFIX, 1);
    if (line_has(l, "from-key"))
        return orlop_with(r, ORLOP_FROM_KEY, 1);
    return l->arg_count > 1 ? orlop_until(r, arg(l, 1)) : r;
}

void ctl_check_range(const struct line *l)
{
    if (line_has(l, "prefix") && line_has(l, "from-key"))
        ctl_fail(CTL_BAD_ARGUMENTS, "`--prefix` and `--from-key` cannot be set at the same time, choose one");
    if (l->arg_count > 1 && (line_has(l, "prefix") || line_has(l, "from-key")))
        ctl_fail(CTL_BAD_ARGUMENTS,
                 "too many arguments, only accept one argument when `--prefix` or `--from-key` is set");
}

/* --- get -------------------------------------------------------------------------------------- */

static const struct {
    const char *name;
    enum orlop_sort by;
} sorts[] = {
    {"CREATE", ORLOP_BY_CREATE_REVISION}, {"KEY", ORLOP_BY_KEY},
    {"MODIFY", ORLOP_BY_MOD_REVISION},    {"VALUE", ORLOP_BY_VALUE},
    {"VERSION", ORLOP_BY_VERSION},
};

static struct orlop_request *with_order(struct orlop_request *r, const struct line *l)
{
    const char *by = line_text(l, "sort-by"), *order = line_text(l, "order");
    size_t i = 0;

    if (*order != '\0' && strcasecmp(order, "ASCEND") != 0 && strcasecmp(order, "DESCEND") != 0)
        ctl_fail(CTL_BAD_FEATURE, "bad sort order %s", order);
    while (*by != '\0' && i < ARRAY_LEN(sorts) && strcasecmp(by, sorts[i].name) != 0)
        i++;
    if (i == ARRAY_LEN(sorts))
        ctl_fail(CTL_BAD_FEATURE, "bad sort target %s", by);
    if (*by != '\0')
        orlop_with(r, ORLOP_SORT, sorts[i].by);
    return strcasecmp(order, "DESCEND") == 0 ? orlop_with(r, ORLOP_DESCENDING, 1) : r;
}

static void check_get(const struct line *l)
{
    const char *consistency = line_text(l, "consistency");

    if (l->arg_count == 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "get command needs one argument as key and an optional argument as range_end");
    ctl_check_range(l);
    if (line_has(l, "keys-only") && line_has(l, "count-only"))
        ctl_fail(CTL_BAD_ARGUMENTS, "`--keys-only` and `--count-only` cannot be set at the same time, choose one");
    if (strcmp(consistency, "l") != 0 && strcmp(consistency, "s") != 0)
        ctl_fail(CTL_BAD_FEATURE, "unknown consistency flag \"%s\"", consistency);
}

/* `revision` is that of --rev; 0: it is not looked up yet. */
static struct orlop_request *get_request(struct ctl *c, const struct line *l, int64_t revision)
{
    static const struct {
        const char *flag;
        enum orlop_option option;
    } numbers[] = {
        {"limit", ORLOP_LIMIT},
        {"min-create-rev", ORLOP_MIN_CREATE_REVISION},
        {"max-create-rev", ORLOP_MAX_CREATE_REVISION},
        {"min-mod-rev", ORLOP_MIN_MOD_REVISION},
        {"max-mod-rev", ORLOP_MAX_MOD_REVISION},
    };
    struct orlop_request *r;

    check_get(l);
    if (line_given(l, "snapshot") || backup_flags_given(l) != NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "--%s cannot be used in a transaction, which runs on the server",
                 backup_flags_given(l) ?: "snapshot");
    r = with_order(ctl_with_range(orlop_get(ctl_client(c), arg(l, 0)), l), l);
    revision = revision ?: ctl_revision(c, l, "rev");
    if (revision != 0)
        orlop_with(r, ORLOP_REVISION, revision);
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++) {
        int64_t number = ctl_revision(c, l, numbers[i].flag);

        if (number != 0)
            orlop_with(r, numbers[i].option, number);
    }
    if (line_has(l, "keys-only"))
        orlop_with(r, ORLOP_KEYS_ONLY, 1);
    if (line_has(l, "count-only"))
        orlop_with(r, ORLOP_COUNT_ONLY, 1);
    if (*line_text(l, "consistency") == 's')
        orlop_with(r, ORLOP_SERIALIZABLE, 1);
    return r;
}

struct orlop_request *ctl_get_request(struct ctl *c, const struct line *l)
{
    return get_request(c, l, 0);
}

/* In jsonl, where an empty value would be a value. */
static void print_keys(const Etcdserverpb__RangeResponse *m)
{
    for (size_t i = 0; i < m->n_kvs; i++) {
        struct buf out = {0};

        json_begin_object(&out, NULL);
        jsonl_kv(&out, m->kvs[i], false);
        jsonl_print(&out);
    }
}

static void print_range(struct ctl *c, const Etcdserverpb__RangeResponse *m)
{
    bool values_only = line_has(&c->line, "print-value-only");

    if (c->format == CTL_JSONL && line_has(&c->line, "keys-only")) {
        print_keys(m);
        return;
    }
    if (c->format == CTL_OBJECT) {
        for (size_t i = 0; i < m->n_kvs; i++)
            print_object(c, m->kvs[i]);
        return;
    }
    if (print_reply(c, &m->base, fields_range))
        return;
    if (view_is_wanted(c) && !values_only && !line_has(&c->line, "stream")) {
        view_keys(m->kvs, m->n_kvs, !line_has(&c->line, "keys-only"));
        return;
    }
    for (size_t i = 0; i < m->n_kvs; i++)
        print_got(c, m->kvs[i], !values_only);
}

static void get_stream(struct ctl *c, struct orlop_request *r)
{
    struct orlop_stream *s = orlop_open(r, NULL, NULL);
    struct orlop_reply *reply;
    struct arena arena = {0};

    while ((reply = orlop_next(s, -1)) != NULL) {
        Etcdserverpb__RangeResponse *m = ctl_decode_in_place(&arena, reply, &etcdserverpb__range_response__descriptor);

        m->count = orlop_count(reply); /* the server counts only from where a later call began */
        print_range(c, m);
        orlop_reply_free(reply);
        arena_reset(&arena);
    }
    arena_deinit(&arena);
    orlop_close(s);
}

static void check_values_format(const struct ctl *c)
{
    if (line_has(&c->line, "print-value-only") && c->format != CTL_SIMPLE)
        ctl_fail(CTL_BAD_ARGUMENTS, "print-value-only is only for `--write-out=simple`");
}

static const char *const needs_server[] = {"history",        "order",       "sort-by",     "min-create-rev",
                                           "max-create-rev", "min-mod-rev", "max-mod-rev", NULL};

static void refuse_for_backup(const struct line *l)
{
    for (const char *const *flag = needs_server; *flag != NULL; flag++)
        if (line_given(l, *flag))
            ctl_fail(CTL_BAD_ARGUMENTS, "that state is in the backup, which is read in key order: leave out --%s",
                     *flag);
}

/* False: the cluster serves that state, at `revision`. */
static bool get_past(struct ctl *c, int64_t *revision)
{
    const struct line *l = &c->line;
    struct past past = {.c = c, .omits_values = line_has(l, "keys-only") || line_has(l, "count-only")};

    check_get(l);
    check_values_format(c);
    if (*l->args[0] == '\0' && !line_has(l, "prefix") && !line_has(l, "from-key"))
        ctl_fail(CTL_BAD_ARGUMENTS, "the key is empty; for all keys, add --prefix");
    past.range = key_range_of_line(c);
    past_name_by_flags(&past);
    if (past.time != NULL || backup_flags_given(l) != NULL) /* before the wait, where that is known */
        refuse_for_backup(l);
    past_read(&past);
    if (past_is_live(&past)) {
        *revision = past.revision;
        return false;
    }
    refuse_for_backup(l);
    past_print_get(&past);
    past_close(&past);
    return true;
}

void ctl_get(struct ctl *c)
{
    const struct line *l = &c->line;
    const bool names_source = snapshot_is_given(l, needs_server) || backup_flags_given(l) != NULL;
    struct orlop_request *r;
    int64_t number, revision = 0;

    if (line_has(l, "history")) {
        ctl_history(c);
        return;
    }
    /* Scripts rely on etcdctl's error for the number of a compacted revision. */
    if ((names_source || (line_has(l, "rev") && value_parse_int(line_text(l, "rev"), &number) != NULL)) &&
        get_past(c, &revision))
        return;
    r = get_request(c, l, revision);
    if (line_has(l, "count-only") && c->format != CTL_FIELDS)
        ctl_fail(CTL_BAD_ARGUMENTS, "--count-only is only for `--write-out=fields`");
    check_values_format(c);
    if (line_has(l, "stream"))
        get_stream(c, r);
    else
        print_range(c, ctl_call_last(c, r, &etcdserverpb__range_response__descriptor));
}

/* --- put -------------------------------------------------------------------------------------- */

static struct bytes read_input(struct ctl *c)
{
    struct bytes all;

    if (!input_rest(ctl_stdin(), CTL_INPUT_BYTES_MAX, &all))
        ctl_fail_value(CTL_STDIN_NAME);
    all = arena_copy(&c->arena, all);
    input_deinit(ctl_stdin());
    return all;
}

struct orlop_request *ctl_put_request(struct ctl *c, const struct line *l)
{
    const char *lease = line_text(l, "lease");
    bool ignore_value = line_has(l, "ignore-value");
    struct orlop_bytes value = {0};
    struct orlop_request *r;
    int64_t id;

    if (l->arg_count == 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "put command needs 1 argument and input from stdin or 2 arguments");
    if (ignore_value && l->arg_count > 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "put command needs only 1 argument when 'ignore-value' is set");
    if (!line_read_int(lease, 16, &id))
        ctl_fail(CTL_BAD_ARGUMENTS, "bad lease ID (\"%s\" is not a number), expecting ID in Hex", lease);
    if (l->arg_count > 1) {
        value = arg(l, 1);
    } else if (!ignore_value) {
        if (l == &c->line) /* in a transaction, the input is the script */
            value = ctl_bytes(read_input(c));
        if (value.len == 0)
            ctl_fail(CTL_BAD_ARGUMENTS, "put command needs 1 argument and input from stdin or 2 arguments");
    }
    r = orlop_put(ctl_client(c), arg(l, 0), value);
    if (id != 0)
        orlop_with(r, ORLOP_LEASE, id);
    if (ignore_value)
        orlop_with(r, ORLOP_IGNORE_VALUE, 1);
    if (line_has(l, "ignore-lease"))
        orlop_with(r, ORLOP_IGNORE_LEASE, 1);
    return line_has(l, "prev-kv") ? orlop_with(r, ORLOP_PREV_KV, 1) : r;
}

void ctl_put(struct ctl *c)
{
    const Etcdserverpb__PutResponse *m =
        ctl_call(c, ctl_put_request(c, &c->line), &etcdserverpb__put_response__descriptor);

    if (print_reply(c, &m->base, fields_put))
        return;
    puts("OK");
    if (m->prev_kv != NULL)
        print_kv(c, m->prev_kv, true);
}

/* --- del -------------------------------------------------------------------------------------- */

static void check_del(const struct line *l)
{
    if (l->arg_count == 0 || l->arg_count > 2)
        ctl_fail(CTL_BAD_ARGUMENTS, "del command needs one argument as key and an optional argument as range_end");
    ctl_check_range(l);
    if (line_has(l, "in-parts") && line_has(l, "prev-kv"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--in-parts cannot print previous values; save them with orlopctl dump first");
    if (line_has(l, "in-parts") && l->arg_count == 1 && !line_has(l, "prefix") && !line_has(l, "from-key"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--in-parts needs a range: --prefix, --from-key or END");
}

struct orlop_request *ctl_del_request(struct ctl *c, const struct line *l)
{
    struct orlop_request *r;

    check_del(l);
    if (line_has(l, "in-parts"))
        ctl_fail(CTL_BAD_ARGUMENTS, "--in-parts cannot be used in a transaction, which is one write");
    r = ctl_with_range(orlop_delete(ctl_client(c), arg(l, 0)), l);
    return line_has(l, "prev-kv") ? orlop_with(r, ORLOP_PREV_KV, 1) : r;
}

enum { MANY = 100 }; /* more than that are not deleted by mistake */

/* Whoever types it is told what it means. */
static void ask_about_many(struct ctl *c)
{
    struct orlop_request *r;
    struct orlop_reply *reply;

    if (!ctl_can_ask() || !ctl_is_typed() || line_has(&c->line, "yes"))
        return;
    r = orlop_with(ctl_with_range(orlop_get(ctl_client(c), arg(&c->line, 0)), &c->line), ORLOP_COUNT_ONLY, 1);
    reply = orlop_call(orlop_with(r, ORLOP_TIMEOUT_MS, ctl_timeout_ms(c)));
    /* Who may not read may still delete. */
    if (orlop_code(reply) == ORLOP_OK && orlop_count(reply) > MANY &&
        !ctl_confirm(c, "Delete %" PRId64 " keys?", orlop_count(reply)))
        ctl_fail(CTL_INTERRUPTED, "nothing was deleted");
    orlop_reply_free(reply);
}

void ctl_del(struct ctl *c)
{
    const struct line *l = &c->line;
    const Etcdserverpb__DeleteRangeResponse *m;

    check_del(l);
    ask_about_many(c);
    /* Two names mean two keys to many, and a range here. */
    if (l->arg_count == 2 && !line_has(l, "range")) {
        printable_fprintf(
            stderr,
            "Warning: Keys between \"%s\" and \"%s\" will be deleted. Please interrupt the command within next 2 "
            "seconds to cancel. You can provide `--range` flag to avoid the delay.\n",
            l->args[0], l->args[1]);
        sleep(2);
    }
    m = line_has(l, "in-parts")
            ? ctl_delete_in_parts(c)
            : ctl_call_last(c, ctl_del_request(c, l), &etcdserverpb__delete_range_response__descriptor);
    if (print_reply(c, &m->base, fields_delete))
        return;
    printf("%" PRId64 "\n", m->deleted);
    for (size_t i = 0; i < m->n_prev_kvs; i++)
        print_kv(c, m->prev_kvs[i], true);
}

/* --- compaction ------------------------------------------------------------------------------- */

static struct orlop_reply *compact(struct ctl *c, int64_t revision, bool physical)
{
    struct orlop_request *r = orlop_with(orlop_compact(ctl_client(c), revision), ORLOP_PHYSICAL, physical);

    return orlop_call(orlop_with(r, ORLOP_TIMEOUT_MS, ctl_timeout_ms(c)));
}

/* Frees the reply. Ends the program unless the revision is compacted, by this request or by an earlier one. */
static void expect_compacted(struct orlop_reply *reply)
{
    if (orlop_code(reply) != ORLOP_OK && reason_of(orlop_text(reply)) != REASON_COMPACTED)
        ctl_fail_call(orlop_text(reply));
    orlop_reply_free(reply);
}

/* After a physical compaction has timed out. A repeated request also waits for the removal. A plain one in between
 * shows that the cluster works, and that only the removal takes long. */
static void await_removal(struct ctl *c, int64_t revision)
{
    for (bool told = false;; told = true) {
        struct orlop_reply *reply;

        expect_compacted(compact(c, revision, false));
        if (line_given(&c->line, "command-timeout"))
            ctl_fail(CTL_ERROR, "context deadline exceeded: the revision is compacted, and the old revisions are "
                                "still being removed in the background");
        if (!told)
            fprintf(stderr, "Waiting until the old revisions are removed. That goes on if you interrupt this.\n");
        reply = compact(c, revision, true);
        if (orlop_code(reply) != ORLOP_DEADLINE_EXCEEDED) {
            expect_compacted(reply);
            return;
        }
        orlop_reply_free(reply);
    }
}

void ctl_compaction(struct ctl *c)
{
    const struct line *l = &c->line;
    struct orlop_reply *reply;
    int64_t revision;

    if (l->arg_count != 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "compaction command needs 1 argument");
    if (!line_read_int(l->args[0], 10, &revision)) {
        if (!line_is_moment(l->args[0]))
            ctl_fail(CTL_ERROR, "\"%s\" is not a number", l->args[0]);
        revision = ctl_revision_of(c, l->args[0]);
    }
    reply = compact(c, revision, line_has(l, "physical"));
    if (line_has(l, "physical") && orlop_code(reply) == ORLOP_DEADLINE_EXCEEDED)
        await_removal(c, revision);
    else if (orlop_code(reply) != ORLOP_OK)
        ctl_fail_call(orlop_text(reply));
    orlop_reply_free(reply);
    printf("compacted revision %" PRId64 "\n", revision);
}
