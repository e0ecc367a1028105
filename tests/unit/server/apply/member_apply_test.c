/* Configuration entries at apply: every check, what the store keeps, what the loop and the proposer
 * are told. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "proto/pb.h"
#include "proto/wire.h"
#include "server/apply/applier.h"
#include "server/apply/conf_change.h"
#include "server/apply/member_json.h"
#include "tests/lib/fake/memory_backend.h"
#include "tests/unit/support/leak_check.h"

TestSuite(member_apply, .fini = leak_check);
TestSuite(member_json, .fini = leak_check);

enum { OWN = 0x10, OTHER = 0x20, THIRD = 0x30 };

struct machine {
    struct kv_backend *backend;
    struct kv_store *store;
    struct applier *applier;
    struct applied_run *first;
    uint64_t index;
    struct arena arena;
};

static void open_machine(struct machine *m, uint64_t member_id, int64_t max_learners)
{
    struct kv_store_options store = {.backend = m->backend};
    struct applier_options o = {.member_id = member_id,
                                .cluster_id = 0xc,
                                .quota_bytes = INT64_MAX,
                                .lease_min_ttl = 2,
                                .max_learners = max_learners};
    char report[256];

    cr_assert_eq(kv_store_open(&store, report, sizeof report, &m->store), OK, "%s", report);
    o.store = m->store;
    cr_assert_eq(applier_open(&o, &m->applier, &m->first), OK);
}

static void machine_init(struct machine *m)
{
    *m = (struct machine){.backend = memory_backend_new(1)};
    open_machine(m, OWN, 1);
}

static void close_machine(struct machine *m)
{
    applied_run_free(m->first);
    applier_close(m->applier);
    kv_store_close(m->store);
}

static void machine_deinit(struct machine *m)
{
    close_machine(m);
    m->backend->ops->close(m->backend);
    arena_deinit(&m->arena);
}

/* The same tables under another process, or another flag. */
static void reopen(struct machine *m, uint64_t member_id, int64_t max_learners)
{
    close_machine(m);
    open_machine(m, member_id, max_learners);
}

static struct applied_run *apply(struct machine *m, enum raft_entry_type type, struct bytes data)
{
    struct raft_entry e = {.term = 5, .index = ++m->index, .type = type, .data = data};
    return applier_run(m->applier, &e, 1, 0);
}

/* A request id of this member's own: its low 16 bits on top. */
static uint64_t own_request(void)
{
    return (uint64_t)OWN << 48 | 7;
}

static struct applied_run *apply_change(struct machine *m, int type, uint64_t id, const char *context)
{
    Raftpb__ConfChange change = RAFTPB__CONF_CHANGE__INIT;
    struct buf data = {0};
    struct applied_run *run;

    change.id = own_request();
    change.type = (Raftpb__ConfChange__Type)type;
    change.node_id = id;
    change.context = pb_binary(bytes_str(context));
    conf_change_encode(&change, &data);
    run = apply(m, RAFT_ENTRY_CONF_CHANGE, buf_bytes(&data));
    buf_deinit(&data);
    return run;
}

enum {
    ADD = RAFTPB__CONF_CHANGE__TYPE__ADD_NODE,
    REMOVE = RAFTPB__CONF_CHANGE__TYPE__REMOVE_NODE,
    UPDATE = RAFTPB__CONF_CHANGE__TYPE__UPDATE_NODE,
    LEARN = RAFTPB__CONF_CHANGE__TYPE__ADD_LEARNER_NODE
};

static void expect_change(struct machine *m, const char *name, int type, uint64_t id, const char *context,
                          enum status want)
{
    struct applied_run *run = apply_change(m, type, id, context);

    cr_assert_eq(run->err, OK, "%s: %s", name, run->report);
    cr_assert_eq(run->result_count, 1, "%s", name);
    cr_expect_eq(run->results[0].request_id, own_request());
    cr_expect_eq(run->results[0].status, want, "%s: %s", name, status_text(run->results[0].status));
    cr_expect_eq(run->conf_changed, want == STATUS_OK, "%s", name);
    cr_expect_eq(run->cluster != NULL, want == STATUS_OK, "%s", name);
    if (want != STATUS_OK)
        cr_expect_eq(run->results[0].reply_len, 0, "%s", name);
    applied_run_free(run);
}

