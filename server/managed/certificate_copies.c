#include "server/managed/certificate_copies.h"

#include "admin/access/certificate_role.h"
#include "admin/managed/issued.h"

const char *certificate_copies_missing_role(const struct shared_state *s, const struct auth_state *store)
{
    for (const char **role = issued_roles(s); *role != NULL; role++)
        if (auth_state_role(store, bytes_str(*role)) == NULL)
            return *role;
    return NULL;
}

static size_t count_entries(const struct shared_state *s, const char *prefix)
{
    size_t count = 0;

    SHARED_EACH(e, s, prefix)
        count++;
    return count;
}

/* Advances *from, so the keys must be asked for in their order. NULL: there is no entry. */
static const struct shared_entry *seek(const struct shared_entry **from, const char *key)
{
    while (*from != NULL && strcmp((*from)->key, key) < 0)
        *from = (*from)->next;
    return *from != NULL && strcmp((*from)->key, key) == 0 ? *from : NULL;
}

/* The roles and the entries are in the same order. An entry that is not set counts, because new keys have unset it. */
struct shared_state revocations_of_store(const struct shared_state *s, const struct auth_state *store)
{
    struct shared_state taken = shared_new(s->arena);
    const struct shared_entry *known = s->entries;
    size_t count = count_entries(s, SHARED_REVOKED);

    shared_put(&taken, SHARED_ID, s->id);
    for (size_t i = 0; i < store->roles.count && count < REVOCATIONS_TAKEN_MAX; i++) {
        const struct bytes serial = revocation_role_serial(store->roles.items[i]->name);
        const char *key;

        if (serial.len == 0)
            continue;
        key = text_printf(s->arena, SHARED_REVOKED "%.*s", (int)serial.len, (const char *)serial.data);
        if (seek(&known, key) == NULL) {
            shared_put(&taken, key, "revoked");
            count++;
        }
    }
    return taken;
}

/* A certificate that was marked later has two roles, and the marked one counts. */
struct shared_state issued_of_store(const struct shared_state *s, const struct auth_state *store)
{
    struct shared_state taken = shared_copy(s->arena, s);
    const struct shared_entry *known = taken.entries;
    const char *tag = issued_role_tag(s);
    size_t count = count_entries(s, SHARED_ISSUED);

    for (size_t i = 0; i < store->roles.count; i++) {
        const struct shared_entry *e;
        struct issued stored;
        const char *key;

        if (!issued_parse_role(s->arena, store->roles.items[i]->name, tag, &stored))
            continue;
        key = text_printf(s->arena, SHARED_ISSUED "%s", stored.serial);
        e = seek(&known, key);
        if (e == NULL && count < ISSUED_TAKEN_MAX && *shared_get(&taken, key) == '\0') {
            issued_set(&taken, &stored);
            known = taken.entries;
            count++;
        } else if (e != NULL && *e->value != '\0' && issued_of(e).access < stored.access) {
            struct issued marked = issued_of(e);

            marked.access = stored.access;
            issued_set(&taken, &marked);
        }
    }
    if (store->enabled)
        issued_mark_users(&taken);
    return taken;
}
