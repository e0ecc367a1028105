/* python_private -- the C side of the Python package, which alone may use the functions that these files export.
 *
 *   python.c  builds pairs and events     python_requests.c  builds requests     python_calls.c  runs them, and reads replies
 *
 * The library is not linked with Python: the caller passes the functions, which are all in CPython's stable ABI, and
 * holds the GIL. An object is returned as a new reference. With NULL or false, Python's exception is set. */
#ifndef ORLOP_CLIENT_PYTHON_PRIVATE_H
#define ORLOP_CLIENT_PYTHON_PRIVATE_H

#include "client/orlop.h"

/* client/python/orlop/_objects.py fills it. Older packages use newer libraries, so its layout must not change. */
struct python {
    void *pair_type, *event_type, *none, *pair_name, *previous_name;
    void *(*tuple_new)(void *type, void *arguments, void *keywords); /* also initializes what newer tuples cache */
    void *(*PyBytes_FromStringAndSize)(const void *data, ptrdiff_t len);
    void *(*PyLong_FromLongLong)(long long number);
    void *(*PyTuple_New)(ptrdiff_t count);
    void *(*PyTuple_GetItem)(void *tuple, ptrdiff_t index);
    int (*PyTuple_SetItem)(void *tuple, ptrdiff_t index, void *item);
    void *(*PyList_New)(ptrdiff_t count);
    int (*PyList_Append)(void *list, void *item);
    int (*PyObject_SetAttr)(void *object, void *name, void *value);
    void (*PyObject_GC_UnTrack)(void *object);
    void (*Py_IncRef)(void *object);
    void (*Py_DecRef)(void *object); /* accepts NULL */
};

/* The same holds for this one. Packages before 0.15.0 pass only its first member. */
struct python_calls {
    struct python objects;
    void *true_object, *false_object, *not_implemented, *bytes_type, *str_type, *int_type;
    void *type_error, *recursion_error;
    void *pointer_name, *request_name;
    /* Functions of the package. Those for arguments convert the unusual ones, and raise the errors of the wrong ones. */
    void *to_bytes, *to_int64, *to_flag, *to_lease, *to_ttl, *to_range;
    void *raise_error; /* of a reply's address */
    void *pause;       /* does nothing, but Python runs signal handlers and other threads when a function starts */
    void *(*PyObject_Type)(void *object);
    void *(*PyObject_GetAttr)(void *object, void *name);
    void *(*PyObject_CallFunction)(void *function, const char *format, ...);
    int (*PyBytes_AsStringAndSize)(void *bytes, char **data, ptrdiff_t *len);
    void *(*PyUnicode_AsUTF8String)(void *text);
    long long (*PyLong_AsLongLongAndOverflow)(void *number, int *overflow);
    void *(*PyLong_AsVoidPtr)(void *number);
    void *(*PyLong_FromVoidPtr)(const void *pointer);
    ptrdiff_t (*PyTuple_Size)(void *tuple);
    void *(*PySequence_Tuple)(void *sequence);
    void *(*Py_BuildValue)(const char *format, ...);
    void *(*PyErr_Occurred)(void);
    void (*PyErr_SetString)(void *type, const char *text);
    int (*PyErr_CheckSignals)(void);
    void *(*PyEval_SaveThread)(void);
    void (*PyEval_RestoreThread)(void *thread);
    void *(*PyCFunction_NewEx)(const void *method, void *self, void *module);
};

static inline void *python_ref(const struct python *py, void *object)
{
    py->Py_IncRef(object);
    return object;
}

/* For a loop over many items, which have so far been `count`. False: a signal handler has raised an exception. */
bool python_pause(const struct python_calls *py, size_t count);

void *python_first_pair(const struct python *py, const struct orlop_reply *r); /* or None */
void *python_all_pairs(const struct python_calls *calls, const struct orlop_reply *r);

struct orlop_request *python_request(const struct python_calls *py, struct orlop_client *c, void *tuple);

#endif