static void add_first_member(struct machine *m)
{
    expect_change(m, "bootstrap", ADD, OWN, "{\"id\":16,\"peerURLs\":[\"http://a:1\"],\"name\":\"a\"}", STATUS_OK);
}

/* --- the checks ------------------------------------------------------------------------------------------------------ */

Test(member_apply, every_check_has_its_error_and_a_refused_change_changes_nothing)
{
    static const struct {
        const char *name;
        int type;
        uint64_t id;
        const char *context;
        enum status want;
    } steps[] = {
        {"a voter joins", ADD, OTHER, "{\"id\":32,\"peerURLs\":[\"http://b:1\"]}", STATUS_OK},
        {"its id is taken", ADD, OTHER, "{\"id\":32,\"peerURLs\":[\"http://x:1\"]}", STATUS_MEMBER_EXISTS},
        {"its URL is taken", ADD, THIRD, "{\"id\":48,\"peerURLs\":[\"http://x:1\",\"http://b:1\"]}",
         STATUS_PEER_URL_EXISTS},
        {"a learner joins", LEARN, THIRD, "{\"id\":48,\"peerURLs\":[\"http://c:1\"],\"isLearner\":true}", STATUS_OK},
        {"one learner is the limit", LEARN, 64, "{\"id\":64,\"peerURLs\":[\"http://d:1\"],\"isLearner\":true}",
         STATUS_TOO_MANY_LEARNERS},
        {"the proposer's limit counts", LEARN, 64,
         "{\"id\":64,\"peerURLs\":[\"http://d:1\"],\"isLearner\":true,\"maxLearners\":2}", STATUS_OK},
        {"an unknown member is not promoted", ADD, 80, "{\"id\":80,\"peerURLs\":null,\"isPromote\":true}",
         STATUS_MEMBER_NOT_FOUND},
        {"a voter is not promoted", ADD, OTHER, "{\"id\":32,\"peerURLs\":null,\"isPromote\":true}",
         STATUS_MEMBER_NOT_LEARNER},
        {"a learner is", ADD, THIRD, "{\"id\":48,\"peerURLs\":null,\"isPromote\":true}", STATUS_OK},
        {"once", ADD, THIRD, "{\"id\":48,\"peerURLs\":null,\"isPromote\":true}", STATUS_MEMBER_NOT_LEARNER},
        {"an unknown member is not removed", REMOVE, 80, "", STATUS_MEMBER_NOT_FOUND},
        {"nor updated", UPDATE, 80, "{\"id\":80,\"peerURLs\":[\"http://e:1\"]}", STATUS_MEMBER_NOT_FOUND},
        {"an update to another's URL", UPDATE, OTHER, "{\"id\":32,\"peerURLs\":[\"http://c:1\"]}",
         STATUS_PEER_URL_EXISTS},
        {"an update to its own", UPDATE, OTHER, "{\"id\":32,\"peerURLs\":[\"http://b:1\"]}", STATUS_OK},
        {"a member goes", REMOVE, OTHER, "", STATUS_OK},
        {"once", REMOVE, OTHER, "", STATUS_MEMBER_NOT_FOUND},
        {"and never comes back", ADD, OTHER, "{\"id\":32,\"peerURLs\":[\"http://f:1\"]}", STATUS_MEMBER_NOT_FOUND},
        {"also not by an update", UPDATE, OTHER, "{\"id\":32,\"peerURLs\":[\"http://f:1\"]}", STATUS_MEMBER_NOT_FOUND},
        {"its URL is free again", ADD, 96, "{\"id\":96,\"peerURLs\":[\"http://b:1\"]}", STATUS_OK},
    };
    struct machine m;

    machine_init(&m);
    add_first_member(&m);
    for (size_t i = 0; i < ARRAY_LEN(steps); i++)
        expect_change(&m, steps[i].name, steps[i].type, steps[i].id, steps[i].context, steps[i].want);
    machine_deinit(&m);
}

