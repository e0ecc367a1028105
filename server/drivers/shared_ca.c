#include "server/drivers/shared_ca.h"

#include "base/tls/trust.h"
#include "server/auth/auth_log_name.h"
#include "server/auth/auth_store.h"
#include "server/net/tls/tls_peer.h"
#include "server/peers/peer_url.h"

enum { MEMBERS_BYTES_MAX = 64 * 1024 }; /* then former members are forgotten */

void shared_ca_deinit(struct shared_ca *s)
{
    buf_deinit(&s->members);
}

/* A file that cannot be loaded changes nothing, as in the listeners. */
bool shared_ca_admits_clients(struct shared_ca *s)
{
    const struct config *c = s->config;
    const struct file_stamp stamps[] = {file_stamp(c->peer_trusted_ca_file), file_stamp(c->trusted_ca_file)};

    if (!config_authenticates_peers(c) || *c->trusted_ca_file == '\0' ||
        c->peer_cert_allowed_cn.count + c->peer_cert_allowed_hostname.count > 0)
        return false;
    if (!file_stamps_eq(stamps, s->stamps, ARRAY_LEN(stamps)) &&
        trust_files_overlap(c->peer_trusted_ca_file, c->trusted_ca_file, &s->is_shared) == OK)
        memcpy(s->stamps, stamps, sizeof stamps);
    return s->is_shared;
}

static const char *next_word(const struct buf *words, const char *word)
{
    const size_t at = word == NULL ? 0 : (size_t)(word - (const char *)words->data) + strlen(word) + 1;

    return at < words->len ? (const char *)words->data + at : NULL;
}

static bool has_word(const struct buf *words, struct bytes wanted)
{
    for (const char *word = NULL; (word = next_word(words, word)) != NULL;)
        if (bytes_eq(bytes_str(word), wanted))
            return true;
    return false;
}

static void add_word(struct buf *words, const char *word)
{
    if (*word != '\0' && !has_word(words, bytes_str(word)))
        buf_append(words, word, strlen(word) + 1);
}

static void add_member(struct buf *words, const char *name, const char *const *urls, size_t url_count)
{
    struct peer_url url;

    add_word(words, name);
    for (size_t i = 0; i < url_count; i++)
        if (peer_url_parse(urls[i], &url))
            add_word(words, url.host);
}

static void note_members(struct shared_ca *s, const struct cluster_info *cluster)
{
    const struct config *c = s->config;

    if (s->members.len > MEMBERS_BYTES_MAX)
        buf_clear(&s->members);
    for (const struct config_peer *m = c->initial_members; m < c->initial_members + c->initial_member_count; m++)
        add_member(&s->members, m->name, m->urls.items, m->urls.count);
    for (const struct member_info *m = cluster->members; m < cluster->members + cluster->member_count; m++)
        add_member(&s->members, m->name, (const char *const *)m->peer_urls, m->peer_url_count);
}

static bool is_member(const struct shared_ca *s, const struct auth_state *auth, struct tls_session *caller)
{
    const struct auth_user *user = auth_state_user(auth, tls_common_name(caller));

    if (has_word(&s->members, tls_common_name(caller)) || tls_peer_shares_common_name(caller))
        return true;
    if (user != NULL && !user->is_root)
        return false;
    for (const char *word = NULL; (word = next_word(&s->members, word)) != NULL;)
        if (tls_peer_is_valid_for(caller, word))
            return true;
    return false;
}

bool shared_ca_refuses(struct shared_ca *s, const struct node *node, uint64_t now_ms, struct peer_request *r)
{
    char name[AUTH_LOG_NAME_BYTES];

    if (!node_auth(node)->enabled || !shared_ca_admits_clients(s))
        return false;
    note_members(s, node_cluster(node));
    if (is_member(s, node_auth(node), peer_request_tls(r)))
        return false;
    log_warn_limited(s->logger, &s->refusals, now_ms,
                     "refused a peer request to join or recover: the certificate names no member",
                     F_STR("common-name", auth_log_name(tls_common_name(peer_request_tls(r)), name)),
                     F_STR("advice", "set --peer-cert-allowed-cn on all members, to keep clients off the peer port"));
    return true;
}
