#include "cmd/orlopctl/cluster/settings.h"

#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/whole_file.h"
#include "base/value.h"
#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/k3s/k3s_token.h"

enum {
    MARKER_BYTES = 8,
    BACKUP_KEY_BYTES = 32,
    ROTATIONS_MAX = 56 /* a member reads 64 keys, and recoveries add some */
};

static const struct {
    const char *flag, *key;
} targets[] = {{"backup-target", SHARED_BACKUP_TARGET}, {"witness", SHARED_WITNESS}};

/* Without credentials, the test of the target would look for them elsewhere. */
static void take_s3_variables(struct ctl *c, struct shared_state *s)
{
    if (getenv("AWS_ACCESS_KEY_ID") != NULL)
        shared_set(s, SHARED_SETTING "AWS_SESSION_TOKEN", "");
    if (*(getenv("AWS_SESSION_TOKEN") ?: "") != '\0')
        fputs("Warning: these credentials are temporary (AWS_SESSION_TOKEN), and the members cannot renew them.\n",
              stderr);
    for (const char *const *name = managed_s3_variables; *name != NULL; name++) {
        if (strpbrk(getenv(*name) ?: "", "\r\n") != NULL) /* the members get them as lines of NAME=VALUE */
            ctl_fail(CTL_BAD_ARGUMENTS, "%s has a line break; write its value on one line", *name);
        if (getenv(*name) != NULL)
            shared_set(s, ctl_text(c, SHARED_SETTING "%s", *name), getenv(*name));
    }
    if (*shared_get(s, SHARED_SETTING "AWS_ACCESS_KEY_ID") == '\0' ||
        *shared_get(s, SHARED_SETTING "AWS_SECRET_ACCESS_KEY") == '\0')
        ctl_fail(CTL_BAD_ARGUMENTS, "S3 needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY in the environment of this "
                                    "command; sudo passes them on only with -E");
}

void settings_take_targets(struct ctl *c, struct shared_state *s)
{
    for (size_t i = 0; i < ARRAY_LEN(targets); i++) {
        const char *url = line_text(&c->line, targets[i].flag);

        if (!line_given(&c->line, targets[i].flag))
            continue;
        if (text_after(url, "s3://") != NULL)
            take_s3_variables(c, s);
        else if (text_after(url, "file:///") == NULL && strcmp(url, "none") != 0)
            ctl_fail(CTL_BAD_ARGUMENTS, "--%s must be s3://BUCKET/PREFIX, file:///DIR or none", targets[i].flag);
        shared_set(s, targets[i].key, strcmp(url, "none") == 0 ? "" : url);
    }
}

static bool is_unused(const char *path)
{
    DIR *dir = opendir(path);
    const struct dirent *entry;

    if (dir == NULL)
        return false;
    while ((entry = readdir(dir)) != NULL && (*entry->d_name == '.' || strcmp(entry->d_name, "lost+found") == 0))
        continue;
    closedir(dir);
    return entry == NULL;
}

/* If the owner cannot be changed, as on many shares, the test of the target says whether that matters. */
void settings_claim_directories(struct ctl *c, const struct shared_state *s)
{
    for (size_t i = 0; i < ARRAY_LEN(targets) && !line_given(&c->line, "root"); i++) {
        const char *dir = text_after(shared_get(s, targets[i].key), "file://");
        struct stat service, status;

        if (dir == NULL)
            continue;
        if (text_after(dir, "/mnt/") == NULL && text_after(dir, "/media/") == NULL && text_after(dir, "/srv/") == NULL)
            ctl_fail(CTL_BAD_ARGUMENTS,
                     "%s may not be writable for the service; use a directory below /mnt, /media or /srv", dir);
        if (stat("/var/lib/orlop", &service) == 0 && stat(dir, &status) == 0 && status.st_uid == 0 && is_unused(dir))
            (void)!chown(dir, service.st_uid, service.st_gid);
    }
}