Test(member_apply, the_seventeenth_voter_is_refused)
{
    struct machine m;
    char json[128];

    machine_init(&m);
    for (unsigned i = 1; i <= 17; i++) {
        snprintf(json, sizeof json, "{\"id\":%u,\"peerURLs\":[\"http://m:%u\"]}", i, i);
        expect_change(&m, json, ADD, i, json, i <= 16 ? STATUS_OK : STATUS_TOO_MANY_MEMBERS);
    }
    machine_deinit(&m);
}

Test(member_apply, damaged_and_unknown_entries_stop_the_member)
{
    static const struct {
        const char *name;
        int type;
        uint64_t id;
        const char *context;
        err_t want;
    } rows[] = {
        {"no context", ADD, 16, "", ERR_CORRUPT},
        {"no JSON", ADD, 16, "{", ERR_CORRUPT},
        {"another id in it", ADD, 16, "{\"id\":17,\"peerURLs\":[]}", ERR_CORRUPT},
        {"two ids in it", ADD, 16, "{\"id\":16,\"x\":{\"id\":17}}", ERR_CORRUPT},
        {"an id that does not fit", ADD, 16, "{\"id\":18446744073709551632}", ERR_CORRUPT},
        {"no id", UPDATE, 16, "{\"peerURLs\":[]}", ERR_CORRUPT},
        {"an unknown kind", 4, 16, "{\"id\":16}", ERR_VERSION},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct machine m;
        struct applied_run *run;

        machine_init(&m);
        run = apply_change(&m, rows[i].type, rows[i].id, rows[i].context);
        cr_expect_eq(run->err, rows[i].want, "%s", rows[i].name);
        applied_run_free(run);
        machine_deinit(&m);
    }
}

/* --- what is kept and told --------------------------------------------------------------------------------------------- */

Test(member_apply, the_answer_holds_header_member_and_members)
{
    struct machine m;
    struct applied_run *run;
    Etcdserverpb__MemberAddResponse *r;

    machine_init(&m);
    add_first_member(&m);
    run = apply_change(&m, LEARN, 0xfedcba9876543210,
                       "{\"id\":18364758544493064720,\"peerURLs\":[\"http://b:2\",\"http://b:1\"],\"isLearner\":true}");
    cr_assert_eq(run->result_count, 1);
    r = (Etcdserverpb__MemberAddResponse *)pb_decode(
        &etcdserverpb__member_add_response__descriptor, &m.arena,
        bytes_of(run->replies.data + run->results[0].reply_at, run->results[0].reply_len));
    cr_assert_not_null(r);
    cr_expect_eq(r->header->revision, 0);
    cr_expect_eq(r->header->raft_term, 5);
    cr_expect_eq(r->header->member_id, OWN);
    cr_expect_eq(r->member->id, 0xfedcba9876543210);
    cr_expect(r->member->islearner);
    cr_expect_eq(r->n_members, 2);
    cr_expect_eq(r->members[0]->id, OWN);
    cr_expect_str_eq(r->members[0]->name, "a");
    cr_expect_str_eq(r->members[1]->peerurls[0], "http://b:2");
    cr_expect_eq(run->conf.voter_count, 1);
    cr_expect_eq(run->conf.learner_count, 1);
    cr_expect_eq(run->conf.learners[0], 0xfedcba9876543210);
    applied_run_free(run);
    machine_deinit(&m);
}

Test(member_apply, nobody_hears_of_another_members_request)
{
    struct machine m;
    struct applied_run *run;

    machine_init(&m);
    reopen(&m, OTHER, 1);
    run = apply_change(&m, ADD, OWN, "{\"id\":16,\"peerURLs\":[\"http://a:1\"]}");
    cr_expect_eq(run->err, OK);
    cr_expect_eq(run->result_count, 0);
    cr_expect_eq(run->replies.len, 0);
    cr_expect(run->conf_changed);
    applied_run_free(run);
    machine_deinit(&m);
}

