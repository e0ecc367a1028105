/* txn -- a transaction written by a person, on standard input: conditions, then what is done if
 * they hold, then what is done if not; each list ends with an empty line. */
#include <inttypes.h>
#include <stdio.h>

#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/etcdctl/words.h"
#include "cmd/orlopctl/input.h"
#include "cmd/orlopctl/print/print.h"
#include "cmd/orlopctl/round.h"

/* --- conditions: mod("key") > "0" ------------------------------------------------------------- */

static const struct {
    const char *name;
    enum orlop_target target;
} targets[] = {
    {"ver", ORLOP_VERSION_OF},       {"version", ORLOP_VERSION_OF},
    {"c", ORLOP_CREATE_REVISION_OF}, {"create", ORLOP_CREATE_REVISION_OF},
    {"m", ORLOP_MOD_REVISION_OF},    {"mod", ORLOP_MOD_REVISION_OF},
    {"val", ORLOP_VALUE_OF},         {"value", ORLOP_VALUE_OF},
    {"lease", ORLOP_LEASE_OF},
};
static const struct {
    const char *name;
    enum orlop_relation relation;
} relations[] = {{"=", ORLOP_EQUAL}, {"!=", ORLOP_NOT_EQUAL}, {">", ORLOP_GREATER}, {"<", ORLOP_LESS}};

struct comparison {
    struct bytes target, key, relation, value;
};

static struct bytes take_part(struct ctl *c, const char **at, const char *ends)
{
    *at += strspn(*at, WORDS_BLANKS);
    return words_take(&c->arena, at, "\"'`", ends);
}

static bool take_mark(const char **at, char mark)
{
    *at += strspn(*at, WORDS_BLANKS);
    if (**at != mark)
        return false;
    ++*at;
    return true;
}

/* etcdctl ignores whatever follows the value. Here that may only be a comment, so that no second condition is lost. */
static bool read_comparison(struct ctl *c, const char *at, struct comparison *out)
{
    return (out->target = take_part(c, &at, WORDS_BLANKS "(")).data != NULL && take_mark(&at, '(') &&
           (out->key = take_part(c, &at, WORDS_BLANKS ")")).data != NULL && take_mark(&at, ')') &&
           (out->relation = take_part(c, &at, WORDS_BLANKS)).data != NULL &&
           (out->value = take_part(c, &at, WORDS_BLANKS)).data != NULL && (*at == '\0' || take_mark(&at, '#'));
}

static void add_condition(struct ctl *c, struct orlop_request *txn, const char *line)
{
    const struct orlop_bytes one_key = {0};
    size_t target = 0, relation = 0;
    struct comparison x;
    int64_t number;

    if (!read_comparison(c, line, &x))
        ctl_fail(CTL_BAD_INPUT, "malformed comparison: %s", line);
    while (target < ARRAY_LEN(targets) && !bytes_eq(x.target, bytes_str(targets[target].name)))
        target++;
    if (target == ARRAY_LEN(targets))
        ctl_fail(CTL_BAD_INPUT, "malformed comparison: %s (unknown target %s)", line, x.target.data);
    while (relation < ARRAY_LEN(relations) && !bytes_eq(x.relation, bytes_str(relations[relation].name)))
        relation++;
    if (relation == ARRAY_LEN(relations))
        ctl_fail(CTL_BAD_INPUT, "malformed comparison: %s (unknown relation %s)", line, x.relation.data);
    if (targets[target].target == ORLOP_VALUE_OF) {
        orlop_txn_if_value(txn, ctl_bytes(x.key), one_key, relations[relation].relation, ctl_bytes(x.value));
        return;
    }
    if (memchr(x.value.data, 0, x.value.len) != NULL ||
        !line_read_int((const char *)x.value.data, targets[target].target == ORLOP_LEASE_OF ? 16 : 10, &number))
        ctl_fail(CTL_BAD_INPUT, "invalid txn compare request: %s", line);
    orlop_txn_if(txn, ctl_bytes(x.key), one_key, targets[target].target, relations[relation].relation, number);
}

/* --- requests: as on the command line --------------------------------------------------------- */

static bool begins(const char *name, const char *word)
{
    return *word != '\0' && strncmp(name, word, strlen(word)) == 0;
}

static struct orlop_request *read_request(struct ctl *c, const char *text)
{
    static const struct {
        const char *name;
        struct orlop_request *(*make)(struct ctl *c, const struct line *l);
    } kinds[] = {{"get", ctl_get_request}, {"put", ctl_put_request}, {"del", ctl_del_request}};
    const struct words words = words_split(&c->arena, text);
    size_t kind = 0;
    struct line line;