void settings_rotate_backup_key(struct shared_state *s)
{
    shared_set(s, SHARED_BACKUP_KEYS,
               text_printf(s->arena, "%s\n%s", issue_secret(s->arena, BACKUP_KEY_BYTES), s->backup_keys));
}

static void take_delay(struct ctl *c, struct shared_state *s)
{
    const int64_t seconds = line_ms(&c->line, "backup-delay") / 1000;

    if (seconds < 1 || seconds > 60)
        ctl_fail(CTL_BAD_ARGUMENTS, "--backup-delay must be between 1s and 1m");
    shared_set(s, SHARED_BACKUP_DELAY, ctl_text(c, "%ds", (int)seconds));
}

/* 0 and 6m are refused, because people mean "for ever" and "six months" by them. */
static void take_retention(struct ctl *c, struct managed *m)
{
    const char *text = line_text(&c->line, "backup-retention");
    const char *own = variables_get(&m->settings, "ETCD_BACKUP_RETENTION");
    int64_t ns, own_ns;

    if (value_parse_period(text, &ns) != NULL || ns < 1000000000 || strcmp(text + strspn(text, "0123456789"), "m") == 0)
        ctl_fail(CTL_BAD_ARGUMENTS,
                 "invalid --backup-retention \"%s\": expected a period in weeks, days, hours or seconds, such as 180d "
                 "for six months",
                 text);
    shared_set(&m->shared, SHARED_BACKUP_RETENTION, text);
    if (value_parse_period(own, &own_ns) == NULL && own_ns > ns)
        fprintf(stderr,
                "Warning: this server keeps %s while it makes the backup, because its own ETCD_BACKUP_RETENTION is "
                "longer. Remove that from %s, and restart orlop.\n",
                own, managed_path(m, "member.env"));
}

void settings_take_flags(struct ctl *c, struct managed *m)
{
    const size_t keys = strlen(m->shared.backup_keys) / (2 * BACKUP_KEY_BYTES + 1);

    settings_take_targets(c, &m->shared);
    if (line_given(&c->line, "backup-delay"))
        take_delay(c, &m->shared);
    if (line_given(&c->line, "backup-retention"))
        take_retention(c, m);
    if (line_has(&c->line, "new-backup-key") && keys > ROTATIONS_MAX)
        ctl_fail(CTL_ERROR,
                 "nothing was changed: the cluster keeps every backup key, and has no room for more than %zu", keys);
    if (line_has(&c->line, "new-backup-key"))
        settings_rotate_backup_key(&m->shared);
    if (line_given(&c->line, "k3s-token-file"))
        k3s_token_take(c, m);
}

/* Creates or removes an empty file in each directory. False: root cannot write there, as on some shares. */
static bool mark_directories(struct ctl *c, const struct shared_state *s, const char *name, bool creates)
{
    bool ok = true;

    for (size_t i = 0; i < ARRAY_LEN(targets); i++) {
        const char *dir = text_after(shared_get(s, targets[i].key), "file://"),
                   *path = ctl_text(c, "%s/%s", dir ?: "", name);

        if (dir != NULL)
            ok &= creates ? whole_file_write(path, (struct bytes){0}, 0600) : unlink(path) == 0;
    }
    return ok;
}

const char *settings_test_on_members(struct ctl *c, const struct managed *m)
{
    const char *marker = ctl_text(c, "test-%s", issue_secret(&c->arena, MARKER_BYTES)), *why = NULL;
    struct managed trial = *m;
    size_t passed = 0;

    trial.shared = shared_copy(&c->arena, &m->shared);
    if (mark_directories(c, &m->shared, marker, true))
        shared_set(&trial.shared, SHARED_MARKER, marker);
    MEMBERS_EACH(one, m) {
        const struct member_reply r = members_ask(c, &trial, one->peer_url, MANAGED_TEST_PATH);

        passed += r.error == NULL;
        if (r.status == 409) {
            why = ctl_text(c, "%s: %s", one->name, r.error);
            break;
        }
    }
    mark_directories(c, &m->shared, marker, false);
    return why != NULL || passed > 0 ? why : "no member runs that could test the target";
}