/* #21719: a learner stays one whatever an update says, and a promotion (#19557) is in the row. */
Test(member_apply, updates_change_urls_only_and_a_restart_finds_everything)
{
    struct machine m;
    const struct cluster_info *c;

    machine_init(&m);
    add_first_member(&m);
    expect_change(&m, "learner", LEARN, THIRD, "{\"id\":48,\"peerURLs\":[\"http://c:1\"],\"isLearner\":true}",
                  STATUS_OK);
    expect_change(&m, "update", UPDATE, THIRD, "{\"id\":48,\"peerURLs\":[\"http://c:2\"],\"name\":\"no\"}", STATUS_OK);
    expect_change(&m, "voter", ADD, OTHER, "{\"id\":32,\"peerURLs\":[\"http://b:1\"]}", STATUS_OK);
    reopen(&m, OWN, 1);
    c = m.first->cluster;
    cr_assert_eq(c->member_count, 3);
    cr_expect_eq(c->members[2].id, THIRD);
    cr_expect(c->members[2].is_learner);
    cr_expect_str_eq(c->members[2].peer_urls[0], "http://c:2");
    cr_expect_str_eq(c->members[2].name, "");
    cr_expect_eq(m.first->conf.voter_count, 2);
    cr_expect_eq(m.first->conf.voters[1], OTHER);
    cr_expect_eq(m.first->conf.learner_count, 1);

    expect_change(&m, "promote", ADD, THIRD, "{\"id\":48,\"peerURLs\":null,\"isPromote\":true}", STATUS_OK);
    expect_change(&m, "remove", REMOVE, OTHER, "", STATUS_OK);
    reopen(&m, OWN, 1);
    c = m.first->cluster;
    cr_assert_eq(c->member_count, 2);
    cr_expect(!cluster_info_member(c, THIRD)->is_learner);
    cr_expect_str_eq(cluster_info_member(c, THIRD)->peer_urls[0], "http://c:2");
    cr_expect_eq(m.first->conf.voter_count, 2);
    cr_expect_eq(m.first->conf.voters[1], THIRD);
    cr_expect(cluster_info_was_removed(c, OTHER));
    cr_expect_eq(c->removed_count, 1);
    cr_expect(!m.first->removed_self);
    machine_deinit(&m);
}

Test(member_apply, a_member_sees_its_own_removal_also_after_a_restart)
{
    struct machine m;
    struct applied_run *run;

    machine_init(&m);
    add_first_member(&m);
    expect_change(&m, "voter", ADD, OTHER, "{\"id\":32,\"peerURLs\":[\"http://b:1\"]}", STATUS_OK);
    run = apply_change(&m, REMOVE, OWN, "");
    cr_expect(run->removed_self);
    applied_run_free(run);
    reopen(&m, OWN, 1);
    cr_expect(m.first->removed_self);
    reopen(&m, OTHER, 1);
    cr_expect(!m.first->removed_self);
    machine_deinit(&m);
}

/* --- what members publish ------------------------------------------------------------------------------------------------ */

static enum status publish(struct machine *m, uint64_t id, const char *name, uint64_t incarnation)
{
    Internalpb__InternalRaftRequest q = INTERNALPB__INTERNAL_RAFT_REQUEST__INIT;
    Internalpb__ClusterMemberAttrSetRequest set = INTERNALPB__CLUSTER_MEMBER_ATTR_SET_REQUEST__INIT;
    Internalpb__Attributes attributes = INTERNALPB__ATTRIBUTES__INIT;
    struct applied_run *run;
    enum status status;

    attributes.name = (char *)(uintptr_t)name;
    attributes.incarnation = incarnation;
    set.member_id = id;
    set.member_attributes = &attributes;
    q.id = own_request();
    q.cluster_member_attr_set = &set;
    run = apply(m, RAFT_ENTRY_NORMAL, pb_encode_arena(&q.base, &m->arena));
    cr_assert_eq(run->err, OK);
    cr_assert_eq(run->result_count, 1);
    status = run->results[0].status;
    applied_run_free(run);
    return status;
}

