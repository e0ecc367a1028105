/* doctor's findings for each state that it can survey. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "base/buf.h"
#include "base/err.h"
#include "cmd/orlopctl/doctor/rules/rules.h"
#include "tests/unit/support/leak_check.h"

TestSuite(doctor_rules, .fini = leak_check);

enum { MEMBERS = 3, NOW_S = 1800000000, DAY_S = 86400, CLUSTER = 7 };

#define REFUSED "connection refused"
#define LEARNER "etcdserver: rpc not supported for learner"
#define LOGIN   "etcdserver: user name is empty"

struct fixture {
    struct survey s;
    struct report reports[MEMBERS];
    struct verdict_member judged[MEMBERS];
    struct survey_member seen[MEMBERS];
    struct survey_server servers[MEMBERS];
    struct survey_endpoint endpoint;
};

static const char *const names[MEMBERS] = {"a", "b", "c"};

/* Three healthy members. */
static void set_up(struct fixture *f)
{
    *f = (struct fixture){.s = {.now_s = NOW_S,
                                .cluster_id = CLUSTER,
                                .members = f->seen,
                                .endpoints = &f->endpoint,
                                .cluster = {.members = f->judged, .member_count = MEMBERS}}};
    for (size_t i = 0; i < MEMBERS; i++) {
        struct report *r = &f->reports[i];

        report_init(r);
        r->has_leader = r->has_proofs = 1;
        for (; r->link_count < MEMBERS; r->link_count++)
            r->links[r->link_count] = (struct report_link){.id = r->link_count + 1, .connected = 1};
        f->judged[i] =
            (struct verdict_member){.id = i + 1, .name = names[i], .is_leader = i == 0, .is_up = true, .report = r};
        f->seen[i] = (struct survey_member){.endpoint = "https://host:2379"};
        f->servers[i] = (struct survey_server){.name = names[i], .peer_url = "url"};
    }
}

static void silence(struct fixture *f, size_t member, bool peers_see_it)
{
    f->judged[member].is_up = f->judged[member].is_leader = false;
    f->judged[member].report = NULL;
    f->seen[member].error = f->seen[member].error ?: REFUSED;
    for (size_t i = 0; i < MEMBERS; i++)
        f->reports[i].links[member].connected = peers_see_it;
}

/* `wanted`: the rows of the catalogue in order, each with its member and a space. No fact may be missing. */
static void expect_findings(const struct fixture *f, const char *wanted)
{
    static const char *const placeholders[] = {"REASON", "OTHER", "WHAT", "COUNT", "TOTAL", "PATH", "TIME", "SIZE"};
    struct arena arena = {0};
    struct buf found = {0};

    for (const struct verdict_finding *at = rules_judge(&arena, &f->s).findings; at != NULL; at = at->next) {
        buf_printf(&found, "%s:%s ", catalogue_entry(at->condition.id)->name, at->who ?: "");
        for (size_t i = 0; i < ARRAY_LEN(placeholders); i++)
            cr_expect(strstr(at->text, placeholders[i]) == NULL && strstr(at->help, placeholders[i]) == NULL, "%s. %s",
                      at->text, at->help);
    }
    cr_expect_str_eq(arena_take_text(&arena, &found), wanted);
    arena_deinit(&arena);
}

Test(doctor_rules, the_space_is_blamed_on_history_or_on_current_keys)
{
    static const struct {
        uint64_t live_bytes, history_bytes; /* of 1000 */
        bool is_complete;
        const char *wanted;
    } rows[] = {
        {900, 0, true, "LARGEST_PREFIX: "},
        {70, 920, true, "LARGEST_HISTORY: "},
        {70, 2000, true, "LARGEST_HISTORY: "},
        {400, 550, true, "LARGEST_HISTORY: LARGEST_PREFIX: "},
        {70, 50, true, "LARGEST_PREFIX_AND_HISTORY: "},
        {70, 200, false, "LARGEST_PREFIX_AND_HISTORY: "},
        {70, 600, false, "LARGEST_HISTORY: "},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct fixture f;

        set_up(&f);
        f.s.space = (struct survey_space){
            .prefix = "a/",
            .plain_prefix = "a/",
            .bytes = rows[i].live_bytes,
            .all_bytes = rows[i].live_bytes,
            .db_bytes = 1000,
            .is_complete = true,
            .history = {.name = "b/", .is_complete = rows[i].is_complete, .bytes = rows[i].history_bytes}};
        expect_findings(&f, rows[i].wanted);
    }
}

