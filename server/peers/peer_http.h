/* peer_http -- the values of the HTTP headers that members exchange. */
#ifndef ORLOP_SERVER_PEERS_PEER_HTTP_H
#define ORLOP_SERVER_PEERS_PEER_HTTP_H

#include "base/buf.h"

/* Lower-case hex without leading zeros as ids are written; false: not one. */
bool peer_parse_hex(struct bytes text, uint64_t *out);
/* Major and minor of "3.7.1", "3.8.0-alpha+x"; false: not a version. */
bool peer_parse_version(struct bytes text, uint32_t *major, uint32_t *minor);

#endif
