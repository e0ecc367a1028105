/* txn -- a transaction written by a person, on standard input: conditions, then what is done if
 * they hold, then what is done if not; each list ends with an empty line. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/encoding/text.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/input.h"
#include "cmd/orlopctl/print/print.h"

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

/* Makes words of a condition: what it is about, the key, the relation, the value. */
static char **split_condition(struct ctl *c, const char *line)
{
    struct buf text = {0};
    bool quoted = false;
    char **words;
    size_t count;

    for (const char *p = line; *p != '\0'; p++) {
        quoted ^= *p == '"' && (p == line || p[-1] != '\\');
        buf_append_byte(&text, !quoted && (*p == '(' || *p == ')') ? ' ' : (uint8_t)*p);
    }
    buf_append_byte(&text, 0);
    words = line_split(&c->arena, (const char *)text.data, &count);
    buf_deinit(&text);
    return words != NULL && count == 4 ? words : NULL;
}

static void add_condition(struct ctl *c, struct orlop_request *txn, const char *line)
{
    char **words = split_condition(c, line);
    size_t target = 0, relation = 0;
    struct orlop_bytes key, one_key = {0};
    int64_t number;

    if (words == NULL)
        ctl_fail(CTL_BAD_INPUT, "malformed comparison: %s", line);
    while (target < ARRAY_LEN(targets) && strcmp(words[0], targets[target].name) != 0)
        target++;
    if (target == ARRAY_LEN(targets))
        ctl_fail(CTL_BAD_INPUT, "malformed comparison: %s (unknown target %s)", line, words[0]);
    while (relation < ARRAY_LEN(relations) && strcmp(words[2], relations[relation].name) != 0)
        relation++;
    if (relation == ARRAY_LEN(relations))
        ctl_fail(CTL_BAD_INPUT, "malformed comparison: %s (unknown relation %s)", line, words[2]);
    key = orlop_str(words[1]);
    if (targets[target].target == ORLOP_VALUE_OF) {
        orlop_txn_if_value(txn, key, one_key, relations[relation].relation, orlop_str(words[3]));
        return;
    }
    if (!line_read_int(words[3], targets[target].target == ORLOP_LEASE_OF ? 16 : 10, &number))
        ctl_fail(CTL_BAD_INPUT, "invalid txn compare request: %s", line);
    orlop_txn_if(txn, key, one_key, targets[target].target, relations[relation].relation, number);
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
    size_t count, kind = 0;
    char **words = line_split(&c->arena, text, &count), why[256];
    struct line line;

    while (words != NULL && kind < ARRAY_LEN(kinds) && !begins(kinds[kind].name, words[0]))
        kind++;
    if (words == NULL || kind == ARRAY_LEN(kinds))
        ctl_fail(CTL_BAD_INPUT, "invalid txn request: %s", text);
    if (line_parse(&line, program_command(kinds[kind].name), words + 1, count - 1, &c->arena, why, sizeof why) != OK)
        ctl_fail(CTL_BAD_INPUT, "%s", why);
    return kinds[kind].make(c, &line);
}

/* --- the whole -------------------------------------------------------------------------------- */

/* A line without blanks around it; NULL: an empty one, which ends a list. */
static char *next_line(struct ctl *c)
{
    struct bytes line;
    char *text;

    if (ctl_input_line(ctl_stdin(), CTL_STDIN_NAME, CTL_INPUT_BYTES_MAX, &line) == INPUT_END)
        ctl_fail(CTL_BAD_INPUT, "EOF");
    text = text_trim(text_printf(&c->arena, "%s", (const char *)line.data));
    return *text == '\0' ? NULL : text;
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
    bool ask = line_has(&c->line, "interactive");
    struct orlop_request *txn;
    const Etcdserverpb__TxnResponse *m;
    char *line;

    if (c->line.arg_count > 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "txn command does not accept argument");
    txn = orlop_txn(ctl_client(c));
    if (ask)
        puts("compares:");
    while ((line = next_line(c)) != NULL)
        add_condition(c, txn, line);
    if (ask)
        puts("success requests (get, put, del):");
    while ((line = next_line(c)) != NULL)
        orlop_txn_then(txn, read_request(c, line));
    if (ask)
        puts("failure requests (get, put, del):");
    while ((line = next_line(c)) != NULL)
        orlop_txn_else(txn, read_request(c, line));
    m = ctl_call(c, txn, &etcdserverpb__txn_response__descriptor);
    if (!print_reply(c, &m->base, fields_txn))
        print_answers(c, m);
}
