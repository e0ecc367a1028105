/* python_requests -- builds a request from a tuple of the Python package: its kind, and the arguments as the program gave them.
 *
 *   GET      key, end, prefix, revision, count_only, limit, sort, descending, keys_only, serializable
 *   PUT      key, value, lease, ttl, keep_ttl, previous
 *   DELETE   key, end, prefix, previous, in_parts
 *   REPLACE  key, old, new, ttl, keep_ttl
 *   ADD      key, n, ttl
 *   TXN      when, then, otherwise: sequences of objects that give their own tuple as an attribute
 *   COMPARE  key, end, prefix, target, relation, operand
 *
 * Numbers and flags at the end may be left out. An argument that is not exactly bytes, a str, a small int or a bool goes through
 * the package's function for it, so each rule and each message exists once. Older packages use newer libraries, so kinds and
 * arguments may only be appended. */
#include <assert.h>

#include "client/python_private.h"

enum kind { KIND_GET, KIND_PUT, KIND_DELETE, KIND_REPLACE, KIND_ADD, KIND_TXN, KIND_COMPARE };

enum {
    DEPTH_MAX = 500, /* of transactions; building and encoding them takes stack */
    HELD_MAX = 4,    /* a comparison's range, key, end and operand */
};

struct builder {
    const struct python_calls *py;
    struct orlop_client *client;
    size_t item_count;
    unsigned depth;
    bool failed; /* an exception is set, so nothing calls Python any more, and all arguments read as empty */
};

struct arguments {
    struct builder *builder;
    void *tuple;
    ptrdiff_t size;
    void *held[HELD_MAX]; /* the converted ones, whose bytes are borrowed */
    size_t held_count;
};

struct key_range {
    struct orlop_bytes key, end;
    bool is_prefix;
};

/* --- arguments -------------------------------------------------------------------------------- */

static struct arguments arguments_of(struct builder *b, void *tuple)
{
    const ptrdiff_t size = b->py->PyTuple_Size(tuple);

    b->failed |= size < 0;
    return (struct arguments){.builder = b, .tuple = tuple, .size = size};
}

static void arguments_deinit(const struct arguments *a)
{
    for (size_t i = 0; i < a->held_count; i++)
        a->builder->py->objects.Py_DecRef(a->held[i]);
}

/* Borrowed. One that was left out is False. */
static void *at(const struct arguments *a, ptrdiff_t index)
{
    const struct python_calls *py = a->builder->py;

    return index < a->size ? py->objects.PyTuple_GetItem(a->tuple, index) : py->false_object;
}

/* Takes the result of a call. */
static void *hold(struct arguments *a, void *object)
{
    assert(a->held_count < HELD_MAX);
    a->builder->failed |= object == NULL;
    a->held[a->held_count++] = object;
    return object;
}

static bool is_exactly(const struct python_calls *py, void *object, const void *type)
{
    void *own = py->PyObject_Type(object);

    py->objects.Py_DecRef(own);
    return own == type;
}

static struct orlop_bytes text_of(struct arguments *a, void *object)
{
    const struct python_calls *py = a->builder->py;
    char *data = NULL;
    ptrdiff_t len = 0;

    if (!a->builder->failed && !is_exactly(py, object, py->bytes_type))
        object = hold(a, is_exactly(py, object, py->str_type) ? py->PyUnicode_AsUTF8String(object)
                                                              : py->PyObject_CallFunction(py->to_bytes, "(O)", object));
    if (!a->builder->failed)
        a->builder->failed = py->PyBytes_AsStringAndSize(object, &data, &len) != 0;
    return (struct orlop_bytes){data, (size_t)len};
}

/* Takes the result of a function that has checked the number's range. */
static int64_t take_number(struct builder *b, void *checked)
{
    int overflow;
    const int64_t number = checked == NULL ? 0 : b->py->PyLong_AsLongLongAndOverflow(checked, &overflow);

    b->py->objects.Py_DecRef(checked);
    b->failed = b->py->PyErr_Occurred() != NULL;
    return b->failed ? 0 : number;
}

/* False: it must be converted or refused. */
static bool read_plain_number(const struct builder *b, void *object, int64_t *out)
{
    int overflow = 0;

    *out = 0;
    if (b->failed || object == b->py->false_object)
        return true;
    if (!is_exactly(b->py, object, b->py->int_type))
        return false;
    *out = b->py->PyLong_AsLongLongAndOverflow(object, &overflow);
    return overflow == 0;
}

static int64_t number_at(const struct arguments *a, ptrdiff_t index, const char *name)
{
    struct builder *b = a->builder;
    void *object = at(a, index);
    int64_t number;

    if (read_plain_number(b, object, &number))
        return number;
    return take_number(b, b->py->PyObject_CallFunction(b->py->to_int64, "sO", name, object));
}

