#include "admin/managed/issued.h"

#include <inttypes.h>
#include <stdlib.h>

#include "admin/access/certificate_role.h"
#include "admin/managed/managed_dir.h"

#define HORIZON_ROLE_PREFIX ISSUED_ROLE_PREFIX "before:"

enum { TAG_LEN = 8, PROOF_LEN = 32, ROLE_LEN_MAX = 200 };

static const char *const marks[] = {[ISSUED_OPEN] = "", [ISSUED_USER] = ",user", [ISSUED_CONFINED] = ",confined"};

/* Of "UNTIL[,MARK]". An unknown mark gives no more access than a known one. */
static void read_terms(const char *text, struct issued *out)
{
    char *mark;

    out->until_s = strtoll(text, &mark, 10);
    if (text_after(mark, marks[ISSUED_CONFINED]) != NULL)
        out->access = ISSUED_CONFINED;
    else
        out->access = *mark == ',' ? ISSUED_USER : ISSUED_OPEN;
}

/* Advances *revocation, which is in the order of the records. */
static struct issued record_of(const struct shared_entry *e, const struct shared_entry **revocation)
{
    const char *space = strchr(e->value, ' ');
    struct issued i = {.serial = shared_name(e), .name = space == NULL ? "" : space + 1, .version = e->version};

    read_terms(e->value, &i);
    i.is_revoked = shared_seek(revocation, SHARED_REVOKED, i.serial);
    return i;
}

struct issued_list issued_list(const struct shared_state *s)
{
    const struct shared_entry *revocation = s->entries;
    struct issued_list list = {0};

    SHARED_EACH(e, s, SHARED_ISSUED)
        list.count++;
    list.items = arena_alloc(s->arena, (list.count + 1) * sizeof *list.items);
    list.count = 0;
    SHARED_EACH(e, s, SHARED_ISSUED)
        list.items[list.count++] = record_of(e, &revocation);
    return list;
}

static int compare_serial(const void *serial, const void *record)
{
    return strcmp(serial, ((const struct issued *)record)->serial);
}

const struct issued *issued_find(struct issued_list list, const char *serial)
{
    return bsearch(serial, list.items, list.count, sizeof *list.items, compare_serial);
}

bool issued_is_valid(const struct issued *i, int64_t now_s)
{
    return !i->is_revoked && i->until_s >= now_s;
}

struct shared_entry issued_entry(struct arena *a, const struct issued *i)
{
    return (struct shared_entry){.key = text_printf(a, SHARED_ISSUED "%s", i->serial),
                                 .value = text_printf(a, "%" PRId64 "%s %s", i->until_s, marks[i->access], i->name),
                                 .version = i->version + 1};
}

struct shared_entry issued_revocation(struct arena *a, const char *serial)
{
    return (struct shared_entry){.key = text_printf(a, SHARED_REVOKED "%s", serial), .value = "revoked", .version = 1};
}

void issued_set(struct shared_state *s, const struct issued *i)
{
    struct shared_entry e = issued_entry(s->arena, i);

    shared_merge_entries(s, &e, 1);
}

void issued_mark_users(struct shared_state *s)
{
    const struct issued_list list = issued_list(s);
    struct shared_entry *marked = arena_alloc(s->arena, (list.count + 1) * sizeof *marked);
    size_t count = 0;

    for (struct issued *i = list.items; i < list.items + list.count; i++) {
        if (i->access == ISSUED_OPEN) {
            i->access = ISSUED_USER;
            marked[count++] = issued_entry(s->arena, i);
        }
    }
    shared_merge_entries(s, marked, count);
}

/* --- room --- */

static size_t revocation_bytes(const struct issued *i)
{
    return strlen(SHARED_REVOKED " 1 revoked\n") + strlen(i->serial);
}

size_t issued_state_bytes(const struct shared_state *s)
{
    const struct issued_list list = issued_list(s);
    size_t bytes = 0;

    for (const struct shared_entry *e = s->entries; e != NULL; e = e->next)
        bytes += shared_entry_bytes(e);
    ISSUED_EACH(i, list)
        bytes += i->is_revoked ? 0 : revocation_bytes(i);
    return bytes;
}

size_t issued_record_bytes(struct arena *a, const struct issued *i)
{
    const struct shared_entry e = issued_entry(a, i);

    return shared_entry_bytes(&e) + revocation_bytes(i);
}

/* --- roles --- */

const char *issued_role_tag(const struct shared_state *s)
{
    return text_printf(s->arena, "%.*s", TAG_LEN, text_sha256(s->arena, bytes_str(s->client_ca)));
}

const char *issued_role(struct arena *a, const char *tag, const struct issued *i)
{
    return text_printf(a, ISSUED_ROLE_PREFIX "%s:%s:%" PRId64 "%s:%s", i->serial, tag, i->until_s, marks[i->access],
                       i->name);
}

const char *issued_revocation_role(struct arena *a, const char *serial)
{
    return text_printf(a, REVOCATION_ROLE_PREFIX "%s", serial);
}

/* Without authentication any client can add a role, and a false horizon would refuse every certificate for good. */
const char *issued_horizon_role(const struct shared_state *s, int64_t horizon_s)
{
    const char *secret = text_printf(s->arena, "horizon %" PRId64 " %s", horizon_s, s->client_ca_key);

    return text_printf(s->arena, HORIZON_ROLE_PREFIX "%" PRId64 ":%.*s", horizon_s, PROOF_LEN,
                       text_sha256(s->arena, bytes_str(secret)));
}

int64_t issued_parse_horizon_role(const struct shared_state *s, struct bytes role)
{
    const char *text;
    int64_t horizon_s;

    if (!bytes_start_with(role, BYTES_LIT(HORIZON_ROLE_PREFIX)) || role.len > ROLE_LEN_MAX)
        return 0;
    text = text_printf(s->arena, "%.*s", (int)role.len, (const char *)role.data);
    horizon_s = strtoll(text + strlen(HORIZON_ROLE_PREFIX), NULL, 10);
    return bytes_eq(role, bytes_str(issued_horizon_role(s, horizon_s))) ? horizon_s : 0;
}

/* Without authentication, any client may have added the role. */
bool issued_parse_role(struct arena *a, struct bytes role, const char *tag, struct issued *out)
{
    const char *its_tag, *terms;
    char *rest;

    if (!bytes_start_with(role, BYTES_LIT(ISSUED_ROLE_PREFIX)) || role.len > ROLE_LEN_MAX)
        return false;
    rest = text_printf(a, "%.*s", (int)role.len, (const char *)role.data) + strlen(ISSUED_ROLE_PREFIX);
    *out = (struct issued){.serial = strsep(&rest, ":")};
    its_tag = strsep(&rest, ":");
    terms = strsep(&rest, ":");
    out->name = rest;
    if (rest == NULL || strcmp(its_tag, tag) != 0 || !managed_is_name(out->name) ||
        !certificate_is_serial(bytes_str(out->serial)))
        return false;
    read_terms(terms, out);
    return true;
}
