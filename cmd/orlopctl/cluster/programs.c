#include "cmd/orlopctl/cluster/programs.h"

#include <assert.h>

#include "cmd/orlopctl/host/members.h"
#include "cmd/orlopctl/host/service.h"
#include "cmd/orlopctl/host/store.h"

#define TASK "upgrade"

enum { TURN_S = 120 }; /* after that, this member is back, or the others see that it is down */

static const char *why_unhealthy(void *ctx)
{
    struct setup *s = ctx;

    MEMBERS_EACH(one, &s->m) {
        const struct member_reply r = members_ask(s->c, &s->m, one->peer_url, MANAGED_MERGE_PATH);

        if (!r.serves)
            return ctl_text(s->c, "the member %s does not serve", one->name);
        if (r.said.cannot_store)
            return ctl_text(s->c, "the disk of the member %s hangs or is full", one->name);
    }
    return NULL;
}

/* Another server may have begun its restart since the first check. */
static const char *why_not_now(void *ctx)
{
    struct setup *s = ctx;

    return why_unhealthy(s) ?: store_take_turn(s->c, &s->m, TASK, TURN_S) ?: why_unhealthy(s);
}

static void await_turn(struct setup *s)
{
    const char *why = setup_await(s, why_not_now, s);

    if (why != NULL)
        ctl_fail(CTL_ERROR,
                 "orlop was not restarted: %s. Run `orlopctl doctor`; `orlopctl upgrade --force` does not wait", why);
}

static void end_turn(struct setup *s)
{
    const char *why = setup_await(s, why_unhealthy, s);

    if (why != NULL)
        ctl_fail(CTL_ERROR, "this member is upgraded, but %s. Run `orlopctl doctor` before you go on", why);
    store_end_turn(s->c, &s->m, TASK);
}

void programs_run_step(struct setup *s, const char *source, enum step step)
{
    switch (step) {
    case STEP_TRY_PROGRAMS:
        service_try(s);
        break;
    case STEP_AWAIT_TURN:
        await_turn(s);
        break;
    case STEP_INSTALL_PROGRAMS:
        install_loose(s, source);
        break;
    case STEP_SWITCH_TO_PACKAGES:
        install_switch_to_packages(s);
        break;
    case STEP_START_ORLOP:
        service_start(s);
        break;
    case STEP_END_TURN:
        end_turn(s);
        break;
    default:
        assert(false && "a step of another command");
    }
}
