#include "admin/managed/issued.h"

#include <inttypes.h>
#include <stdlib.h>

#include "admin/access/certificate_role.h"
#include "admin/managed/managed_dir.h"

enum { TAG_LEN = 8, ROLE_LEN_MAX = 200 };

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

struct issued issued_of(const struct shared_entry *e)
{
    const char *space = strchr(e->value, ' ');
    struct issued i = {.serial = shared_name(e), .name = space == NULL ? "" : space + 1};

    read_terms(e->value, &i);
    return i;
}

void issued_set(struct shared_state *s, const struct issued *i)
{
    shared_set(s, text_printf(s->arena, SHARED_ISSUED "%s", i->serial),
               text_printf(s->arena, "%" PRId64 "%s %s", i->until_s, marks[i->access], i->name));
}

void issued_mark_users(struct shared_state *s)
{
    SHARED_EACH(e, s, SHARED_ISSUED) {
        struct issued i = issued_of(e);

        if (i.access == ISSUED_OPEN) {
            i.access = ISSUED_USER;
            issued_set(s, &i);
        }
    }
}

const char *issued_state(const struct shared_state *s, const struct issued *i, int64_t now_s)
{
    if (*shared_get(s, text_printf(s->arena, SHARED_REVOKED "%s", i->serial)) != '\0')
        return "revoked";
    return i->until_s < now_s ? "expired" : "valid";
}

const char *issued_role_tag(const struct shared_state *s)
{
    return text_printf(s->arena, "%.*s", TAG_LEN, text_sha256(s->arena, bytes_str(s->client_ca)));
}

const char **issued_roles(const struct shared_state *s)
{
    const char *tag = issued_role_tag(s), **roles;
    size_t count = 0;

    SHARED_EACH(e, s, "")
        count++;
    roles = arena_zalloc(s->arena, (count + 1) * sizeof *roles);
    count = 0;
    SHARED_EACH(e, s, SHARED_REVOKED)
        roles[count++] = text_printf(s->arena, REVOCATION_ROLE_PREFIX "%s", shared_name(e));
    SHARED_EACH(e, s, SHARED_ISSUED) {
        const struct issued i = issued_of(e);

        roles[count++] = text_printf(s->arena, ISSUED_ROLE_PREFIX "%s:%s:%" PRId64 "%s:%s", i.serial, tag, i.until_s,
                                     marks[i.access], i.name);
    }
    return roles;
}

/* Without authentication, any client may have added the role. */
bool issued_parse_role(struct arena *a, struct bytes role, const char *tag, struct issued *out)
{
    const char *its_tag, *terms;
    char *rest;

    if (!bytes_start_with(role, BYTES_LIT(ISSUED_ROLE_PREFIX)) || role.len > ROLE_LEN_MAX)
        return false;
    rest = text_printf(a, "%.*s", (int)role.len, (const char *)role.data) + strlen(ISSUED_ROLE_PREFIX);
    out->serial = strsep(&rest, ":");
    its_tag = strsep(&rest, ":");
    terms = strsep(&rest, ":");
    out->name = rest;
    if (rest == NULL || strcmp(its_tag, tag) != 0 || !managed_is_name(out->name) ||
        !certificate_is_serial(bytes_str(out->serial)))
        return false;
    read_terms(terms, out);
    return true;
}
