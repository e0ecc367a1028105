/* join_token -- what lets a new server fetch the shared state, and the peer routes of a managed cluster.
 *
 *     orlop1:CA-DIGEST:SECRET:ADDRESS,ADDRESS
 *
 * The digest is the SHA-256 of the peer CA's certificate. Members store only the SHA-256 of the secret. */
#ifndef ORLOP_ADMIN_MANAGED_JOIN_TOKEN_H
#define ORLOP_ADMIN_MANAGED_JOIN_TOKEN_H

#include "admin/managed/shared_state.h"

#define JOIN_TOKEN_PREFIX "orlop1:"

/* A TLS client that asks the peer port for this server name needs no certificate, and gets only the first two routes. */
#define JOIN_SERVER_NAME "join.orlop.invalid"
/* POST, with JSON. */
#define MANAGED_ENROLL_PATH    "/orlop/managed/enroll"    /* {secret, name} -> {state, barred} */
#define MANAGED_SUCCESSOR_PATH "/orlop/managed/successor" /* nothing -> succession_proofs(), as text */
#define MANAGED_MERGE_PATH     "/orlop/managed/merge"     /* managed_message.h */
#define MANAGED_TEST_PATH      "/orlop/managed/test"      /* the same; status 409: its backup target or witness fails */

enum { JOIN_SECRET_BYTES = 16, JOIN_TOKEN_ID_LEN = 8 };

struct join_token {
    const char *ca_digest, *secret;
    const char *addresses; /* separated by commas */
};

const char *join_token_encode(struct arena *a, const struct join_token *t);
bool join_token_decode(struct arena *a, const char *text, struct join_token *out);

void join_token_add(struct shared_state *s, const char *secret, int64_t now_s, int64_t ttl_s);
int64_t join_token_expiry_s(const char *value); /* of an entry below SHARED_TOKEN */

struct enrollment {
    const char *name, *token_id; /* safe to log; "" if the request is malformed */
    const char *refusal;         /* NULL: the token is valid */
};
/* Judges the untrusted body of a request to MANAGED_ENROLL_PATH. */
struct enrollment join_token_judge(struct arena *a, const struct shared_state *s, struct bytes request, int64_t now_s);

bool managed_is_name(const char *text); /* of a member or a client */
bool managed_is_address(const char *text);

#endif
