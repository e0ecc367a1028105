#include "server/managed/certificate_copies.h"

#include <stdlib.h>

#include "admin/access/certificate_role.h"
#include "admin/managed/issued.h"

/* A state from 0.13.0 may exceed the limit for new certificates, and must still be recovered whole. */
enum { TAKEN_BYTES_MAX = (ISSUED_BYTES_MAX + SHARED_BYTES_MAX) / 2 };

#define EACH_ROLE(role, store)                                                                                         \
    for (struct auth_item *const *role = (store)->roles.items; role < (store)->roles.items + (store)->roles.count;     \
         role++)

static bool has_role(const struct auth_state *store, const char *name)
{
    return auth_state_role(store, bytes_str(name)) != NULL;
}

/* --- from the state to the store --- */

static void add_change(struct role_changes *out, struct bytes name, bool deletes)
{
    if (out->count < ROLE_CHANGES_MAX)
        out->items[out->count++] = (struct role_change){name, deletes};
}

static void add_if_missing(struct role_changes *out, const struct auth_state *store, const char *name)
{
    if (!has_role(store, name))
        add_change(out, bytes_str(name), false);
}

/* The state keeps a revocation whose record it has never had, and then the store does too. */
static void delete_forgotten(const struct shared_state *s, const struct auth_state *store, struct role_changes *out)
{
    const int64_t horizon_s = shared_horizon_s(s);
    const char *tag = issued_role_tag(s);

    EACH_ROLE(role, store) {
        const int64_t its_horizon_s = issued_parse_horizon_role(s, (*role)->name);
        const char *revocation;
        struct issued stored;

        if (its_horizon_s != 0 && its_horizon_s < horizon_s)
            add_change(out, (*role)->name, true);
        if (out->count == ROLE_CHANGES_MAX)
            return;
        if (!issued_parse_role(s->arena, (*role)->name, tag, &stored) || stored.until_s >= horizon_s)
            continue;
        revocation = issued_revocation_role(s->arena, stored.serial);
        if (has_role(store, revocation) &&
            *shared_get(s, text_printf(s->arena, SHARED_REVOKED "%s", stored.serial)) == '\0')
            add_change(out, bytes_str(revocation), true);
        else
            add_change(out, (*role)->name, true);
    }
}

void certificate_copies_changes(const struct shared_state *s, const struct auth_state *store, struct role_changes *out)
{
    const struct issued_list records = issued_list(s);
    const char *tag = issued_role_tag(s);
    const char *horizon = shared_horizon_s(s) == 0 ? NULL : issued_horizon_role(s, shared_horizon_s(s));

    out->count = 0;
    if (horizon != NULL)
        add_if_missing(out, store, horizon);
    SHARED_EACH(e, s, SHARED_REVOKED)
        add_if_missing(out, store, issued_revocation_role(s->arena, shared_name(e)));
    for (size_t i = 0; i < records.count && out->count < ROLE_CHANGES_MAX; i++)
        add_if_missing(out, store, issued_role(s->arena, tag, &records.items[i]));
    if (horizon != NULL && has_role(store, horizon))
        delete_forgotten(s, store, out);
}

/* --- from the store to the state --- */

struct taking {
    const struct shared_state *s;
    const struct auth_state *store;
    struct issued_list own, stored;
    int64_t horizon_s;
    struct shared_entry *entries; /* has room for one for each role and each own record */
    size_t count;
    size_t bytes; /* issued_state_bytes() with them; 0: not measured yet */
};

static int by_serial_then_access(const void *a, const void *b)
{
    const struct issued *x = a, *y = b;

    return strcmp(x->serial, y->serial) ?: (int)y->access - (int)x->access;
}

static int latest_first(const void *a, const void *b)
{
    const struct issued *x = a, *y = b;

    return (x->until_s < y->until_s) - (x->until_s > y->until_s) ?: strcmp(x->serial, y->serial);
}

/* A certificate that was marked later has two roles, and the marked one counts. */
static struct issued_list stored_records(const struct shared_state *s, const struct auth_state *store)
{
    struct issued *items = arena_alloc(s->arena, (store->roles.count + 1) * sizeof *items);
    const char *tag = issued_role_tag(s);
    size_t count = 0, kept = 0;

    EACH_ROLE(role, store)
        count += issued_parse_role(s->arena, (*role)->name, tag, &items[count]);
    qsort(items, count, sizeof *items, by_serial_then_access);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || strcmp(items[kept - 1].serial, items[i].serial) != 0)
            items[kept++] = items[i];
    return (struct issued_list){items, kept};
}

static int64_t latest_horizon_s(const struct shared_state *s, const struct auth_state *store)
{
    int64_t latest_s = shared_horizon_s(s);

    EACH_ROLE(role, store) {
        const int64_t horizon_s = issued_parse_horizon_role(s, (*role)->name);

        latest_s = horizon_s > latest_s ? horizon_s : latest_s;
    }
    return latest_s;
}

