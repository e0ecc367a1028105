#include "server/managed/revocations.h"

#include "admin/access/revocation_role.h"

const char *revocations_missing_role(const struct shared_state *s, const struct auth_state *store)
{
    SHARED_EACH(e, s, SHARED_REVOKED) {
        const char *role = text_printf(s->arena, REVOCATION_ROLE_PREFIX "%s", shared_name(e));

        if (auth_state_role(store, bytes_str(role)) == NULL)
            return role;
    }
    return NULL;
}

static size_t count_revoked(const struct shared_state *s)
{
    size_t count = 0;

    SHARED_EACH(e, s, SHARED_REVOKED)
        count++;
    return count;
}

/* The roles and the entries are in the same order. An entry that is not set counts, because new keys have unset it. */
struct shared_state revocations_of_store(const struct shared_state *s, const struct auth_state *store)
{
    struct shared_state taken = shared_new(s->arena);
    const struct shared_entry *known = s->entries;
    size_t count = count_revoked(s);

    shared_put(&taken, SHARED_ID, s->id);
    for (size_t i = 0; i < store->roles.count && count < REVOCATIONS_TAKEN_MAX; i++) {
        const struct bytes serial = revocation_role_serial(store->roles.items[i]->name);
        const char *key;

        if (serial.len == 0)
            continue;
        key = text_printf(s->arena, SHARED_REVOKED "%.*s", (int)serial.len, (const char *)serial.data);
        while (known != NULL && strcmp(known->key, key) < 0)
            known = known->next;
        if (known == NULL || strcmp(known->key, key) != 0) {
            shared_put(&taken, key, "revoked");
            count++;
        }
    }
    return taken;
}
