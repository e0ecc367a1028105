/* python_calls -- the built-in functions of the Python package. A call through ctypes would cost more than a get.
 *
 *   call(client, request, how)         runs the request, and returns what `how` reads of its reply
 *   read_cached(client, request, how)  the same for one key that an embedded store has in memory; otherwise NotImplemented
 *   build(client, request)             returns the address of the request, for the caller to run
 *   read(reply, how)                   of the reply at that address
 *
 * `client` is a Handle, and python_requests.c describes `request`. The first two show Python no pointer, so an exception from a
 * signal handler cannot leak one. Both return NotImplemented for a client of the parent process, which spares a getpid(). */
#include "client/local_get.h"
#include "client/python_private.h"

/* Returns the four functions. `self` is an int with the address of `py`, and keeps that alive. */
ORLOP_API void *orlop_python_calls(const struct python_calls *py, void *self);

enum how { READ_VALUE, READ_PAIR, READ_PAIRS, READ_REVISION, READ_COUNT, READ_SUCCEEDED, READ_SUM, READ_RANGE };

enum {
    SLICE_MS = 100,       /* signal handlers run between two waits */
    METH_FASTCALL = 0x80, /* the arguments come as an array */
};

/* A built-in function gets nothing but objects, so it needs this to find its table. All interpreters of a process have the same. */
static void *(*_Atomic address_of)(void *number);

/* --- replies ---------------------------------------------------------------------------------- */

static void *new_bool(const struct python_calls *py, bool value)
{
    return python_ref(&py->objects, value ? py->true_object : py->false_object);
}

static void *first_value(const struct python *py, const struct orlop_reply *r)
{
    size_t count;
    const struct orlop_kv *kvs = orlop_kvs(r, &count);

    return count > 0 ? py->PyBytes_FromStringAndSize(kvs->value.data, (ptrdiff_t)kvs->value.len)
                     : python_ref(py, py->none);
}

/* The revision, the pairs, the count and `more`. */
static void *new_range(const struct python_calls *py, const struct orlop_reply *r)
{
    void *pairs = python_all_pairs(py, r);

    if (pairs == NULL)
        return NULL;
    return py->Py_BuildValue("LNLN", (long long)orlop_number(r, ORLOP_HEADER_REVISION), pairs,
                             (long long)orlop_count(r), new_bool(py, orlop_more(r)));
}

static void *read_reply(const struct python_calls *py, const struct orlop_reply *r, enum how how)
{
    if (orlop_code(r) != ORLOP_OK)
        return py->PyObject_CallFunction(py->raise_error, "(N)", py->PyLong_FromVoidPtr(r));
    switch (how) {
    case READ_VALUE:
        return first_value(&py->objects, r);
    case READ_PAIR:
        return python_first_pair(&py->objects, r);
    case READ_PAIRS:
        return python_all_pairs(py, r);
    case READ_REVISION:
        return py->objects.PyLong_FromLongLong(orlop_number(r, ORLOP_HEADER_REVISION));
    case READ_COUNT:
        return py->objects.PyLong_FromLongLong(orlop_count(r));
    case READ_SUCCEEDED:
        return new_bool(py, orlop_succeeded(r));
    case READ_SUM:
        return py->objects.PyLong_FromLongLong(orlop_number(r, ORLOP_SUM));
    case READ_RANGE:
        return new_range(py, r);
    }
    py->PyErr_SetString(py->type_error, "liborlop cannot read a reply in this way; upgrade it");
    return NULL;
}

static enum how how_of(const struct python_calls *py, void *number)
{
    int overflow;

    return (enum how)py->PyLong_AsLongLongAndOverflow(number, &overflow);
}

/* Takes the reply, which is NULL after an exception. */
static void *take_reply(const struct python_calls *py, struct orlop_reply *r, void *how)
{
    void *result = r == NULL ? NULL : read_reply(py, r, how_of(py, how));

    orlop_reply_free(r);
    return result;
}

/* --- requests --------------------------------------------------------------------------------- */

static bool has_arguments(const struct python_calls *py, ptrdiff_t count, ptrdiff_t wanted)
{
    if (count != wanted)
        py->PyErr_SetString(py->type_error, "wrong number of arguments");
    return count == wanted;
}

