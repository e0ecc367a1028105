/* orlopctl cert: certificates for clients on other hosts. */
#include <stdio.h>

#include "base/os/clock.h"
#include "base/os/shell.h"
#include "base/os/whole_file.h"
#include "cmd/orlopctl/cluster/cert_access.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/print/print.h"

static const char *output_path(struct ctl *c, const char *suffix)
{
    return ctl_text(c, "%s/%s%s", line_text(&c->line, "dir"), c->line.args[0], suffix);
}

static bool lists_role(const Etcdserverpb__AuthRoleListResponse *list, const char *role)
{
    for (size_t i = 0; i < list->n_roles; i++)
        if (strcmp(list->roles[i], role) == 0)
            return true;
    return false;
}

/* The leader adds them too, and may be first. `roles` ends with NULL. Returns why one is still missing, or NULL. */
static const char *store_roles(struct ctl *c, const struct managed *m, const char *const *roles)
{
    struct orlop_client *client = members_client(c, m, members_endpoints(m, local_dial_address(c, m)));
    const char *why, *unused;
    const Etcdserverpb__AuthRoleListResponse *list =
        ctl_try(c, orlop_roles(client), &etcdserverpb__auth_role_list_response__descriptor, &why);

    if (list == NULL)
        return why;
    for (const char *const *role = roles; *role != NULL; role++)
        if (!lists_role(list, *role) &&
            ctl_try(c, orlop_role_add(client, *role), &etcdserverpb__auth_role_add_response__descriptor, &why) ==
                NULL &&
            ctl_try(c, orlop_role_get(client, *role), &etcdserverpb__auth_role_get_response__descriptor, &unused) ==
                NULL)
            return why;
    return NULL;
}

/* A directory that takes no file must fail the command before the cluster changes. */
static void check_output(struct ctl *c)
{
    static const char *const suffixes[] = {".key", ".crt", "-ca.crt"};

    for (size_t i = 0; i < ARRAY_LEN(suffixes); i++)
        if (local_exists(output_path(c, suffixes[i])))
            ctl_fail(CTL_ERROR, "%s exists; choose another --dir", output_path(c, suffixes[i]));
    local_write(output_path(c, ".key"), "", 0600);
    local_remove(output_path(c, ".key"));
}

static void check_record_fits(struct ctl *c, const struct managed *m, const struct issued *record)
{
    const int64_t horizon_s = shared_horizon_s(&m->shared);

    if (record->until_s < horizon_s)
        ctl_fail(CTL_ERROR,
                 "no certificate was issued, because the cluster refuses all that expire before %s. Check this "
                 "host's clock, or pass a longer --ttl",
                 local_time(c, horizon_s));
    if (issued_state_bytes(&m->shared) + issued_record_bytes(&c->arena, record) > ISSUED_BYTES_MAX)
        ctl_fail(CTL_ERROR,
                 "no certificate was issued, because the cluster has no room for more than its %zu records. It "
                 "forgets a certificate 30 days after its expiry, while all members run and have orlop 0.14.0 or "
                 "later. Issue fewer certificates, with a longer --ttl",
                 issued_list(&m->shared).count);
}

/* The user is set up before the certificate is recorded, or a repeated command would take it for an earlier one, with
 * all keys. It is recorded before it is written, so that every certificate in use can be revoked. */
