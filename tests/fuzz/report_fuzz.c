/* A status report, as another member may send it: an accepted one can be judged, and survives encoding. */
#include <stdlib.h>

#include "admin/health/verdict.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct report report, again;
    const struct verdict_member members[] = {
        {.id = 1, .name = "a", .is_up = true, .is_leader = true, .report = &report},
        {.id = 2, .name = "b", .is_up = true, .report = &report},
    };
    struct arena arena = {0};
    struct verdict verdict = {.arena = &arena};
    struct buf json = {0};

    if (!report_decode(bytes_of(data, size), &report))
        return 0;
    verdict_make(&(struct verdict_input){.members = members, .member_count = 2}, &verdict);
    report_encode(&report, &json);
    if (!report_decode(buf_bytes(&json), &again) || again.db_bytes != report.db_bytes ||
        again.link_count != report.link_count)
        abort();
    buf_deinit(&json);
    arena_deinit(&arena);
    return 0;
}
