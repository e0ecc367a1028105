#include "cmd/orlopctl/doctor/rules/rules.h"

struct verdict rules_judge(struct arena *arena, const struct survey *s)
{
    struct verdict_member *members = arena_alloc(arena, (s->cluster.member_count + 1) * sizeof *members);
    struct verdict v = {.arena = arena, .installation = s->cluster.installation, .level = LEVEL_GOOD};
    struct verdict_input in = s->cluster;

    for (size_t i = 0; i < in.member_count; i++)
        members[i] = in.members[i];
    in.members = members;
    rules_check_endpoints(s, &v);
    rules_check_tls(s, &v);
    rules_check_access(s, members, &v);
    if (in.member_count > 0)
        verdict_make(&in, &v);
    rules_check_members(s, &v);
    rules_check_site(s, &v);
    rules_check_host(s, &v);
    return v;
}