Test(member_apply, the_first_incarnation_of_a_member_is_its_own_for_ever)
{
    struct machine m;

    machine_init(&m);
    add_first_member(&m);
    cr_expect_eq(publish(&m, OWN, "a", 77), STATUS_OK);
    cr_expect_eq(publish(&m, OWN, "a2", 77), STATUS_OK);
    cr_expect_eq(publish(&m, OWN, "b", 78), STATUS_INCARNATION);
    cr_expect_eq(publish(&m, OWN, "a3", 0), STATUS_OK);     /* etcd's publish carries none */
    cr_expect_eq(publish(&m, OTHER, "gone", 1), STATUS_OK); /* of a member that is not there */
    reopen(&m, OWN, 1);
    cr_assert_eq(m.first->cluster->member_count, 1);
    cr_expect_str_eq(m.first->cluster->members[0].name, "a3");
    cr_expect_eq(m.first->cluster->members[0].incarnation, 77);
    machine_deinit(&m);
}

static struct applied_run *set_version(struct machine *m, const char *version)
{
    Internalpb__InternalRaftRequest q = INTERNALPB__INTERNAL_RAFT_REQUEST__INIT;
    Internalpb__ClusterVersionSetRequest set = INTERNALPB__CLUSTER_VERSION_SET_REQUEST__INIT;

    set.ver = (char *)(uintptr_t)version;
    q.cluster_version_set = &set;
    return apply(m, RAFT_ENTRY_NORMAL, pb_encode_arena(&q.base, &m->arena));
}

Test(member_apply, a_cluster_version_above_ours_stops_the_member)
{
    static const struct {
        const char *version;
        err_t want;
    } rows[] = {{"3.6.0", OK}, {"3.7.0", OK}, {"3.8.0", ERR_VERSION}, {"4.0.0", ERR_VERSION}, {"new", ERR_CORRUPT}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct machine m;
        struct applied_run *run;

        machine_init(&m);
        run = set_version(&m, rows[i].version);
        cr_expect_eq(run->err, rows[i].want, "%s", rows[i].version);
        if (rows[i].want == OK)
            cr_expect_str_eq(run->cluster->cluster_version, rows[i].version);
        applied_run_free(run);
        machine_deinit(&m);
    }
}

/* As members of etcd 3.5 write it, zeros included. */
static struct bytes v2_request(struct arena *arena, const char *method, const char *path, const char *value)
{
    static const uint8_t zeros[] = {0x28, 0, 0x32, 0, 0x38, 0, 0x48, 0, 0x50, 0, 0x58, 0,
                                    0x60, 0, 0x68, 0, 0x70, 0, 0x78, 0, 0x80, 1, 0};
    struct buf b = {0};
    struct bytes copy;

    wire_append_uint(&b, 1, 7);
    wire_append_bytes(&b, WIRE_TAG(2), bytes_str(method));
    wire_append_bytes(&b, WIRE_TAG(3), bytes_str(path));
    wire_append_bytes(&b, WIRE_TAG(4), bytes_str(value));
    buf_append(&b, zeros, sizeof zeros);
    copy = arena_copy(arena, buf_bytes(&b));
    buf_deinit(&b);
    return copy;
}

Test(member_apply, members_of_etcd_3_5_publish_themselves_and_the_version_in_its_older_words)
{
    struct machine m;
    struct applied_run *run;

    machine_init(&m);
    add_first_member(&m);
    run = apply(&m, RAFT_ENTRY_NORMAL,
                v2_request(&m.arena, "PUT", "/0/members/10/attributes",
                           "{\"name\":\"old\",\"clientURLs\":[\"http://c:1\",\"http://c:2\"]}"));
    cr_assert_eq(run->err, OK, "%s", run->report);
    cr_assert_eq(run->cluster->member_count, 1);
    cr_expect_str_eq(run->cluster->members[0].name, "old");
    cr_assert_eq(run->cluster->members[0].client_url_count, 2);
    cr_expect_str_eq(run->cluster->members[0].client_urls[1], "http://c:2");
    cr_expect_str_eq(run->cluster->members[0].peer_urls[0], "http://a:1");
    applied_run_free(run);
    run = apply(&m, RAFT_ENTRY_NORMAL, v2_request(&m.arena, "PUT", "/0/version", "3.5.0"));
    cr_assert_eq(run->err, OK, "%s", run->report);
    cr_expect_str_eq(run->cluster->cluster_version, "3.5.0");
    applied_run_free(run);
    machine_deinit(&m);
}

