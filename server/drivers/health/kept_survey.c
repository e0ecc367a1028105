#include "server/drivers/health/kept_survey.h"

#include "admin/kept/kept.h"
#include "base/os/clock.h"

static void find(void *ctx)
{
    struct kept_survey *s = ctx;

    kept_find_of_member(&s->finding, s->data_dir, s->wal_dir, clock_unix_ms());
}

static void found(void *ctx)
{
    struct kept_survey *s = ctx;

    s->found = s->finding;
    s->found_ms = s->finding_ms;
    s->finding_ms = 0;
}

void kept_survey_refresh(struct kept_survey *s, struct runtime *runtime, const struct data_dir *dir,
                         uint64_t age_ms_min)
{
    const uint64_t now_ms = runtime_now_ms(runtime);

    if (s->finding_ms != 0 || (s->found_ms != 0 && now_ms < s->found_ms + age_ms_min))
        return;
    s->finding = (struct report_kept){0};
    s->finding_ms = now_ms;
    s->data_dir = data_dir_path(dir);
    s->wal_dir = data_dir_wal(dir)[0] == '/' ? data_dir_wal(dir) : "";
    runtime_offload(runtime, find, found, s);
}

void kept_survey_report(const struct kept_survey *s, uint64_t now_ms, struct report *out)
{
    out->kept = s->found;
    out->kept_age_ms = s->found_ms == 0 ? INT32_MAX : (int64_t)(now_ms - s->found_ms);
}
