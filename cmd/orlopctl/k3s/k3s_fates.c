/* The fate of each setting of k3s that concerns the datastore, and of each service of its embedded etcd: it is carried
 * over, named in the plan, or refused. */
#include "cmd/orlopctl/k3s/k3s.h"

#include <ctype.h>
#include <fnmatch.h>

#include "base/os/folders.h"
#include "base/os/mounts.h"
#include "cmd/orlopctl/host/service.h"
#include "cmd/orlopctl/k3s/k3s_common.h"

static void carry_address(struct setup *s, const struct k3s *k)
{
    if (k->address != NULL && strcmp(k->address, s->m.address) != 0)
        setup_note(s, ctl_text(s->c, "k3s uses the address %s, and orlop will use %s.", k->address, s->m.address));
}

static void carry_metrics(struct setup *s, const struct k3s *k)
{
    if (s->metrics == SETUP_METRICS_DEFAULT && k3s_is_on(k, "etcd-expose-metrics"))
        s->metrics = SETUP_METRICS_OPEN;
    if (!service_exposes_metrics(s))
        setup_note(s, "etcd's metrics over plain HTTP on port 2381 end. To keep them, pass --expose-metrics.");
}

static void carry_flag(struct setup *s, const char *flag, const char *value)
{
    char *name = text_printf(&s->c->arena, "%s", flag);
    const char *key;

    for (char *p = name; *p != '\0'; p++)
        *p = *p == '-' ? '_' : (char)toupper((unsigned char)*p);
    key = ctl_text(s->c, SHARED_DEFAULT "ETCD_%s", name);
    if (s->founds)
        shared_set(&s->m.shared, key, value);
    else if (strcmp(shared_get(&s->m.shared, key), value) != 0)
        setup_note(s, ctl_text(s->c, "etcd-arg %s is not carried over: the first server has another value.", flag));
}

/* k3s's long timeouts keep etcd up on slow disks, and would only delay orlop's failover. But a heartbeat interval
 * that the user has set may be too long for orlop's election timeout. */
static void complete_timeouts(struct setup *s)
{
    const char *election = shared_get(&s->m.shared, SHARED_DEFAULT "ETCD_ELECTION_TIMEOUT");

    if (*election == '\0' && *shared_get(&s->m.shared, SHARED_DEFAULT "ETCD_HEARTBEAT_INTERVAL") != '\0')
        carry_flag(s, "election-timeout", "5000");
}

static void carry_arguments(struct setup *s, const struct k3s *k)
{
    static const char carried[] = "@(heartbeat-interval|election-timeout|quota-backend-bytes|max-request-bytes|"
                                  "max-txn-ops|auto-compaction-mode|auto-compaction-retention|tls-min-version)";

    for (char **item = text_split(&s->c->arena, variables_get(&k->settings, "etcd-arg"), ","); *item != NULL; item++) {
        char *value = *item + strspn(*item, "- ");
        const char *flag = strsep(&value, "=");

        if (value != NULL && fnmatch(carried, flag, FNM_EXTMATCH) == 0)
            carry_flag(s, flag, value);
        else if (strcmp(flag, "wal-dir") == 0 && k->etcd_wal_dir != NULL)
            setup_note(s, ctl_text(s->c,
                                   "The import reads etcd's WAL in %s, and a rollback needs it there. orlop keeps its "
                                   "own WAL with its data, unless you set ETCD_WAL_DIR in %s.",
                                   k->etcd_wal_dir, managed_path(&s->m, "member.env")));
        else
            setup_note(s, ctl_text(s->c, "etcd-arg %s is not carried over. If you need it, set it in %s.", flag,
                                   managed_path(&s->m, "member.env")));
    }
    if (s->founds)
        complete_timeouts(s);
}

static uint64_t volume_of(struct ctl *c, const char *path)
{
    return mounts_volume_of(ctl_text(c, "/%.*s", (int)folders_existing_length(path), path));
}