Test(member_apply, a_request_of_another_kind_is_not_called_damaged)
{
    static const struct {
        const char *method, *path, *value;
    } rows[] = {
        {"PUT", "/1/key", "of the API v2"},
        {"DELETE", "/0/members/10/attributes", "{}"},
        {"PUT", "/0/members/10/attributes", "no JSON"},
        {"PUT", "/0/members/10/attributes/more", "{}"},
        {"PUT", "/0/members/nobody/attributes", "{}"},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct machine m;
        struct applied_run *run;

        machine_init(&m);
        run = apply(&m, RAFT_ENTRY_NORMAL, v2_request(&m.arena, rows[i].method, rows[i].path, rows[i].value));
        cr_expect_eq(run->err, ERR_VERSION, "%s", rows[i].path);
        cr_expect_str_eq(
            run->report,
            "applying log entry 1 failed: this version of orlop does not support the request; upgrade this member");
        applied_run_free(run);
        machine_deinit(&m);
    }
}

Test(member_apply, a_downgrade_is_recorded_and_cleared)
{
    Internalpb__InternalRaftRequest q = INTERNALPB__INTERNAL_RAFT_REQUEST__INIT;
    Internalpb__DowngradeInfoSetRequest set = INTERNALPB__DOWNGRADE_INFO_SET_REQUEST__INIT;
    struct machine m;

    machine_init(&m);
    set.enabled = true;
    set.ver = (char *)(uintptr_t)"3.6.0";
    q.downgrade_info_set = &set;
    applied_run_free(apply(&m, RAFT_ENTRY_NORMAL, pb_encode_arena(&q.base, &m.arena)));
    reopen(&m, OWN, 1);
    cr_expect(m.first->cluster->downgrade.enabled);
    cr_expect_str_eq(m.first->cluster->downgrade.target, "3.6.0");
    set.enabled = false;
    applied_run_free(apply(&m, RAFT_ENTRY_NORMAL, pb_encode_arena(&q.base, &m.arena)));
    reopen(&m, OWN, 1);
    cr_expect(!m.first->cluster->downgrade.enabled);
    cr_expect_str_eq(m.first->cluster->downgrade.target, "");
    machine_deinit(&m);
}

/* --- runs do not matter ------------------------------------------------------------------------------------------------- */

static const char *const story[][3] = {
    {"A", "16", "{\"id\":16,\"peerURLs\":[\"http://a:1\"]}"},
    {"A", "32", "{\"id\":32,\"peerURLs\":[\"http://b:1\"]}"},
    {"L", "48", "{\"id\":48,\"peerURLs\":[\"http://c:1\"],\"isLearner\":true}"},
    {"L", "64", "{\"id\":64,\"peerURLs\":[\"http://d:1\"],\"isLearner\":true}"},
    {"A", "48", "{\"id\":48,\"peerURLs\":null,\"isPromote\":true}"},
    {"R", "32", ""},
    {"A", "32", "{\"id\":32,\"peerURLs\":[\"http://e:1\"]}"},
    {"U", "48", "{\"id\":48,\"peerURLs\":[\"http://b:1\"]}"},
};

