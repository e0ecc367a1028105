#include "server/apply/state_mark.h"

#include "base/crc32c.h"
#include "server/auth/auth_store.h"

/* Each member raises short TTLs to 1.5 times its own election timeout, which is at most 50 s. */
enum { TTL_COMPARED_MIN = 75 };

static uint64_t add_number(uint64_t digest, uint64_t number)
{
    digest = (digest + number + 1) * 0x9e3779b97f4a7c15;
    return digest ^ digest >> 32;
}

static uint64_t add_bytes(uint64_t digest, struct bytes b)
{
    return add_number(digest, (uint64_t)b.len << 32 | (b.len == 0 ? 0 : crc32c_update(0, b.data, b.len)));
}

uint64_t state_mark_lease(int64_t id, int64_t ttl)
{
    return add_number(add_number(0, (uint64_t)id), (uint64_t)(ttl < TTL_COMPARED_MIN ? TTL_COMPARED_MIN : ttl));
}

void state_mark_set_keys(struct state_mark *m, int64_t revision, int64_t compact_rev, uint64_t chain)
{
    /* etcd's file does not tell "compacted to 0" from "never compacted". */
    m->digests[STATE_REVISIONS] =
        add_number(add_number(0, (uint64_t)revision), compact_rev < 0 ? 0 : (uint64_t)compact_rev);
    m->digests[STATE_RECORDS] = chain;
}

/* Sums, here and below: the order of roles and permissions has no meaning. */
static uint64_t user_digest(const struct auth_user *user)
{
    uint64_t roles = 0;

    for (size_t i = 0; i < user->m->n_roles; i++)
        roles += add_bytes(0, pb_bytes(user->m->roles[i]));
    return add_number(add_bytes(0, user->item.name), roles);
}

static uint64_t role_digest(const struct auth_role *role)
{
    uint64_t permissions = 0;

    for (size_t i = 0; i < role->m->n_keypermission; i++) {
        const Authpb__Permission *p = role->m->keypermission[i];
        permissions += add_bytes(add_bytes((uint64_t)p->permtype, pb_bytes(p->key)), pb_bytes(p->range_end));
    }
    return add_number(add_bytes(1, role->item.name), permissions);
}

void state_mark_set_users(struct state_mark *m, const struct auth_state *auth)
{
    uint64_t users = add_number(add_number(0, auth->revision), auth->enabled), passwords = 0;

    for (size_t i = 0; i < auth->users.count; i++) {
        const struct auth_user *user = (const struct auth_user *)auth->users.items[i];
        users += user_digest(user);
        passwords += add_bytes(add_bytes(0, user->item.name), pb_bytes(user->m->password));
    }
    for (size_t i = 0; i < auth->roles.count; i++)
        users += role_digest((const struct auth_role *)auth->roles.items[i]);
    m->digests[STATE_USERS] = users;
    m->digests[STATE_PASSWORDS] = passwords;
}
