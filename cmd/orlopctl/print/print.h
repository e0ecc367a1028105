/* print -- answers in etcdctl's formats.
 *
 * json and protobuf are made from the message as it is, whatever its kind. fields has an order and
 * names of its own, which each kind of answer states by calls of field_*(). simple belongs to the
 * commands. table is for the few lists that have one. jsonl is ours, and made from any message. */
#ifndef ORLOP_CMD_ORLOPCTL_PRINT_PRINT_H
#define ORLOP_CMD_ORLOPCTL_PRINT_PRINT_H

#include "base/cli/table.h"
#include "base/encoding/printable.h"
#include "base/encoding/quote.h"
#include "cmd/orlopctl/ctl.h"

typedef void print_fields_fn(struct ctl *c, const void *message);

/* Prints the answer in any format but simple; then it returns false, and printing is up to the
 * caller. `fields` NULL: there is no such format, which ends the program, as table does. */
bool print_reply(struct ctl *c, const ProtobufCMessage *m, print_fields_fn *fields);
/* Ends the program: there is no such format for what was asked. */
_Noreturn void print_refuse(const struct ctl *c);

Mvccpb__KeyValue pair_message(const struct orlop_kv *kv); /* borrows */

/* -w object: the value as one line of JSON, unmasked. Ends the program if that would not be the whole value. */
void print_object(struct ctl *c, const Mvccpb__KeyValue *kv);

/* --- simple */
void print_bytes(const struct ctl *c, ProtobufCBinaryData b); /* and a newline; \x61 with --hex */
void print_kv(const struct ctl *c, const Mvccpb__KeyValue *kv, bool with_value);
/* A pair of `get`. With its key, a terminal gets the view of a Kubernetes object. */
void print_got(const struct ctl *c, const Mvccpb__KeyValue *kv, bool has_key);
/* "20 kB", "2.1 GB", as etcdctl rounds. */
const char *print_size(struct arena *arena, uint64_t bytes);

/* Appends the bytes as they are, or in quotes if any of them needs an escape. */
void print_quote_if_needed(struct buf *out, struct bytes b);
const char *print_key(struct ctl *c, struct bytes key);    /* the same, for a message */
const char *print_quoted(struct ctl *c, const char *text); /* always in quotes */
/* Without a newline. On a terminal it is quoted unless it is printable; a file or a pipe gets the bytes themselves. */
void print_stored(const struct ctl *c, struct bytes b);
/* A name that came from the cluster: print_escaped() on a terminal, else unchanged. */
const char *print_name(struct ctl *c, const char *name);
/* The text with control characters and invalid UTF-8 escaped, so that it is safe to show on a terminal. */
const char *print_escaped(struct ctl *c, const char *text);

bool print_is_text(struct bytes b); /* UTF-8, and no 0 in it */

/* --- fields: one line each, "Name" : value */
void field_text(const char *name, const char *value);
void field_bytes(const char *name, ProtobufCBinaryData value);
void field_int(const char *name, int64_t value);
void field_uint(const char *name, uint64_t value);
void field_bool(const char *name, bool value);
/* of a member or cluster: in hex with --hex */
void field_id(const struct ctl *c, const char *name, uint64_t id);
void field_lease(const struct ctl *c, const char *name, int64_t id);
void field_header(struct ctl *c, const Etcdserverpb__ResponseHeader *h);
/* `before` leads each name */
void field_kv(struct ctl *c, const char *before, const Mvccpb__KeyValue *kv);

void fields_header(struct ctl *c, const void *message); /* of an answer that is only a header */
void fields_range(struct ctl *c, const void *message);
void fields_put(struct ctl *c, const void *message);
void fields_delete(struct ctl *c, const void *message);

/* --- json */
void json_message(struct buf *out, const ProtobufCMessage *m, bool hex_ids);
void json_print_message(const ProtobufCMessage *m); /* with a newline; a long list is printed in parts */
void json_text(struct buf *out, const char *name, const char *text); /* escaped as by etcdctl */
void json_fraction(struct buf *out, const char *name, double value, int decimals);
/* its fields, all of them, without braces */
void json_header(struct buf *out, const Etcdserverpb__ResponseHeader *h);
/* {"prefix":"..." as the format has bytes; without data it is null */
void json_prefix(const struct ctl *c, struct buf *out, struct bytes prefix);
/* Prints the beginning of a document once it is long, and keeps what is needed to continue it. */
void json_print_part(struct buf *out);
/* with a newline, and frees it */
void json_print(struct buf *out);

/* --- jsonl (jsonl.c): fields of the object that `out` holds the beginning of, "{" */
/* in quotes; a byte that belongs to no character becomes the one with its number */
void jsonl_string(struct buf *out, struct bytes b);
void jsonl_bytes(struct buf *out, const char *name, struct bytes b);
void jsonl_text(struct buf *out, const char *name, const char *text);
void jsonl_kv(struct buf *out, const Mvccpb__KeyValue *kv, bool with_value);
void jsonl_event(struct buf *out, const Mvccpb__Event *e);
void jsonl_message(struct buf *out, const ProtobufCMessage *m);     /* without its header */
void jsonl_header(struct buf *out, const ProtobufCMessage *answer); /* who gave it, and at which revision */
void jsonl_print(struct buf *out);                                  /* ends the object, prints and frees it */
void jsonl_reply(const ProtobufCMessage *m); /* an answer: a line for each that it lists, or one */

#endif
