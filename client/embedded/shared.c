/* shared -- the thread of a server whose store several processes share (sharing.h).
 *
 *   stand by --the store has no owner--> own: listen, run the member --stopped, or a fatal error--> ended
 *       ^                                  |
 *       +-------- the start failed --------+
 *
 * The clients of every process, the owner included, use the socket, so they need not know when the owner changes. */
#include <stdio.h>

#include "base/os/clock.h"
#include "client/embedded/server_private.h"
#include "client/embedded/sharing.h"
#include "server/config/config.h"

enum {
    POLL_MS = 50, /* a blocking wait for a file lock could not be cancelled */
    /* A killed owner may lose its lock of the store before the kernel has closed its other files and its ports. */
    QUICK_ATTEMPTS = 20,
    SLOW_ATTEMPT_MS = 1000,
};
static_assert((int)SHARING_REASON_BYTES == (int)WHY_BYTES, "one buffer takes either");

/* These three with the lock held. */
static enum start_end own(struct orlop_server *s)
{
    enum start_end end = START_REFUSED;

    s->port.fd = sharing_listen(s->sharing, s->why, sizeof s->why);
    if (s->port.fd >= 0) {
        s->port.state = PORT_OPENING;
        pthread_mutex_unlock(&s->lock);
        end = embedded_run_member(s);
        pthread_mutex_lock(&s->lock);
        embedded_close_port(s);
    }
    sharing_disown(s->sharing);
    return end;
}

static void note_owner(struct orlop_server *s)
{
    s->cannot_own = false;
    if (s->state == STARTING) {
        s->state = UP;
        pthread_cond_broadcast(&s->changed);
    }
}

static void note_failure(struct orlop_server *s)
{
    if (!s->cannot_own)
        log_error(log_logger(s->log), "cannot take over the shared store; requests fail until a process can",
                  F_STR("error", s->why));
    s->cannot_own = true;
}

void shared_run(struct orlop_server *s)
{
    char reason[WHY_BYTES];
    unsigned failures = 0;

    pthread_mutex_lock(&s->lock);
    while (!s->stopping) {
        const enum sharing_phase phase = sharing_phase(s->sharing, reason);

        if (phase >= SHARING_WAITING) {
            failures = 0;
            note_owner(s);
        } else if (phase == SHARING_VACANT && s->head.lacks_engine) {
            snprintf(s->why, sizeof s->why, EMBEDDED_AFTER_FORK);
            failures++;
        } else if (phase == SHARING_VACANT && sharing_try_own(s->sharing)) {
            if (own(s) != START_REFUSED)
                break;
            failures++;
        }
        if (s->state == STARTING && failures >= (sharing_was_first(s->sharing) ? 1 : QUICK_ATTEMPTS))
            break;
        if (failures >= QUICK_ATTEMPTS)
            note_failure(s);
        if (!s->stopping)
            embedded_sleep(s, clock_monotonic_ms() + (s->cannot_own ? SLOW_ATTEMPT_MS : POLL_MS));
    }
    pthread_mutex_unlock(&s->lock);
}

enum orlop_code shared_state(const struct orlop_server *s, char reason[WHY_BYTES])
{
    const enum sharing_phase phase = sharing_phase(s->sharing, reason);

    if (phase == SHARING_VACANT && (s->state == ENDED || s->cannot_own)) {
        snprintf(reason, WHY_BYTES, "%s", s->why);
        return ORLOP_UNAVAILABLE;
    }
    if (phase < SHARING_WAITING)
        snprintf(reason, WHY_BYTES, "another process is taking it over");
    return phase == SHARING_SERVING ? ORLOP_OK : ORLOP_DEADLINE_EXCEEDED;
}