    while (kind < ARRAY_LEN(kinds) && !begins(kinds[kind].name, words.texts[0]))
        kind++;
    if (kind == ARRAY_LEN(kinds))
        ctl_fail(CTL_BAD_INPUT, "invalid txn request: %s", text);
    words_parse(&c->arena, &words, program_command(kinds[kind].name), CTL_BAD_INPUT, &line);
    return kinds[kind].make(c, &line);
}

static void add_success(struct ctl *c, struct orlop_request *txn, const char *line)
{
    orlop_txn_then(txn, read_request(c, line));
}

static void add_failure(struct ctl *c, struct orlop_request *txn, const char *line)
{
    orlop_txn_else(txn, read_request(c, line));
}

/* --- the whole -------------------------------------------------------------------------------- */

/* A server's memory limits a transaction to a few hundred operations for each MiB. */
enum { SCRIPT_LINES_MAX = 200000, SCRIPT_BYTES_MAX = 128 << 20 };

/* A line without blanks around it. An empty one ends a list. */
static const char *next_line(struct ctl *c)
{
    struct input *in = ctl_stdin();
    struct bytes line;

    if (ctl_input_line(in, CTL_STDIN_NAME, SCRIPT_BYTES_MAX, &line) == INPUT_END)
        ctl_fail(CTL_BAD_INPUT, "EOF -- nothing was sent: each of the three sections must end with an empty line");
    if (in->lines > SCRIPT_LINES_MAX || in->taken > SCRIPT_BYTES_MAX)
        ctl_fail(CTL_BAD_INPUT, "the transaction has more than %d lines or %d MiB; split it, or use `orlopctl load`",
                 SCRIPT_LINES_MAX, SCRIPT_BYTES_MAX >> 20);
    return words_trim(&c->arena, line);
}

static void read_list(struct ctl *c, struct orlop_request *txn, const char *title,
                      void (*add)(struct ctl *c, struct orlop_request *txn, const char *line))
{
    if (line_has(&c->line, "interactive")) {
        puts(title);
        fflush(stdout);
    }
    for (bool more = true; more;) {
        struct round round = round_begin(c);
        const char *line = next_line(c);

        more = *line != '\0';
        if (more)
            add(c, txn, line);
        round_end(c, &round);
    }
}

static void print_answers(struct ctl *c, const Etcdserverpb__TxnResponse *m)
{
    puts(m->succeeded ? "SUCCESS" : "FAILURE");
    for (size_t i = 0; i < m->n_responses; i++) {
        const Etcdserverpb__ResponseOp *r = m->responses[i];

        puts("");
        switch (r->response_case) {
        case ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE:
            for (size_t n = 0; n < r->response_range->n_kvs; n++)
                print_kv(c, r->response_range->kvs[n], true);
            break;
        case ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT:
            puts("OK");
            if (r->response_put->prev_kv != NULL)
                print_kv(c, r->response_put->prev_kv, true);
            break;
        case ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE:
            printf("%" PRId64 "\n", r->response_delete_range->deleted);
            for (size_t n = 0; n < r->response_delete_range->n_prev_kvs; n++)
                print_kv(c, r->response_delete_range->prev_kvs[n], true);
            break;
        default:
            break;
        }
    }
}

static void fields_txn(struct ctl *c, const void *message)
{
    const Etcdserverpb__TxnResponse *m = message;

    field_header(c, m->header);
    field_bool("Succeeded", m->succeeded);
    for (size_t i = 0; i < m->n_responses; i++) {
        const Etcdserverpb__ResponseOp *r = m->responses[i];

        if (r->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_RANGE)
            fields_range(c, r->response_range);
        else if (r->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_PUT)
            fields_put(c, r->response_put);
        else if (r->response_case == ETCDSERVERPB__RESPONSE_OP__RESPONSE_RESPONSE_DELETE_RANGE)
            fields_delete(c, r->response_delete_range);
    }
}

void ctl_txn(struct ctl *c)
{
    struct orlop_request *txn;
    const Etcdserverpb__TxnResponse *m;

    if (c->line.arg_count > 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "txn command does not accept argument");
    txn = orlop_txn(ctl_client(c));
    read_list(c, txn, "compares:", add_condition);
    read_list(c, txn, "success requests (get, put, del):", add_success);
    read_list(c, txn, "failure requests (get, put, del):", add_failure);
    m = ctl_call_last(c, txn, &etcdserverpb__txn_response__descriptor);
    if (!print_reply(c, &m->base, fields_txn))
        print_answers(c, m);
}
