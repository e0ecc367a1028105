/* python -- builds the pairs and events of the Python package.
 *
 * Python code takes several times as long, much of it in the garbage collector, which visits every instance of a
 * subclass of tuple again and again. A Pair holds only bytes and integers, so it cannot be part of a cycle, and is
 * untracked here, as CPython does with such a plain tuple. An Event can be given any attribute, so it stays tracked. */
#include "client/python_private.h"

enum { ITEMS_PER_PAUSE = 256 };

enum { PAIR_KEY, PAIR_VALUE, PAIR_CREATE_REVISION, PAIR_MOD_REVISION, PAIR_VERSION, PAIR_LEASE, PAIR_FIELDS };
enum { EVENT_KEY, EVENT_VALUE, EVENT_REVISION, EVENT_FIELDS };

/* Lists of at most `count` items of the reply, from item `start` on. */
ORLOP_API void *orlop_python_pairs(const struct python *py, const struct orlop_reply *r, size_t start, size_t count);
ORLOP_API void *orlop_python_events(const struct python *py, const struct orlop_reply *r, size_t start, size_t count);
/* The pair that orlop_find() finds, or None. */
ORLOP_API void *orlop_python_find(const struct python *py, const struct orlop_reply *r, struct orlop_bytes key);

/* --- objects ---------------------------------------------------------------------------------- */

/* The arguments of tuple_new(): one plain tuple, which is filled again for each object. */
struct scratch {
    void *arguments;
    void *fields;                /* borrowed from `arguments` */
    const struct orlop_kv *last; /* the pair that `fields` holds; NULL: none */
};

/* Takes `item`, which is NULL after a failure. */
static bool set(const struct python *py, void *tuple, ptrdiff_t index, void *item)
{
    return item != NULL && py->PyTuple_SetItem(tuple, index, item) == 0;
}

static void *new_bytes(const struct python *py, struct orlop_bytes b)
{
    return py->PyBytes_FromStringAndSize(b.data, (ptrdiff_t)b.len);
}

/* PyTuple_SetItem() needs the only reference, so the tuples are hidden from gc.get_objects(). */
static bool scratch_init(const struct python *py, struct scratch *s, ptrdiff_t field_count)
{
    *s = (struct scratch){.arguments = py->PyTuple_New(1)};
    if (s->arguments == NULL)
        return false;
    py->PyObject_GC_UnTrack(s->arguments);
    s->fields = py->PyTuple_New(field_count);
    if (!set(py, s->arguments, 0, s->fields))
        return false;
    py->PyObject_GC_UnTrack(s->fields);
    return true;
}

static bool set_number(const struct python *py, const struct scratch *s, ptrdiff_t index, int64_t number)
{
    return set(py, s->fields, index, py->PyLong_FromLongLong(number));
}

/* A key that was written once has one revision. */
static bool set_mod_revision(const struct python *py, const struct scratch *s, const struct orlop_kv *kv)
{
    if (kv->mod_revision != kv->create_revision)
        return set_number(py, s, PAIR_MOD_REVISION, kv->mod_revision);
    return set(py, s->fields, PAIR_MOD_REVISION, python_ref(py, py->PyTuple_GetItem(s->fields, PAIR_CREATE_REVISION)));
}

/* Pairs share the numbers that they have in common with their neighbour. */
static bool set_numbers(const struct python *py, const struct scratch *s, const struct orlop_kv *kv)
{
    const struct orlop_kv *last = s->last;

    return ((last != NULL && last->create_revision == kv->create_revision) ||
            set_number(py, s, PAIR_CREATE_REVISION, kv->create_revision)) &&
           ((last != NULL && last->mod_revision == kv->mod_revision) || set_mod_revision(py, s, kv)) &&
           ((last != NULL && last->version == kv->version) || set_number(py, s, PAIR_VERSION, kv->version)) &&
           ((last != NULL && last->lease == kv->lease) || set_number(py, s, PAIR_LEASE, kv->lease));
}

static void *new_pair(const struct python *py, struct scratch *s, const struct orlop_kv *kv)
{
    void *pair;

    if (!set(py, s->fields, PAIR_KEY, new_bytes(py, kv->key)) ||
        !set(py, s->fields, PAIR_VALUE, new_bytes(py, kv->value)) || !set_numbers(py, s, kv))
        return NULL;
    s->last = kv;
    pair = py->tuple_new(py->pair_type, s->arguments, NULL);
    if (pair != NULL)
        py->PyObject_GC_UnTrack(pair);
    return pair;
}