static void name_disk(struct setup *s, const struct k3s *k)
{
    const char *old = k->source ?: k->server_dir;

    if (volume_of(s->c, old) != volume_of(s->c, s->m.state_dir))
        setup_note(s, ctl_text(s->c,
                               "The data goes to %s, which is on another disk than %s. --data-dir chooses the place.",
                               s->m.state_dir, old));
}

static void name_s3(struct setup *s, const struct k3s *k)
{
    const char *target = s->m.shared.backup_target;

    (void)k;
    setup_note(s, *target != '\0'
                      ? ctl_text(s->c, "k3s's snapshots to S3 end. The backup goes to %s instead.", target)
                      : "k3s's snapshots to S3 end, and NO backup will leave the servers. Pass --backup-target "
                        "s3://BUCKET/PREFIX to `orlopctl init` or `settings set`.");
}

/* The first row that matches a setting decides. A row without a setting applies to every such datastore. */
static const struct fate {
    const char *setting; /* a pattern */
    enum { ANY, ETCD } datastore;
    enum { CARRIED, NAMED, REFUSED } kind;
    void (*apply)(struct setup *s, const struct k3s *k);
    const char *note;
} fates[] = {
    {"@(datastore-endpoint|disable-etcd|disable-apiserver|cluster-reset*|rootless|config)", ANY, .kind = REFUSED},
    {NULL, ANY, CARRIED, .apply = carry_address},
    {NULL, ANY, NAMED, .apply = name_disk},
    {NULL, ETCD, CARRIED, .apply = carry_metrics},
    {NULL, ETCD, NAMED,
     .note =
         "k3s's snapshots (etcd-snapshot-*) and `k3s etcd-snapshot` end. orlop's continuous backup replaces them, and "
         "by default keeps one week. To keep more, see docs/operate/backup.md#keep-more-than-a-week."},
    {NULL, ETCD, NAMED, .note = "`kubectl delete node` no longer removes a member. Run `orlopctl leave NAME` too."},
    {"etcd-arg", ETCD, CARRIED, .apply = carry_arguments},
    {"etcd-s3", ANY, NAMED, .apply = name_s3},
    {"etcd-@(expose-metrics|s3-*|snapshot-*|disable-snapshots)", ETCD, .kind = NAMED}, /* by the rows above */
    {"@(etcd-*|kine-*|datastore-*|cluster-init|server)", ANY, NAMED, .note = "has no effect with orlop."},
};

static bool concerns(const struct fate *f, const struct k3s *k)
{
    return f->datastore == ANY || k->uses_etcd;
}

/* A setting that is off, or has nothing to do with the datastore, stays as it is. */
static struct fate fate_of(const struct k3s *k, const char *setting)
{
    for (size_t i = 0; i < ARRAY_LEN(fates) && k3s_is_on(k, setting); i++)
        if (fates[i].setting != NULL && concerns(&fates[i], k) && fnmatch(fates[i].setting, setting, FNM_EXTMATCH) == 0)
            return fates[i];
    return (struct fate){.kind = CARRIED};
}

/* --- the plan --- */

const char *k3s_refused_setting(const struct k3s *k)
{
    VARIABLES_EACH(e, &k->settings, "")
        if (fate_of(k, e->key).kind == REFUSED)
            return e->key;
    return NULL;
}

static void apply(struct setup *s, const struct k3s *k, struct fate f, const char *setting)
{
    if (f.apply != NULL)
        f.apply(s, k);
    if (f.note != NULL)
        setup_note(s, setting == NULL ? f.note : ctl_text(s->c, "k3s's setting %s %s", setting, f.note));
}

void k3s_carry_settings(struct setup *s, const struct k3s *k)
{
    for (size_t i = 0; i < ARRAY_LEN(fates); i++)
        if (fates[i].setting == NULL && concerns(&fates[i], k))
            apply(s, k, fates[i], NULL);
    VARIABLES_EACH(e, &k->settings, "")
        apply(s, k, fate_of(k, e->key), e->key);
    k3s_common_plan(s, k);
}
