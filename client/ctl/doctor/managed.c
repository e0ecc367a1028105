/* What only a host of a managed cluster knows. */
#include "client/ctl/doctor/doctor.h"
#include "client/ctl/managed/k3s_survey.h"

static void check_k3s(struct doctor *d, const struct managed *m)
{
    const struct k3s k3s = k3s_survey(d->c);

    if (k3s.db != NULL || (k3s.program != NULL && !local_exists(local_path(d->c, K3S_DROP_IN))))
        doctor_add(d, VERDICT_WARN, VERDICT_OTHER, m->name,
                   "k3s on this host does not use this cluster, or has a datastore of its own",
                   "Run `orlopctl join` here. It repairs k3s's settings, or says what is in the way.");
    else if (*k3s.used_token != '\0' && !k3s_same_password(k3s.used_token, shared_get(&m->shared, SHARED_K3S_TOKEN)))
        doctor_add(d, VERDICT_WARN, VERDICT_OTHER, m->name,
                   "k3s runs with another server token than the one for its next start",
                   ctl_text(d->c,
                            "After `k3s token rotate`, run `orlopctl settings set --k3s-token-file %s/token` on that "
                            "server. Then restart k3s on all.",
                            k3s.server_dir));
}

void doctor_check_managed(struct doctor *d)
{
    const struct managed *m = d->c->managed;

    if (m == NULL)
        return;
    if (recovery_file_is_stale(m))
        doctor_add(d, VERDICT_WARN, VERDICT_OTHER, NULL,
                   "the recovery file is stale: keys, settings or revocations have changed since it was written",
                   "Run `orlopctl recovery-file`, and replace your copy.");
    if (local_exists(local_path(d->c, K3S_UNIT_DROP_IN)))
        check_k3s(d, m);
}
