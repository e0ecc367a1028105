/* The steps of `orlopctl init`, also with --recover and --rehearse. */
#include "cmd/orlopctl/cluster/plans/plans.h"

#include <assert.h>

struct host_plan init_plan(struct arena *a, const struct init_survey *v)
{
    const struct member_survey *m = &v->member;
    const bool has_data = v->point != NULL || v->source != NULL || m->k3s.source != NULL;
    struct host_plan p = {.arena = a};

    assert(v->point == NULL || (m->is_new && m->k3s.source == NULL));
    assert(v->source == NULL || (m->is_new && m->k3s.source == NULL && v->point == NULL));
    programs_plan(&p, &m->programs);
    if (m->is_new && v->backup_target != NULL)
        host_plan_add(&p, STEP_TEST_TARGETS, "Test the backup target %s.", v->backup_target);
    else if (m->is_new)
        host_plan_add_unlisted(&p, STEP_TEST_TARGETS); /* there may be a witness */
    member_plan_preparation(&p, m);
    if (v->point != NULL)
        host_plan_add(&p, STEP_RESTORE, "Restore %s.%s", v->point,
                      v->rehearses || v->has_stated_loss ? "" : " Any later writes are lost.");
    if (v->source != NULL)
        host_plan_add(&p, STEP_IMPORT_SOURCE, "Import %s. The source is kept, and authentication is turned off.",
                      v->source);
    if (m->is_new && !has_data)
        host_plan_add(&p, STEP_CREATE, "Create an empty store in %s.", m->state_dir);
    if (v->without != NULL)
        host_plan_add(&p, STEP_GIVE_UP_ON_SERVERS, "Migrate without %s.", v->without);
    if (m->is_new && has_data && m->k3s.drop_in != NULL)
        host_plan_add_unlisted(&p, STEP_MATCH_TOKEN);
    member_plan_start(&p, m);
    return p;
}
