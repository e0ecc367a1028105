/* endpoint -- the same question to several members, all at once: dead ones cost their timeout
 * once. */
#ifndef ORLOP_CLIENT_CTL_ENDPOINT_H
#define ORLOP_CLIENT_CTL_ENDPOINT_H

#include "client/ctl/ctl.h"

struct answer {
    const char *endpoint;
    const void *message; /* NULL: none came, `why` says why not */
    const char *why, *took;
    struct orlop_client *client; /* the owner's, of this endpoint alone */
    struct orlop_stream *stream; /* NULL: it has answered */
};

/* Answers live until the command ends. */
void endpoint_ask(struct ctl *c, struct answer *all, size_t count, const char *path, const ProtobufCMessage *request,
                  const ProtobufCMessageDescriptor *kind);

#endif