Test(doctor_rules, every_endpoint_must_lead_to_a_member)
{
    static const struct {
        struct survey_endpoint endpoint;
        const char *list_error, *wanted;
    } rows[] = {
        {{.cluster_id = CLUSTER, .is_member = true}, NULL, ""},
        {{.error = REFUSED, .is_member = true}, NULL, ""},
        {{.error = REFUSED}, NULL, "ENDPOINT_DOWN:e "},
        {{.error = REFUSED, .wait.reason = "a quorum"}, NULL, "MEMBER_WAITS:e "},
        {{.error = REFUSED, .wait.reason = "no space left on the disk"}, NULL, "DISK_FULL_AT_START:e "},
        {{.cluster_id = 8}, NULL, "ENDPOINT_OF_STRANGER:e "},
        {{.cluster_id = CLUSTER}, NULL, "ENDPOINT_OF_REMOVED:e "},
        {{.cluster_id = CLUSTER, .has_just_joined = true}, NULL, "ENDPOINT_JOINED:e "},
        {{.cluster_id = CLUSTER, .is_member = true, .twin_of = "a", .twin_differs = true}, NULL, "ENDPOINT_OF_TWIN:e "},
        {{.cluster_id = CLUSTER, .is_member = true, .twin_of = "a", .twin_error = LOGIN},
         NULL,
         "ENDPOINT_UNCHECKED:e "},
        {{.error = REFUSED}, REFUSED, "NO_LIST: ADDRESS_UNREACHABLE:e "},
        {{.error = LOGIN}, LOGIN, "NO_LIST: "},
        {{.error = REFUSED, .wait.reason = "a quorum"}, REFUSED, "MEMBER_WAITS:e NO_LIST_WHILE_WAITING: "},
        {{.error = REFUSED, .wait.is_silent = true}, REFUSED, "MEMBER_SILENT:e NO_LIST_WHILE_SILENT: "},
        {{.error = REFUSED, .wait.local = {CONDITION_HOST_HEALING, .failure = "x"}}, REFUSED, "HOST_HEALING:e "},
        {{.error = REFUSED, .wait.local = {CONDITION_HOST_STARTING, .failure = "x"}}, REFUSED, "HOST_STARTING:e "},
        {{.error = REFUSED, .wait.local.failure = "x"}, REFUSED, "HOST_FAILED:e "},
        {{.error = REFUSED, .wait.local = {.damage = CONDITION_HOST_DAMAGED, .failure = "x", .data_dir = "d"}},
         REFUSED,
         "HOST_DAMAGED:e "},
        {{.error = REFUSED, .wait.local.id = CONDITION_HOST_STARTING}, NULL, "HOST_STARTING:e "},
        {{.cluster_id = CLUSTER}, LEARNER, "NO_LIST_FROM_LEARNER: "},
        {{.is_lone_learner = true}, LEARNER, "ONLY_A_LEARNER:e "},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct fixture f;

        set_up(&f);
        f.endpoint = rows[i].endpoint;
        f.endpoint.name = "e";
        f.s.endpoint_count = 1;
        f.s.list_error = rows[i].list_error;
        f.s.cluster.member_count = rows[i].list_error == NULL ? MEMBERS : 0;
        expect_findings(&f, rows[i].wanted);
    }
}

