/* selector -- chooses the member that gets a gateway's connections, as a step function without sockets or a clock.
 *
 * One member is selected. It is this host's own at first, and again once that has been ready for RETURN_MS. The other
 * members are probed only while the selected one is in doubt, or while they have connections. Connections to a member
 * that is not selected are drained: its probes ask it to send them a GOAWAY. A ready member is drained a few connections
 * at a time, because hundreds of handshakes and resumed watches at once would delay the client's requests.
 *
 * So is a member that is about to stop. The probes ask it to wait until each connection has been drained, unless no other
 * member can take them. That drain is faster, but it leaves room for the handshakes that are under way.
 *
 * Invariants:
 *   1. Only a ready member becomes selected, unless there is none and the selected one has long been silent.
 *   2. A member that responds, and does not stop, is left for a remote one only if that has been ready for LEAD_MS while
 *      it was not. All members lose and find a leader together, so an election moves nobody.
 *   3. Connections are cut only if their member has not responded for SILENCE_MS, and the selected one is ready. A probe
 *      does not wait for the WAL, so slow writes cut nothing.
 *   4. Time in which the gateway did not run counts as at most one probe interval. */
#ifndef ORLOP_CMD_ORLOP_GATEWAY_SELECTOR_H
#define ORLOP_CMD_ORLOP_GATEWAY_SELECTOR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { SELECTOR_OWN = 0, SELECTOR_MEMBERS_MAX = 32 };

enum probe_result {
    PROBE_NONE, /* there is no recent one */
    PROBE_READY,
    PROBE_UNREADY,
    PROBE_STOPPING, /* it still serves */
    PROBE_FAILED,   /* no member of this cluster has responded */
};

struct selector_member {
    /* The caller sets these before a step: */
    bool is_listed, has_connections;
    bool has_undrained; /* connections that no probe has named yet */
    size_t handshakes;  /* under way */

    bool must_probe, must_cut; /* the step's orders */
    bool delays_stop;          /* as the newest probe says; see proto/clients.proto */

    bool is_asked; /* a probe is in flight */
    enum probe_result result;
    uint64_t asked_ms;
    uint64_t since_ms, latest_ms; /* that result has held at least between these times */
    uint64_t unanswered_ms;       /* when the first probe after its last response was sent; 0: none was */
};

struct selector { /* zeroed */
    struct selector_member members[SELECTOR_MEMBERS_MAX];
    size_t selected;
    uint64_t real_ms, now_ms; /* of the last step; all times above are on the second clock (invariant 4) */
    uint64_t doubted_ms;      /* since when the selected member is in doubt; 0: it is not */
};

/* Call it after each event below. Returns the milliseconds until the next step. */
uint64_t selector_step(struct selector *s, uint64_t real_ms);
void selector_probed(struct selector *s, size_t member, enum probe_result result);
void selector_lost(struct selector *s, size_t member); /* it has refused or closed a connection */

bool selector_holds(const struct selector *s); /* new connections wait, because the selected member does not respond */
size_t selector_drain_count(const struct selector *s, size_t member); /* the connections that its next probe drains */

#endif
