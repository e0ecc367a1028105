/* endpoints -- connections to members that take calls, wherever they are found.
 *
 * A round goes through every address of every endpoint. The next one is begun when one has failed,
 * or after next_ms(), while those before go on: whoever takes calls first is taken, and slow is not
 * dead. Only when all have failed, or had their time, is the round lost; who has taken the
 * connection then may still greet in the next one.
 *
 *   endpoints_take() -- nobody takes a call --> round: look up, connect, look up, connect, ... --> `ready`, or `failed`
 *
 * What was found is kept until it is lost, retires or is left; then the next round begins with the
 * next endpoint. A member that takes no more calls on one connection gets another one, which is
 * closed when it was not needed for a while. */
#ifndef ORLOP_CLIENT_ENDPOINTS_H
#define ORLOP_CLIENT_ENDPOINTS_H

#include "client/grpc/client.h"

struct endpoints;

struct endpoints_options {
    struct client_options client; /* strings must outlive this; its callbacks are not used */
    char *const *urls;            /* at least one; the same */
    size_t count;
    const char *no_proxy;     /* the URLs that do not use client.proxy; only endpoints_new() reads it */
    void (*ready)(void *ctx); /* ask again */
    /* nobody takes calls; `why` is the last one's reason. `absent`: nobody even listens anywhere */
    void (*failed)(void *ctx, uint32_t code, bool absent, const char *why);
    void (*trouble)(void *ctx, const char *why); /* for the log */
    void *ctx;
};

struct endpoints *endpoints_new(struct client_loop *loop, const struct endpoints_options *o);
void endpoints_free(struct endpoints *e);
/* A connection for one more call. NULL: later; `ready` or `failed` is called, not before this
 * returns. */
struct client *endpoints_take(struct endpoints *e);
/* A call on it has ended. `blamed`: another member may do better, if there is one. */
void endpoints_give_back(struct endpoints *e, struct client *c, bool blamed);
/* why nobody takes calls yet; names the endpoint */
const char *endpoints_obstacle(const struct endpoints *e);
size_t endpoints_choices(const struct endpoints *e); /* how many members there may be */

#endif