/* The event shares the objects of `pair`. */
static void *new_event_of(const struct python *py, const struct scratch *s, void *pair, bool is_put)
{
    if (!set(py, s->fields, EVENT_KEY, python_ref(py, py->PyTuple_GetItem(pair, PAIR_KEY))) ||
        !set(py, s->fields, EVENT_VALUE, python_ref(py, is_put ? py->PyTuple_GetItem(pair, PAIR_VALUE) : py->none)) ||
        !set(py, s->fields, EVENT_REVISION, python_ref(py, py->PyTuple_GetItem(pair, PAIR_MOD_REVISION))))
        return NULL;
    return py->tuple_new(py->event_type, s->arguments, NULL);
}

/* Takes `value`, which is NULL after a failure. */
static bool set_attribute(const struct python *py, void *object, void *name, void *value)
{
    const bool ok = value != NULL && py->PyObject_SetAttr(object, name, value) == 0;

    py->Py_DecRef(value);
    return ok;
}

/* An attribute that is not set is the class's None. */
static void *new_event(const struct python *py, const struct scratch *events, struct scratch *pairs,
                       const struct orlop_event *e)
{
    const bool is_put = e->type == ORLOP_PUT;
    void *pair = new_pair(py, pairs, &e->kv);
    void *event = pair == NULL ? NULL : new_event_of(py, events, pair, is_put);
    const bool ok =
        event != NULL && (!is_put || set_attribute(py, event, py->pair_name, python_ref(py, pair))) &&
        (e->prev.version == 0 || set_attribute(py, event, py->previous_name, new_pair(py, pairs, &e->prev)));

    py->Py_DecRef(pair);
    if (ok)
        return event;
    py->Py_DecRef(event);
    return NULL;
}

/* --- lists ------------------------------------------------------------------------------------ */

/* Takes both. After a failure, which a NULL `item` also is, the list is freed. */
static void *append(const struct python *py, void *list, void *item)
{
    const bool ok = item != NULL && py->PyList_Append(list, item) == 0;

    py->Py_DecRef(item);
    if (ok)
        return list;
    py->Py_DecRef(list);
    return NULL;
}

void *orlop_python_pairs(const struct python *py, const struct orlop_reply *r, size_t start, size_t count)
{
    size_t total;
    const struct orlop_kv *kvs = orlop_kvs(r, &total);
    struct scratch pairs;
    void *list = scratch_init(py, &pairs, PAIR_FIELDS) ? py->PyList_New(0) : NULL;

    for (size_t i = start; list != NULL && i < total && i - start < count; i++)
        list = append(py, list, new_pair(py, &pairs, &kvs[i]));
    py->Py_DecRef(pairs.arguments);
    return list;
}

bool python_pause(const struct python_calls *py, size_t count)
{
    void *none;

    if (count % ITEMS_PER_PAUSE != 0)
        return true;
    none = py->PyObject_CallFunction(py->pause, NULL);
    py->objects.Py_DecRef(none);
    return none != NULL;
}

void *python_all_pairs(const struct python_calls *calls, const struct orlop_reply *r)
{
    const struct python *py = &calls->objects;
    size_t count;
    const struct orlop_kv *kvs = orlop_kvs(r, &count);
    struct scratch pairs;
    void *list = scratch_init(py, &pairs, PAIR_FIELDS) ? py->PyList_New(0) : NULL;

    for (size_t i = 0; list != NULL && i < count; i++)
        list = append(py, list, python_pause(calls, i + 1) ? new_pair(py, &pairs, &kvs[i]) : NULL);
    py->Py_DecRef(pairs.arguments);
    return list;
}

void *orlop_python_events(const struct python *py, const struct orlop_reply *r, size_t start, size_t count)
{
    size_t total;
    const struct orlop_event *all = orlop_events(r, &total);
    struct scratch pairs, events = {0};
    const bool ready = scratch_init(py, &pairs, PAIR_FIELDS) && scratch_init(py, &events, EVENT_FIELDS);
    void *list = ready ? py->PyList_New(0) : NULL;

    for (size_t i = start; list != NULL && i < total && i - start < count; i++)
        list = append(py, list, new_event(py, &events, &pairs, &all[i]));
    py->Py_DecRef(pairs.arguments);
    py->Py_DecRef(events.arguments);
    return list;
}

static void *pair_or_none(const struct python *py, const struct orlop_kv *kv)
{
    struct scratch pairs;
    void *pair;

    if (kv == NULL)
        return python_ref(py, py->none);
    pair = scratch_init(py, &pairs, PAIR_FIELDS) ? new_pair(py, &pairs, kv) : NULL;
    py->Py_DecRef(pairs.arguments);
    return pair;
}

void *orlop_python_find(const struct python *py, const struct orlop_reply *r, struct orlop_bytes key)
{
    return pair_or_none(py, orlop_find(r, key));
}

void *python_first_pair(const struct python *py, const struct orlop_reply *r)
{
    size_t count;
    const struct orlop_kv *kvs = orlop_kvs(r, &count);

    return pair_or_none(py, count > 0 ? kvs : NULL);
}