static uint32_t hash_after(size_t run_length, uint64_t member_id)
{
    struct raft_entry entries[ARRAY_LEN(story)];
    struct machine m = {.backend = memory_backend_new(1)};
    uint32_t hash;

    open_machine(&m, member_id, 1);
    for (size_t i = 0; i < ARRAY_LEN(story); i++) {
        Raftpb__ConfChange change = RAFTPB__CONF_CHANGE__INIT;
        struct buf data = {0};
        change.type = (Raftpb__ConfChange__Type)(story[i][0][0] == 'A'   ? ADD
                                                 : story[i][0][0] == 'L' ? LEARN
                                                 : story[i][0][0] == 'R' ? REMOVE
                                                                         : UPDATE);
        change.node_id = strtoull(story[i][1], NULL, 10);
        change.context = pb_binary(bytes_str(story[i][2]));
        conf_change_encode(&change, &data);
        entries[i] = (struct raft_entry){
            .term = 1, .index = i + 1, .type = RAFT_ENTRY_CONF_CHANGE, .data = arena_copy(&m.arena, buf_bytes(&data))};
        buf_deinit(&data);
    }
    for (size_t i = 0; i < ARRAY_LEN(story); i += run_length) {
        size_t n = ARRAY_LEN(story) - i < run_length ? ARRAY_LEN(story) - i : run_length;
        struct applied_run *run = applier_run(m.applier, entries + i, n, 0);
        cr_assert_eq(run->err, OK, "%s", run->report);
        if (i + n == ARRAY_LEN(story))
            cr_assert_eq(kv_view_hash(run->view, &hash), OK);
        applied_run_free(run);
    }
    machine_deinit(&m);
    return hash;
}

Test(member_apply, stores_are_equal_on_every_member_and_wherever_runs_end)
{
    uint32_t want = hash_after(1, OWN);

    for (size_t n = 2; n <= ARRAY_LEN(story); n++)
        cr_expect_eq(hash_after(n, OWN), want, "runs of %zu", n);
    cr_expect_eq(hash_after(3, OTHER), want);
}

/* --- JSON ------------------------------------------------------------------------------------------------------------------ */

Test(member_json, a_text_that_is_no_utf8_makes_no_member)
{
    static const char *const fields[] = {"\"name\":\"m\xfc\"", "\"peerURLs\":[\"a\",\"\xfc\"]",
                                         "\"clientURLs\":[\"\xfc\"]"};
    struct arena arena = {0};

    for (size_t i = 0; i < ARRAY_LEN(fields); i++) {
        struct member_context context;
        Etcdserverpb__Member **members;
        size_t count;
        char list[64];
        const size_t len = (size_t)snprintf(list, sizeof list, "[{\"id\":1,%s}]", fields[i]);
        const struct bytes one = bytes_of(list + 1, len - 2);

        cr_expect_not(member_json_decode(&arena, one, &context), "%zu", i);
        cr_expect_null(member_json_attributes_decode(&arena, one), "%zu", i);
        cr_expect_not(member_json_list_decode(&arena, bytes_str(list), &members, &count), "%zu", i);
    }
    arena_deinit(&arena);
}

Test(member_json, ids_keep_all_their_bits_and_lists_come_back)
{
    static const char text[] =
        "[{\"id\":6809431153084094251,\"peerURLs\":[\"http://127.0.0.1:25012\"],\"name\":\"\\\"id\\\":5\","
        "\"clientURLs\":[\"http://127.0.0.1:25011\"]},"
        "{\"id\":18446744073709551615,\"peerURLs\":[\"http://b\"],\"isLearner\":true}]\n";
    struct arena arena = {0};
    Etcdserverpb__Member **list;
    size_t count;

    cr_assert(member_json_list_decode(&arena, bytes_str(text), &list, &count));
    cr_assert_eq(count, 2);
    cr_expect_eq(list[0]->id, 6809431153084094251);
    cr_expect_str_eq(list[0]->name, "\"id\":5");
    cr_expect_str_eq(list[0]->clienturls[0], "http://127.0.0.1:25011");
    cr_expect_eq(list[1]->id, UINT64_MAX);
    cr_expect(list[1]->islearner);
    cr_expect(!member_json_list_decode(&arena, BYTES_LIT("[{\"peerURLs\":[]}]"), &list, &count));
    cr_expect(!member_json_list_decode(&arena, BYTES_LIT("{}"), &list, &count));
    cr_expect(!member_json_list_decode(&arena, BYTES_LIT("[{\"id\":1},{\"id\":2,\"id\":3}]"), &list, &count));
    cr_expect(!member_json_list_decode(&arena, BYTES_LIT(""), &list, &count));
    arena_deinit(&arena);
}