static bool flag_at(const struct arguments *a, ptrdiff_t index, const char *name)
{
    struct builder *b = a->builder;
    void *object = at(a, index);

    if (b->failed || object == b->py->false_object || object == b->py->true_object)
        return object == b->py->true_object;
    return take_number(b, b->py->PyObject_CallFunction(b->py->to_flag, "sO", name, object)) != 0;
}

static int64_t lease_at(const struct arguments *a, ptrdiff_t index)
{
    struct builder *b = a->builder;
    void *object = at(a, index);
    int64_t lease;

    if (read_plain_number(b, object, &lease))
        return lease;
    return take_number(b, b->py->PyObject_CallFunction(b->py->to_lease, "(O)", object));
}

/* `keep_ttl` is the next argument. 0: none. */
static int64_t ttl_at(const struct arguments *a, ptrdiff_t index, int64_t lease)
{
    struct builder *b = a->builder;
    void *ttl = at(a, index), *keep_ttl = at(a, index + 1);

    if (b->failed || (ttl == b->py->objects.none && keep_ttl == b->py->false_object))
        return 0;
    return take_number(b, b->py->PyObject_CallFunction(b->py->to_ttl, "OLO", ttl, (long long)lease, keep_ttl));
}

/* Of the first three arguments. */
static struct key_range range_of(struct arguments *a)
{
    const struct python_calls *py = a->builder->py;
    struct key_range range = {.is_prefix = flag_at(a, 3, "prefix")};
    void *both;

    if (a->builder->failed || at(a, 2) == py->objects.none) {
        range.key = text_of(a, at(a, 1));
    } else if ((both = hold(a, py->PyObject_CallFunction(py->to_range, "OOO", at(a, 1), at(a, 2), at(a, 3)))) != NULL) {
        range.key = text_of(a, py->objects.PyTuple_GetItem(both, 0));
        range.end = text_of(a, py->objects.PyTuple_GetItem(both, 1));
    }
    return range;
}

/* --- single operations ------------------------------------------------------------------------ */

/* Every option is 0 by default. */
static struct orlop_request *with(struct orlop_request *r, enum orlop_option option, int64_t value)
{
    return value != 0 ? orlop_with(r, option, value) : r;
}

static struct orlop_request *with_range(struct orlop_request *r, struct key_range range)
{
    return range.end.len > 0 ? orlop_until(r, range.end) : with(r, ORLOP_PREFIX, range.is_prefix);
}

static struct orlop_request *new_get(struct arguments *a)
{
    const struct key_range range = range_of(a);
    struct orlop_request *r = with_range(orlop_get(a->builder->client, range.key), range);

    with(r, ORLOP_REVISION, number_at(a, 4, "revision"));
    with(r, ORLOP_COUNT_ONLY, flag_at(a, 5, "count_only"));
    with(r, ORLOP_LIMIT, number_at(a, 6, "limit"));
    with(r, ORLOP_SORT, number_at(a, 7, "order"));
    with(r, ORLOP_DESCENDING, flag_at(a, 8, "descending"));
    with(r, ORLOP_KEYS_ONLY, flag_at(a, 9, "keys_only"));
    with(r, ORLOP_SERIALIZABLE, flag_at(a, 10, "serializable"));
    return with(r, ORLOP_UNARY, true);
}

static struct orlop_request *new_put(struct arguments *a)
{
    const int64_t lease = lease_at(a, 3), ttl = ttl_at(a, 4, lease);
    const struct orlop_bytes key = text_of(a, at(a, 1)), value = text_of(a, at(a, 2));
    struct orlop_request *r = orlop_put(a->builder->client, key, value);

    with(r, ORLOP_LEASE, lease);
    with(r, ORLOP_PUT_TTL, ttl);
    with(r, ORLOP_IGNORE_LEASE, flag_at(a, 5, "keep_ttl"));
    return with(r, ORLOP_PREV_KV, flag_at(a, 6, "previous"));
}

static struct orlop_request *new_delete(struct arguments *a)
{
    const struct key_range range = range_of(a);
    struct orlop_request *r = with_range(orlop_delete(a->builder->client, range.key), range);

    with(r, ORLOP_PREV_KV, flag_at(a, 4, "previous"));
    return with(r, ORLOP_IN_PARTS, flag_at(a, 5, "in_parts"));
}

/* Without an old value it is a create, and there is no TTL to keep. */
static struct orlop_request *new_replace(struct arguments *a)
{
    struct orlop_client *c = a->builder->client;
    const int64_t ttl = ttl_at(a, 4, 0);
    const struct orlop_bytes key = text_of(a, at(a, 1)), value = text_of(a, at(a, 3));
    struct orlop_request *r;