/* Unwraps a Handle twice, as ctypes does. A finalized one has no pointer. */
static void *pointer_of(const struct python_calls *py, void *handle)
{
    void *slot = py->PyObject_GetAttr(handle, py->pointer_name);
    void *number = slot == NULL ? NULL : py->PyObject_GetAttr(slot, py->pointer_name);
    void *pointer = number == NULL ? NULL : py->PyLong_AsVoidPtr(number);

    py->objects.Py_DecRef(number);
    py->objects.Py_DecRef(slot);
    return pointer;
}

/* The first of `wanted` arguments. */
static struct orlop_client *client_of(const struct python_calls *py, void *const *arguments, ptrdiff_t count,
                                      ptrdiff_t wanted)
{
    return has_arguments(py, count, wanted) ? pointer_of(py, arguments[0]) : NULL;
}

/* Takes the request, and waits without the GIL. NULL: a signal handler has raised an exception. */
static struct orlop_reply *run(const struct python_calls *py, struct orlop_request *r)
{
    struct orlop_stream *pending = NULL;
    void *thread = py->PyEval_SaveThread();
    struct orlop_reply *reply = orlop_try_call(r, SLICE_MS, &pending);

    for (bool interrupted = false; reply == NULL && !interrupted;) {
        py->PyEval_RestoreThread(thread);
        interrupted = py->PyErr_CheckSignals() != 0;
        thread = py->PyEval_SaveThread();
        if (!interrupted)
            reply = orlop_read(pending, SLICE_MS);
    }
    orlop_close(pending);
    py->PyEval_RestoreThread(thread);
    return reply;
}

/* --- the built-in functions ------------------------------------------------------------------- */

static void *call(void *self, void *const *arguments, ptrdiff_t count)
{
    const struct python_calls *py = address_of(self);
    struct orlop_client *c = client_of(py, arguments, count, 3);
    struct orlop_request *r;

    if (c != NULL && handle_is_inherited(c))
        return python_ref(&py->objects, py->not_implemented);
    r = c == NULL ? NULL : python_request(py, c, arguments[1]);
    return r == NULL ? NULL : take_reply(py, run(py, r), arguments[2]);
}

/* Takes the request. It keeps the GIL, because it waits for nothing. */
static struct orlop_reply *get_cached(struct orlop_request *r)
{
    MEMORY_OF(r->client);
    struct orlop_reply *reply = handle_is_inherited(r->client) ? NULL : local_get_cached(r);

    orlop_request_free(r);
    return reply;
}

static void *read_cached(void *self, void *const *arguments, ptrdiff_t count)
{
    const struct python_calls *py = address_of(self);
    struct orlop_client *c = client_of(py, arguments, count, 3);
    struct orlop_request *r = c == NULL ? NULL : python_request(py, c, arguments[1]);
    struct orlop_reply *reply;

    if (r == NULL)
        return NULL;
    reply = get_cached(r);
    return reply == NULL ? python_ref(&py->objects, py->not_implemented) : take_reply(py, reply, arguments[2]);
}

static void *build(void *self, void *const *arguments, ptrdiff_t count)
{
    const struct python_calls *py = address_of(self);
    struct orlop_client *c = client_of(py, arguments, count, 2);
    struct orlop_request *r = c == NULL ? NULL : python_request(py, c, arguments[1]);
    void *address = r == NULL ? NULL : py->PyLong_FromVoidPtr(r);

    if (address == NULL)
        orlop_request_free(r);
    return address;
}

static void *read_at(void *self, void *const *arguments, ptrdiff_t count)
{
    const struct python_calls *py = address_of(self);
    const struct orlop_reply *r = has_arguments(py, count, 2) ? py->PyLong_AsVoidPtr(arguments[0]) : NULL;

    return r == NULL ? NULL : read_reply(py, r, how_of(py, arguments[1]));
}

void *orlop_python_calls(const struct python_calls *py, void *self)
{
    static const struct { /* PyMethodDef */
        const char *name;
        void *(*function)(void *self, void *const *arguments, ptrdiff_t count);
        int flags;
        const char *doc;
    } methods[] = {{"call", call, METH_FASTCALL, NULL},
                   {"read_cached", read_cached, METH_FASTCALL, NULL},
                   {"build", build, METH_FASTCALL, NULL},
                   {"read", read_at, METH_FASTCALL, NULL}};

    address_of = py->PyLong_AsVoidPtr;
    return py->Py_BuildValue(
        "NNNN", py->PyCFunction_NewEx(&methods[0], self, NULL), py->PyCFunction_NewEx(&methods[1], self, NULL),
        py->PyCFunction_NewEx(&methods[2], self, NULL), py->PyCFunction_NewEx(&methods[3], self, NULL));
}