void ctl_cert_issue(struct ctl *c)
{
    const int64_t ttl_s = line_ms(&c->line, "ttl") / 1000;
    const char *name, *certificate, *access, *why;
    struct issued record;
    struct issue_request r;
    struct managed *m;

    local_expect_arguments(c, 1, 1);
    name = c->line.args[0];
    if (!managed_is_name(name) || ttl_s < 1 || !line_has(&c->line, "dir"))
        ctl_fail(CTL_BAD_ARGUMENTS,
                 "NAME takes up to 64 letters, digits, '.', '-' and '_', --ttl at least 1s, and --dir a directory");
    cert_access_check_flags(c);
    m = local_load(c);
    check_output(c);
    r = managed_request(&m->shared, false, name, clock_unix_s() + ttl_s);
    r.key = issue_key(&c->arena);
    certificate = issue_certificate(&c->arena, &r);
    if (certificate == NULL)
        ctl_fail(CTL_ERROR, "cannot sign with the CA in %s", m->dir);
    record = (struct issued){
        .serial = issue_inspect(&c->arena, certificate, NULL).serial, .name = name, .until_s = r.until_s};
    (void)members_sync(c, m);
    check_record_fits(c, m, &record);
    access = cert_access_grant(c, m, name, &record.access);
    local_write(output_path(c, ".key"), r.key, 0600);
    issued_set(&m->shared, &record);
    if (record.access != ISSUED_OPEN)
        issued_mark_users(&m->shared);
    (void)members_sync(c, m);
    why = store_roles(c, m, (const char *[]){issued_role(&c->arena, issued_role_tag(&m->shared), &record), NULL});
    if (why != NULL) {
        local_remove(output_path(c, ".key"));
        ctl_fail(CTL_ERROR, "no certificate was written, because the store cannot record it: %s. Run `orlopctl doctor`",
                 why);
    }
    local_write(output_path(c, ".crt"), certificate, 0644);
    local_write(output_path(c, "-ca.crt"), r.ca_certificate, 0644);
    printf("Issued a certificate for %s, which expires at %s.\n%s", name, local_time(c, r.until_s), access);
    printf("Connect with:\n  --endpoints %s --cacert %s --cert %s --key %s\n",
           shell_word(&c->arena, members_endpoints(m, m->address)), shell_word(&c->arena, output_path(c, "-ca.crt")),
           shell_word(&c->arena, output_path(c, ".crt")), shell_word(&c->arena, output_path(c, ".key")));
}

void ctl_cert_list(struct ctl *c)
{
    struct issued_list records;
    struct managed *m;

    local_expect_arguments(c, 0, 0);
    m = local_load(c);
    (void)members_sync(c, m);
    records = issued_list(&m->shared);
    ISSUED_EACH(i, records)
        printf("%s, %s, %s, %s\n", i->name, i->serial,
               i->is_revoked                        ? "revoked"
               : issued_is_valid(i, clock_unix_s()) ? "valid"
                                                    : "expired",
               local_time(c, i->until_s));
}

/* Returns the roles of the revocations, up to a NULL. */
static const char **revoke_serials(struct ctl *c, struct managed *m, const char *const *serials, size_t count)
{
    struct shared_entry *entries = arena_alloc(&c->arena, count * sizeof *entries);
    const char **roles = arena_zalloc(&c->arena, (count + 1) * sizeof *roles);

    for (size_t i = 0; i < count; i++) {
        entries[i] = issued_revocation(&c->arena, serials[i]);
        roles[i] = issued_revocation_role(&c->arena, serials[i]);
    }
    shared_merge_entries(&m->shared, entries, count);
    return roles;
}

/* A recovery forgets a certificate that neither its file nor the backup has, so any serial number is accepted. */
void ctl_cert_revoke(struct ctl *c)
{
    enum { SERIAL_LEN = 32 };
    const char *which, *why, **serials, **roles;
    struct issued_list records;
    struct managed *m;
    size_t count = 0;

    local_expect_arguments(c, 1, 1);
    which = c->line.args[0];
    m = local_load(c);
    if (strcasecmp(issue_inspect(m->arena, whole_file_text(m->arena, managed_path(m, "peer.crt")) ?: "", NULL).serial
                       ?: "none",
                   which) == 0)
        ctl_fail(CTL_ERROR, "a member's peer certificate cannot be revoked; `orlopctl init --recover FILE --new-keys` "
                            "replaces all keys");
    (void)members_sync(c, m);
    records = issued_list(&m->shared);
    serials = arena_alloc(&c->arena, (records.count + 1) * sizeof *serials);
    ISSUED_EACH(i, records)
        if (strcmp(i->name, which) == 0 || strcasecmp(i->serial, which) == 0)
            serials[count++] = i->serial;
    if (count == 0 && strlen(which) == SERIAL_LEN && strspn(which, "0123456789abcdefABCDEF") == SERIAL_LEN) {
        fprintf(stderr,
                "Warning: `orlopctl cert list` does not have this serial number. Check that it is the right one.\n");
        serials[count++] = which;
    }
    if (count == 0)
        ctl_fail(CTL_ERROR, "no certificate has the name or serial number \"%s\"; see `orlopctl cert list`", which);
    roles = revoke_serials(c, m, serials, count);
    members_publish(c, m);
    printf("Revoked %zu certificate%s.\n", count, count == 1 ? "" : "s");
    fflush(stdout);
    why = store_roles(c, m, roles);
    if (why != NULL)
        printable_fprintf(stderr,
                          "Warning: the revocation is not in the store yet, so a recovery from the backup would undo "
                          "it: %s. Repeat this command when the cluster has quorum.\n",
                          why);
}