static bool claim_room(struct taking *t, size_t bytes)
{
    if (t->bytes == 0)
        t->bytes = issued_state_bytes(t->s);
    if (t->bytes + bytes > TAKEN_BYTES_MAX)
        return false;
    t->bytes += bytes;
    return true;
}

/* Advances *from, so the keys must be asked for in their order. */
static bool seek(const struct shared_entry **from, const char *key)
{
    while (*from != NULL && strcmp((*from)->key, key) < 0)
        *from = (*from)->next;
    return *from != NULL && strcmp((*from)->key, key) == 0;
}

static size_t count_unknown_revocations(const struct taking *t)
{
    size_t count = 0;

    SHARED_EACH(e, t->s, SHARED_REVOKED)
        count += issued_find(t->own, shared_name(e)) == NULL;
    return count;
}

/* Takes those of the state's own records, and those without any record. The roles and the entries are in the same order.
 * An entry that is not set counts, because new keys have unset it. */
static void take_revocations(struct taking *t)
{
    const struct shared_entry *known = t->s->entries;
    size_t unknown = count_unknown_revocations(t);

    EACH_ROLE(role, t->store) {
        const struct bytes serial = revocation_role_serial((*role)->name);
        const struct issued *own;
        struct shared_entry e;

        if (serial.len == 0)
            continue;
        e = issued_revocation(t->s->arena, text_printf(t->s->arena, "%.*s", (int)serial.len, serial.data));
        own = issued_find(t->own, shared_name(&e));
        if (seek(&known, e.key) || (own != NULL && own->until_s < t->horizon_s))
            continue;
        if (own != NULL) {
            t->entries[t->count++] = e;
        } else if (issued_find(t->stored, shared_name(&e)) == NULL && unknown < UNKNOWN_REVOCATIONS_MAX &&
                   claim_room(t, shared_entry_bytes(&e))) {
            t->entries[t->count++] = e;
            unknown++;
        }
    }
}

static void take_marks(struct taking *t)
{
    ISSUED_EACH(own, t->own) {
        const struct issued *stored = issued_find(t->stored, own->serial);
        struct issued marked = *own;

        if (stored != NULL && stored->access > marked.access)
            marked.access = stored->access;
        if (t->store->enabled && marked.access == ISSUED_OPEN)
            marked.access = ISSUED_USER;
        if (marked.access != own->access)
            t->entries[t->count++] = issued_entry(t->s->arena, &marked);
    }
}

/* Each comes with its revocation. This changes the order of t->stored. */
static void take_records(struct taking *t)
{
    struct arena *a = t->s->arena;
    struct issued_list missing = {t->stored.items, 0};

    ISSUED_EACH(stored, t->stored)
        if (stored->until_s >= t->horizon_s && issued_find(t->own, stored->serial) == NULL)
            missing.items[missing.count++] = *stored;
    qsort(missing.items, missing.count, sizeof *missing.items, latest_first);
    for (struct issued *i = missing.items; i < missing.items + missing.count; i++) {
        if (t->store->enabled && i->access == ISSUED_OPEN)
            i->access = ISSUED_USER;
        if (!claim_room(t, issued_record_bytes(a, i)))
            return;
        t->entries[t->count++] = issued_entry(a, i);
        if (has_role(t->store, issued_revocation_role(a, i->serial)))
            t->entries[t->count++] = issued_revocation(a, i->serial);
    }
}

struct shared_state certificate_copies_take(const struct shared_state *s, const struct auth_state *store)
{
    struct taking t = {.s = s,
                       .store = store,
                       .own = issued_list(s),
                       .stored = stored_records(s, store),
                       .horizon_s = latest_horizon_s(s, store)};
    struct shared_state taken = shared_new(s->arena);

    t.entries = arena_alloc(s->arena, (store->roles.count + t.own.count + 1) * sizeof *t.entries);
    take_revocations(&t);
    take_marks(&t);
    take_records(&t);
    shared_put(&taken, SHARED_ID, s->id);
    shared_merge_entries(&taken, t.entries, t.count);
    shared_set_horizon(&taken, t.horizon_s);
    return taken;
}

/* --- forgetting --- */

int64_t certificate_copies_next_horizon_s(const struct shared_state *s, int64_t now_s)
{
    const struct issued_list records = issued_list(s);
    int64_t horizon_s = 0;

    ISSUED_EACH(i, records)
        if (i->until_s < now_s - FORGET_AFTER_S && i->until_s >= horizon_s)
            horizon_s = i->until_s + 1;
    return records.count > RECORDS_KEPT ? horizon_s : 0;
}
