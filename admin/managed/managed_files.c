/* The files that a member derives from the shared state: certificates, the revocation list, and copies of secrets.
 *
 * Every certificate is valid from 1970, and a renewal keeps the key and never moves the expiry back. So whoever accepts
 * a certificate also accepts its successor, whatever the clock said when that was issued. */
#include "admin/managed/managed_dir.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>

#include "base/buf.h"
#include "base/err.h"
#include "base/os/whole_file.h"

static const struct identity {
    const char *file, *common_name;
    bool is_peer, serves;
    const char *needs; /* an entry of the shared state */
} identities[] = {
    {"peer", "orlop-member", true, true, SHARED_PEER_CA},
    {"server", "orlop-server", false, true, SHARED_CLIENT_CA},
    {"admin", "root", false, false, SHARED_CLIENT_CA},
    {"k3s", "k3s", false, false, SHARED_K3S_TOKEN},
};

bool managed_renews(struct bytes common_name)
{
    for (size_t i = 0; i < ARRAY_LEN(identities); i++)
        if (bytes_eq(common_name, bytes_str(identities[i].common_name)))
            return true;
    return false;
}

static const char *read_file(const struct managed *m, const char *name)
{
    return whole_file_text(m->arena, managed_path(m, name)) ?: "";
}

static const char *put_file(const struct managed *m, const char *name, const char *content)
{
    const char *path = managed_path(m, name);

    if (content == NULL)
        return text_printf(m->arena, "cannot create %s: its key or its CA is invalid; delete a corrupt key", path);
    if (strcmp(read_file(m, name), content) == 0 || whole_file_write(path, bytes_str(content), 0600))
        return NULL;
    return text_printf(m->arena, "cannot write %s: %s", path, strerror(errno));
}

struct issue_request managed_request(const struct shared_state *s, bool is_peer, const char *name, int64_t until_s)
{
    const char *ca = is_peer ? s->peer_ca : s->client_ca;
    const int64_t ca_until_s = issue_inspect(s->arena, ca, NULL).until_s;

    return (struct issue_request){.ca_certificate = ca,
                                  .ca_key = is_peer ? s->peer_ca_key : s->client_ca_key,
                                  .common_name = name,
                                  .until_s = until_s < ca_until_s ? until_s : ca_until_s};
}

static bool is_revoked(const struct managed *m, const struct identity *id)
{
    const char *serial = issue_inspect(m->arena, read_file(m, text_printf(m->arena, "%s.crt", id->file)), NULL).serial;

    SHARED_EACH(e, &m->shared, SHARED_REVOKED)
        if (serial != NULL && strcasecmp(shared_name(e), serial) == 0)
            return true;
    return false;
}

/* Somebody else has the key of a revoked certificate. */
static const char *load_key(const struct managed *m, const struct identity *id, const char **key)
{
    const char *name = text_printf(m->arena, "%s.key", id->file), *path = managed_path(m, name);

    *key = whole_file_text(m->arena, path);
    if (*key != NULL && !is_revoked(m, id))
        return NULL;
    if (*key == NULL && errno != ENOENT)
        return text_printf(m->arena, "cannot read %s: %s", path, strerror(errno));
    *key = issue_key(m->arena);
    return put_file(m, name, *key);
}

static const char *refresh_identity(const struct managed *m, const struct identity *id, int64_t now_s, int64_t *due_s)
{
    const int64_t lifetime_s = strtoll(m->shared.lifetime, NULL, 10);
    const char *const hosts[] = {m->address, "127.0.0.1", "::1", "localhost", id->is_peer ? JOIN_SERVER_NAME : NULL,
                                 NULL};
    struct issue_request r = managed_request(&m->shared, id->is_peer, id->common_name, now_s + lifetime_s);
    const char *name = text_printf(m->arena, "%s.crt", id->file), *why = load_key(m, id, &r.key);
    struct issue_facts old;
    const char *certificate;

    if (why != NULL)
        return why;
    r.use = id->serves ? ISSUE_CLIENT_AND_SERVER : ISSUE_CLIENT;
    r.hosts = id->serves ? hosts : NULL;
    old = issue_inspect(m->arena, read_file(m, name), &r);
    if (r.until_s < old.until_s || (old.fits && now_s < old.until_s - lifetime_s / 3))
        r.until_s = old.until_s;
    if (r.until_s - lifetime_s / 3 < *due_s)
        *due_s = r.until_s - lifetime_s / 3;
    if (old.fits && r.until_s == old.until_s)
        return NULL;
    certificate = issue_certificate(m->arena, &r);
    if (certificate != NULL && id->is_peer) /* a joining server has only the digest of the CA */
        certificate = text_printf(m->arena, "%s%s", certificate, r.ca_certificate);
    return put_file(m, name, certificate);
}

/* Signatures are random, so a first line says what the list holds. */
static const char *refresh_crl(const struct managed *m)
{
    const int64_t horizon_s = shared_horizon_s(&m->shared);
    const char *head = text_printf(m->arena, "Revocations %s since %" PRId64 "\n",
                                   shared_digest(&m->shared, SHARED_REVOKED), horizon_s),
               *crl;
    struct buf serials = {0};

    if (text_after(read_file(m, "clients.crl"), head) != NULL)
        return NULL;
    SHARED_EACH(e, &m->shared, SHARED_REVOKED)
        buf_printf(&serials, "%s ", shared_name(e));
    crl = issue_crl(m->arena, m->shared.client_ca, m->shared.client_ca_key,
                    text_split(m->arena, arena_take_text(m->arena, &serials), " "), horizon_s);
    return put_file(m, "clients.crl", crl == NULL ? NULL : text_printf(m->arena, "%s%s", head, crl));
}

const char *managed_files_refresh(const struct managed *m, int64_t now_s, int64_t *due_s)
{
    static const char *const copies[][2] = {{"client-ca.crt", SHARED_CLIENT_CA},
                                            {"peer-ca.crt", SHARED_PEER_CA},
                                            {"backup.key", SHARED_BACKUP_KEYS},
                                            {"k3s-token", SHARED_K3S_TOKEN}};
    const struct shared_state effective = settings_effective(m->arena, &m->shared, m->name);
    const char *why = NULL;

    *due_s = INT64_MAX;
    if (now_s < shared_horizon_s(&m->shared)) /* a certificate that ends before it would be refused */
        now_s = shared_horizon_s(&m->shared);
    for (size_t i = 0; i < ARRAY_LEN(copies); i++)
        why = put_file(m, copies[i][0], shared_get(&effective, copies[i][1])) ?: why;
    for (size_t i = 0; i < ARRAY_LEN(identities); i++)
        if (*shared_get(&m->shared, identities[i].needs) != '\0')
            why = refresh_identity(m, &identities[i], now_s, due_s) ?: why;
    return refresh_crl(m) ?: why;
}
