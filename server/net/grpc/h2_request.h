/* h2_request -- the header block of one request: what is kept of it, and what is refused.
 *
 * Most requests carry eight headers of which we need three, so nothing is copied unless it has to be: a known path becomes
 * its method, a plain content-type a flag. */
#ifndef ORLOP_SERVER_NET_H2_REQUEST_H
#define ORLOP_SERVER_NET_H2_REQUEST_H

#include "base/buf.h"
#include "server/net/http/http.h"

struct grpc_call;
struct h2;

enum request_encoding { ENCODING_NONE, ENCODING_IDENTITY, ENCODING_GZIP, ENCODING_OTHER };

struct request_head {
    size_t list_bytes;
    bool malformed; /* by HTTP/2's rules: RST_STREAM PROTOCOL_ERROR */
    bool regular;   /* a regular header was seen: pseudo headers are over */
    bool has_method, has_path, has_scheme, has_authority, has_host, has_content_type;
    bool waits;            /* for "100 Continue", before the body comes */
    bool post, plain_grpc; /* :method POST; content-type application/grpc and nothing more */
    enum request_encoding encoding;
    struct bytes method, path, authority, content_type, encoding_name, origin, host; /* in the call's arena */
    struct bytes error;                       /* the "malformed ..." text to answer with, in the call's arena */
    struct bytes for_http[HTTP_HEADER_COUNT]; /* in the call's arena; not of a native connection */
    uint64_t timeout_ms;                      /* of grpc-timeout */
    bool has_timeout, bad_timeout;
};

/* One header. False: the header list is too large and the connection must go. */
bool h2_request_header(struct h2 *h, struct grpc_call *call, struct bytes name, struct bytes value);
/* The block is complete: refuses the request or hands it to gRPC or to HTTP. */
void h2_request_complete(struct h2 *h, struct grpc_call *call, bool end_stream);

#endif