    if (at(a, 2) == a->builder->py->objects.none)
        return with(orlop_create(c, key, value), ORLOP_PUT_TTL, ttl);
    r = with(orlop_replace(c, key, text_of(a, at(a, 2)), value), ORLOP_PUT_TTL, ttl);
    return with(r, ORLOP_IGNORE_LEASE, flag_at(a, 5, "keep_ttl"));
}

static struct orlop_request *new_add(struct arguments *a)
{
    const int64_t ttl = ttl_at(a, 3, 0);
    const struct orlop_bytes key = text_of(a, at(a, 1));

    return with(orlop_add(a->builder->client, key, number_at(a, 2, "n")), ORLOP_PUT_TTL, ttl);
}

/* --- transactions ----------------------------------------------------------------------------- */

static struct orlop_request *new_request(struct builder *b, void *tuple);

static void refuse_kind(struct builder *b)
{
    if (!b->failed)
        b->py->PyErr_SetString(b->py->type_error, "a comparison and an operation cannot take each other's place");
    b->failed = true;
}

static void add_comparison(struct builder *b, struct orlop_request *txn, void *tuple)
{
    struct arguments a = arguments_of(b, tuple);
    struct key_range range;
    enum orlop_target target;
    enum orlop_relation relation;

    if (number_at(&a, 0, "kind") != KIND_COMPARE)
        refuse_kind(b);
    range = range_of(&a);
    target = (enum orlop_target)number_at(&a, 4, "target");
    relation = (enum orlop_relation)number_at(&a, 5, "relation");
    if (target == ORLOP_VALUE_OF)
        orlop_txn_if_value(txn, range.key, range.end, relation, text_of(&a, at(&a, 6)));
    else
        orlop_txn_if(txn, range.key, range.end, target, relation, number_at(&a, 6, "operand"));
    with(txn, ORLOP_PREFIX, range.is_prefix);
    arguments_deinit(&a);
}

static void add_then(struct builder *b, struct orlop_request *txn, void *tuple)
{
    struct orlop_request *r = new_request(b, tuple);

    if (r != NULL)
        orlop_txn_then(txn, r);
}

static void add_otherwise(struct builder *b, struct orlop_request *txn, void *tuple)
{
    struct orlop_request *r = new_request(b, tuple);

    if (r != NULL)
        orlop_txn_else(txn, r);
}

static void add_each(struct arguments *a, ptrdiff_t index, struct orlop_request *txn,
                     void (*add)(struct builder *b, struct orlop_request *txn, void *tuple))
{
    struct builder *b = a->builder;
    const struct python_calls *py = b->py;
    void *items = b->failed ? NULL : hold(a, py->PySequence_Tuple(at(a, index)));
    const ptrdiff_t count = items == NULL ? 0 : py->PyTuple_Size(items);

    for (ptrdiff_t i = 0; i < count && !b->failed; i++) {
        void *item = py->objects.PyTuple_GetItem(items, i);
        void *tuple = python_pause(py, ++b->item_count) ? py->PyObject_GetAttr(item, py->request_name) : NULL;

        b->failed = tuple == NULL;
        if (tuple != NULL)
            add(b, txn, tuple);
        py->objects.Py_DecRef(tuple);
    }
}

static struct orlop_request *new_txn(struct arguments *a)
{
    struct builder *b = a->builder;
    struct orlop_request *txn = orlop_txn(b->client);

    if (++b->depth > DEPTH_MAX) {
        b->py->PyErr_SetString(b->py->recursion_error, "the transactions are nested too deeply");
        b->failed = true;
    }
    add_each(a, 1, txn, add_comparison);
    add_each(a, 2, txn, add_then);
    add_each(a, 3, txn, add_otherwise);
    b->depth--;
    return txn;
}

static struct orlop_request *new_request(struct builder *b, void *tuple)
{
    static struct orlop_request *(*const builders[])(struct arguments *a) = {
        [KIND_GET] = new_get,         [KIND_PUT] = new_put, [KIND_DELETE] = new_delete,
        [KIND_REPLACE] = new_replace, [KIND_ADD] = new_add, [KIND_TXN] = new_txn};
    struct arguments a = arguments_of(b, tuple);
    const int64_t kind = number_at(&a, 0, "kind");
    struct orlop_request *r;

    if (kind < KIND_GET || kind > KIND_TXN) {
        refuse_kind(b);
        return NULL;
    }
    r = builders[kind](&a);
    arguments_deinit(&a);
    if (!b->failed)
        return r;
    orlop_request_free(r);
    return NULL;
}

struct orlop_request *python_request(const struct python_calls *py, struct orlop_client *c, void *tuple)
{
    return new_request(&(struct builder){.py = py, .client = c}, tuple);
}
