/* read_state -- an immutable, reference-counted snapshot of all that a read needs from the node.
 *
 * Only the main loop may use the node. Other threads read from a read_state, which they get from the publisher (publisher.h).
 * Release it at the end of the loop iteration: while its view is held, compacted history cannot be freed. */
#ifndef ORLOP_SERVER_PUBLISHER_READ_STATE_H
#define ORLOP_SERVER_PUBLISHER_READ_STATE_H

#include <stdatomic.h>
#include <stdbool.h>

#include "proto/wire.h"

struct auth_state;
struct kv_view;
struct node;

struct read_state {
    atomic_uint refs;
    struct kv_view *view;
    struct auth_state *auth; /* users and roles, as of `view` */
    struct wire_header header;
    bool reads_now; /* node_reads_now(); false: the main loop must confirm a linearizable read */
    bool has_leader;
    bool stalled;    /* node_is_stalled() */
    bool leaderless; /* without a leader past the timeout: close streams that set require-leader */
};

/* On the main loop. */
struct read_state *read_state_new(struct node *node, bool leaderless);
/* On the main loop. False: read_state_new() would give a different state. */
bool read_state_is_current(const struct read_state *s, struct node *node, bool leaderless);

/* On any thread; both accept NULL. */
struct read_state *read_state_ref(struct read_state *s);
void read_state_unref(struct read_state *s);

#endif
