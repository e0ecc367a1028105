/* url_check -- whether the peer URLs of a request lead from this member to the process that sent it.
 *
 * A check is a join request that asks for nothing. It succeeds if the response has the sender's nonce. Checks run only
 * while the sender repeats its request, and a success expires. */
#ifndef ORLOP_SERVER_JOIN_URL_CHECK_H
#define ORLOP_SERVER_JOIN_URL_CHECK_H

#include "server/join/joiner.h"

struct url_checks;

/* `own` describes this member; what it points to is borrowed. */
struct url_checks *url_checks_new(const struct join_request *own, struct join_transport transport, uint64_t timeout_ms);
void url_checks_free(struct url_checks *c);

/* NULL: every URL has passed. Otherwise the first that has not, with the reason in *error ("": no result yet). */
const char *url_checks_first_failure(struct url_checks *c, uint64_t now_ms, const struct join_request *q,
                                     const char **error);
/* False: `ask_id` is not that of a check. */
bool url_checks_answered(struct url_checks *c, uint64_t now_ms, uint64_t ask_id, int http_status, struct bytes body);

#endif
