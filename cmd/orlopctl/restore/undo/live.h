/* live -- what the rules of a plan need to know about the running cluster. Each part is read when it is first asked for.
 *
 * A tie leads from a text, such as a UID or an address, to the objects that have it. The ties of all objects take one
 * read of the whole cluster, of which only the metadata is kept. Every function ends the program on an error. */
#ifndef ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_LIVE_H
#define ORLOP_CMD_ORLOPCTL_RESTORE_UNDO_LIVE_H

#include "base/buf.h"
#include "base/u64_map.h"
#include "cmd/orlopctl/ctl.h"
#include "cmd/orlopctl/restore/undo/object.h"

struct live_object {
    struct bytes key;
    struct object_name name;
    struct object_meta meta;
    int64_t create_revision;
    uint64_t visit; /* for the caller's searches */
};

enum tie_kind {
    TIE_UID,
    TIE_OWNER,     /* the UID of one of its owners */
    TIE_NAMESPACE, /* the names of the objects that it cannot do without */
    TIE_CRD,
    TIE_VOLUME,
    TIE_OPAQUE,  /* its name, if its UID cannot be read */
    TIE_STORAGE, /* no text: it is a claim or a volume */
    TIE_ADDRESS, /* of object_addresses(); takes a read of the Services only */
};

struct tie {
    enum tie_kind kind;
    struct bytes text;
    struct live_object *object;
};

struct ties {
    const struct tie *first, *end;
};

struct live { /* starts zeroed, but for the first two fields */
    struct ctl *c;
    struct bytes prefix;
    struct arena arena;
    struct buf of_objects, of_services; /* struct tie, sorted */
    bool has_objects, has_services;
    struct u64_map probes;
};

void live_deinit(struct live *l); /* it then reads again */
struct ties live_ties(struct live *l, enum tie_kind kind, struct bytes text);
enum live_state { LIVE_MISSING, LIVE_DELETING, LIVE_PRESENT };
/* A key that ends with a slash is present if any key below it exists. */
enum live_state live_state_of(struct live *l, struct bytes key);

#endif