Test(doctor_rules, a_member_that_does_not_respond_is_down_only_if_nothing_else_explains_it)
{
    static const struct {
        struct survey_member seen;
        bool peers_see_it;
        const char *wanted;
    } rows[] = {
        {{.error = REFUSED}, false, "MEMBER_DOWN:c "},
        {{.error = REFUSED, .wait.reason = "a quorum"}, false, "MEMBER_WAITS:c "},
        {{.error = LOGIN}, true, "NEEDS_LOGIN:c "},
        {{.error = "http://m3.certificates.test:2379: Connection refused"}, false, "MEMBER_DOWN:c "},
        {{.error = "https://m3:2379: tls: handshake: hostname mismatch"}, true, "TLS_FAILS:c "},
        {{.error = "https://m3:2379: tls: handshake: certificate has expired"}, true, "TLS_EXPIRED:c "},
        {{.error = REFUSED}, true, "MEMBER_JOINING:c "},
        {{.error = REFUSED, .advertised_url = "url"}, true, "MEMBER_OUT_OF_REACH:c "},
        {{.error = REFUSED, .shares_url = true}, true, "MEMBER_BEHIND_BALANCER:c "},
        {{.error = REFUSED, .has_no_client_port = true}, true, "MEMBER_WITHOUT_PORT:c "},
        {{.advertised_url = "url", .advertised_error = REFUSED}, true, "ADVERTISED_URL_UNREACHABLE:c "},
        {{.lacks_report = true}, true, "REPORT_UNREAD:c "},
        {{.read_error = "timed out"}, true, "READ_TIMES_OUT:c "},
        {{.asked_s = NOW_S, .its_time_s = NOW_S - 2}, true, ""},
        {{.asked_s = NOW_S, .its_time_s = NOW_S - 3}, true, "CLOCK_DIFFERS:c "},
        {{.certificate = {NOW_S - 300 * DAY_S, NOW_S + DAY_S}}, true, "CERTIFICATE_EXPIRES:c "},
        {{.certificate = {NOW_S - 300 * DAY_S, NOW_S - 1}}, true, "CERTIFICATE_EXPIRED:c "},
        {{.endpoint = "http://10.0.0.1:2379"}, true, "NOT_ENCRYPTED:c "},
        {{.endpoint = "http://127.0.0.1:2379"}, true, ""},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct fixture f;

        set_up(&f);
        f.seen[2] = rows[i].seen;
        f.seen[2].endpoint = f.seen[2].endpoint ?: f.seen[0].endpoint;
        if (rows[i].seen.error != NULL)
            silence(&f, 2, rows[i].peers_see_it);
        expect_findings(&f, rows[i].wanted);
    }
}

/* In every row this host's member `a` does not respond to clients, and with `serving` 0 no member does. */
Test(doctor_rules, a_cause_on_this_host_hides_what_follows_from_it_but_not_the_hosts_other_findings)
{
    static const struct {
        struct survey_site site;
        const char *wanted;
    } rows[] = {
        {{.count = 3, .serving = 2, .own.is_unreachable = true}, "HOST_STOPPED:a "},
        {{.count = 3, .serving = 2, .own = {.is_unreachable = true, .failure = "x"}}, "HOST_FAILED:a "},
        {{.count = 3, .serving = 2, .own.is_dismissed = true}, "HOST_DISMISSED:a "},
        {{.count = 3, .serving = 2, .own.refusal = "x"}, "HOST_REFUSED:a "},
        {{.count = 3, .serving = 2, .own = {.refusal = "x", .is_restored = true}}, "HOST_JUST_RESTORED:a "},
        {{.count = 3, .serving = 2, .own.is_copy = true}, "HOST_IS_COPY:a "},
        {{.count = 3, .serving = 2, .own.runs_without_address = true}, "HOST_LOST_ADDRESS:a "},
        {{.count = 3, .serving = 2, .own = {.is_unreachable = true, .listens_for_clients = true}},
         "HOST_PEER_PORT_CLOSED:a MEMBER_DOWN:a "},
        {{.count = 3, .serving = 2, .own.responds = true}, "MEMBER_DOWN:a HOST_NOT_SERVING:a "},
        {{.count = 3, .own.failure = "x", .clock_owner = "b", .its_time = "1", .own_time = "2"}, "HOST_CLOCK_WRONG: "},
        {{.count = 1, .own = {.responds = true, .has_set_data_aside = true}}, "HOST_GAVE_WAY:a "},
        {{.count = 3, .with_data = 1, .own.responds = true}, "SITE_DOWN: "},
        {{.count = 3, .own.responds = true}, "SITE_DOWN: "},
        {{.count = 3, .with_data = 1, .own = {.responds = true, .has_moved = true}}, "SITE_MOVED:a "},
        {{.count = 1, .own.is_unreachable = true}, "HOST_STOPPED_ALONE:a "},
        {{.count = 1, .own.failure = "x"}, "HOST_FAILED_ALONE:a "},
        {{.count = 1, .own = {.failure = "x", .damage = CONDITION_HOST_DAMAGED_ALONE}}, "HOST_DAMAGED_ALONE:a "},
        {{.count = 1, .own = {.failure = "x", .damage = CONDITION_HOST_AWAITS_BACKUP}}, "HOST_AWAITS_BACKUP:a "},
        {{.count = 1, .own = {.failure = "x", .activity = CONDITION_HOST_HEALING}}, "HOST_HEALING:a "},
        {{.count = 1, .own = {.failure = "x", .activity = CONDITION_HOST_STARTING}}, "HOST_FAILED_ALONE:a "},
        {{.count = 1, .own.activity = CONDITION_HOST_STARTING}, "HOST_STARTING_ALONE:a "},
        {{.count = 3, .serving = 2, .own.activity = CONDITION_HOST_STARTING}, "HOST_STARTING:a "},
        {{.count = 1, .own.is_sole_copy = true}, "HOST_IS_SOLE_COPY:a "},
        {{.count = 1, .own.responds = true}, "HOST_WITHOUT_DATA:a "},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct fixture f;
        char wanted[200];

        set_up(&f);
        silence(&f, 0, false);
        f.judged[1].is_leader = true;
        f.s.cluster.installation = installation_by_init;
        f.s.site = rows[i].site;
        f.s.site.servers = f.servers;
        f.s.site.own.address = f.s.site.own.data_dir = "x";
        f.s.host = (struct survey_host){.name = "a", .recovery_file_needs = "the CAs"};
        report_add_kept(&f.s.host.kept, REPORT_KEPT_DAMAGED, "/kept", 5);
        if (f.s.site.serving == 0) {
            f.s.list_error = REFUSED;
            f.s.cluster.member_count = 0;
        }
        snprintf(wanted, sizeof wanted, "%sRECOVERY_FILE_STALE: KEPT_DAMAGED:a ", rows[i].wanted);
        expect_findings(&f, wanted);
    }
}

