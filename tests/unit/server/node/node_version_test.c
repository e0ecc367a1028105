/* node_version: the cluster version is the one that all members support, or the target of a downgrade. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "tests/unit/support/leak_check.h"
#include "tests/unit/support/node_rig.h"

TestSuite(node_version, .fini = leak_check);

enum { MEMBERS = 3 };

struct leader { /* of three members; the test simulates the others */
    struct rig *rig;
    struct cluster_info cluster, *real;
    struct member_info members[MEMBERS];
};

static void set_cluster(struct leader *l, const char *version, const char *target)
{
    snprintf(l->cluster.cluster_version, sizeof l->cluster.cluster_version, "%s", version);
    l->cluster.downgrade.enabled = target[0] != '\0';
    snprintf(l->cluster.downgrade.target, sizeof l->cluster.downgrade.target, "%s", target);
}

static struct leader *leader_new(const char *version, const char *target)
{
    struct leader *l = mem_zalloc(sizeof *l);
    struct node *n;

    l->rig = rig_new(1);
    n = l->rig->n;
    rig_pass(l->rig, 500);
    cr_assert(l->rig->ready);
    cr_expect_str_eq(n->cluster->cluster_version, "3.7.0", "alone it knows what everybody runs");
    cr_expect_eq(l->rig->ask_count, 0);
    l->members[0].id = n->o.member_id;
    for (size_t i = 1; i < MEMBERS; i++)
        l->members[i].id = i;
    l->cluster = (struct cluster_info){.members = l->members, .member_count = MEMBERS};
    set_cluster(l, version, target);
    l->real = n->cluster;
    n->cluster = &l->cluster;
    n->alone = false;
    n->now_ms += 60000;
    node_version_part.applied(n, &(struct applied_run){.cluster = &l->cluster});
    return l;
}

static void leader_free(struct leader *l)
{
    l->rig->n->cluster = l->real;
    rig_free(l->rig);
    mem_free(l);
}

/* What the leader has proposed, as text. */
static const char *proposed(struct leader *l)
{
    static char text[64];
    struct arena arena = {0};

    text[0] = '\0';
    node_turn(l->rig->n, l->rig->n->now_ms);
    LIST_EACH(it, &l->rig->posted) {
        const struct stage_work *w = LIST_ENTRY(it, struct stage_work, link);
        for (size_t i = 0; i < w->append.count; i++) {
            Internalpb__InternalRaftRequest *q = (Internalpb__InternalRaftRequest *)pb_decode(
                &internalpb__internal_raft_request__descriptor, &arena, w->append.items[i].data);
            cr_assert(text[0] == '\0' && q != NULL, "one thing at a time");
            if (q->cluster_version_set != NULL)
                snprintf(text, sizeof text, "version %s", q->cluster_version_set->ver);
            else if (q->downgrade_info_set != NULL)
                snprintf(text, sizeof text, "downgrade %d", q->downgrade_info_set->enabled);
        }
    }
    arena_deinit(&arena);
    return text;
}

/* NULL: that member does not respond. */
static void answer(struct leader *l, const char *first, const char *second)
{
    const char *const runs[] = {first, second};
    char json[96];

    cr_assert_eq(l->rig->ask_count, MEMBERS - 1, "everybody else is asked");
    cr_assert_eq(l->rig->asked_kind, ASK_MEMBER_VERSION);
    for (size_t i = 0; i < ARRAY_LEN(runs); i++) {
        snprintf(json, sizeof json, "{\"etcdserver\":\"%s\",\"etcdcluster\":\"3.0.0\",\"storage\":\"\"}",
                 runs[i] == NULL ? "" : runs[i]);
        cr_expect(node_version_part.answered(l->rig->n, l->rig->asked[i], runs[i] == NULL ? 0 : 200, bytes_str(json)));
    }
}

Test(node_version, what_follows_from_what_the_others_run)
{
    static const struct {
        const char *name, *version, *target, *first, *second, *want;
    } rows[] = {
        {"a new cluster", "", "", "3.7.1", "3.7.0", "version 3.7.0"},
        {"a new cluster with an older member", "", "", "3.6.17", "3.7.1", "version 3.6.0"},
        {"a new cluster, of which one is not there", "", "", "3.7.1", NULL, "version 3.7.0"},
        {"everybody is new by now", "3.6.0", "", "3.7.1", "3.10.2", "version 3.7.0"},
        {"one is not", "3.6.0", "", "3.7.1", "3.6.17", ""},
        {"one does not say", "3.6.0", "", "3.7.1", NULL, ""},
        {"one says nonsense", "3.6.0", "", "3.7.1", "seven", ""},
        {"a downgrade that has arrived", "3.7.0", "3.7.0", "3.7.1", "3.7.9", "downgrade 0"},
        {"one that has not", "3.7.0", "3.7.0", "3.7.1", "3.8.0", ""},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct leader *l = leader_new(rows[i].version, rows[i].target);

        cr_expect_str_eq(proposed(l), "", "%s: before the answers", rows[i].name);
        answer(l, rows[i].first, rows[i].second);
        cr_expect_str_eq(proposed(l), rows[i].want, "%s: %s", rows[i].name, proposed(l));
        leader_free(l);
    }
}

Test(node_version, a_downgrade_is_looked_at_again_after_its_time)
{
    struct leader *l = leader_new("3.7.0", "3.7.0");
    struct node *n = l->rig->n;

    answer(l, "3.7.1", "3.8.0");
    l->rig->ask_count = 0;
    n->o.downgrade_check_ms = 1500;
    n->now_ms += 60000;
    node_version_part.timeout(n);
    answer(l, "3.7.1", "3.8.0");
    cr_expect_eq(node_version_part.deadline_ms(n), n->now_ms + 1500);
    l->rig->ask_count = 0;
    n->now_ms += 1499;
    node_version_part.timeout(n);
    cr_expect_eq(l->rig->ask_count, 0);
    n->now_ms++;
    node_version_part.timeout(n);
    answer(l, "3.7.1", "3.7.1");
    cr_expect_str_eq(proposed(l), "downgrade 0");
    leader_free(l);
}

Test(node_version, nobody_is_asked_without_need)
{
    static const struct {
        const char *name, *version, *target, *want;
    } rows[] = {
        {"nothing is newer", "3.7.0", "", ""},
        {"a downgrade begins", "3.7.0", "3.6.0", "version 3.6.0"},
        {"and can only end with other programs", "3.6.0", "3.6.0", ""},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct leader *l = leader_new(rows[i].version, rows[i].target);

        cr_expect_str_eq(proposed(l), rows[i].want, "%s: %s", rows[i].name, proposed(l));
        cr_expect_eq(l->rig->ask_count, 0, "%s", rows[i].name);
        leader_free(l);
    }
}