Test(doctor_rules, each_fault_of_a_host_or_a_server_has_one_finding)
{
    static const struct {
        struct survey_host host;
        struct survey_server server;
        const char *wanted;
    } rows[] = {
        {.host.lost_settings = "/etc", .wanted = ""}, /* the members respond, so they are another cluster's */
        {.host.lacks_cluster = true, .wanted = ""},
        {.host.migration_awaits = "b", .server.awaits_restart = true, .wanted = "MIGRATION_WAITS: "},
        {.host.stale_recovery_file = "/file", .wanted = "RECOVERY_FILE_HERE_STALE:a "},
        {.host = {.recovery_file_needs = "x", .recovery_file_lacks = "y"}, .wanted = "RECOVERY_FILE_STALE: "},
        {.host.recovery_file_lacks = "y", .wanted = "RECOVERY_FILE_OLDER: "},
        {.host.k3s = {.agent_reads = "/drop-in", .refusal = "y"}, .wanted = "K3S_AGENT:a "},
        {.host.commented = "ETCD_DATA_DIR", .wanted = "COMMENT_IN_VALUE:a "},
        {.host.has_unfinished_command = true, .wanted = "COMMAND_UNFINISHED: "},
        {.host.k3s = {.is_elsewhere = true, .ignores_token = true}, .wanted = "K3S_ELSEWHERE:a "},
        {.host.k3s = {.has_other_token = true, .token_file = "/token"}, .wanted = "K3S_TOKEN_ROTATED:a "},
        {.host.k3s = {.bypass = "x", .refusal = "y"}, .wanted = "K3S_BYPASSES:a "},
        {.host.k3s = {.hook_has_failed = true, .has_exited = true}, .wanted = "K3S_HOOK_FAILED:a K3S_EXITED:a "},
        {.host.k3s = {.is_starting = true, .has_exited = true}, .wanted = "K3S_EXITED:a "},
        {.host.k3s = {.is_starting = true, .starting_s = 98}, .wanted = "K3S_NOT_READY:a "},
        {.host = {.k3s_slow_server = "a", .has_other_servers = true}, .wanted = "K3S_SLOW_FAILOVER: "},
        {.host.k3s_slow_server = "a", .wanted = ""},
        {.host.k3s.skips_gateway = true, .wanted = "GATEWAY_MISSING:a "},
        {.host.k3s.gateway_error = "x", .wanted = "GATEWAY_FAILS:a "},
        {.server = {.store_problem = "x", .awaits_restart = true}, .wanted = "SERVER_CANNOT_STORE:b "},
        {.server.restart_problem = "x", .wanted = "SERVER_CANNOT_RESTART:b "},
        {.server.has_own_settings = true, .wanted = "SERVER_HAS_OWN_SETTINGS:b "},
        {.server = {.serves_second_cluster = true, .peer_url = "url"}, .wanted = "SERVER_OF_SECOND_CLUSTER:url "},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
        struct fixture f;

        set_up(&f);
        f.s.host = rows[i].host;
        f.servers[1] = rows[i].server;
        f.s.host.name = "a";
        f.servers[1].name = "b";
        f.s.site = (struct survey_site){f.servers, MEMBERS, MEMBERS, .own = {.serves = true, .responds = true}};
        expect_findings(&f, rows[i].wanted);
    }
}
