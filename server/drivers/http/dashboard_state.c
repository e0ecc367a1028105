#include "server/drivers/http/dashboard_state.h"

#include <ctype.h>

#include "base/json/write.h"
#include "base/os/clock.h"
#include "base/version.h"
#include "server/auth/auth_log_name.h"
#include "server/auth/auth_store.h"
#include "server/drivers/backup/server_backup.h"
#include "server/metrics/process_stats.h"
#include "server/pages/usage_pages.h"
#include "server/usage/prefix_quotas.h"

/* Unknown numbers are left out. */
static void known(struct buf *out, const char *name, int64_t value)
{
    if (value != REPORT_UNKNOWN)
        json_write_int(out, name, value);
}

/* This member's own view of another one. */
static void add_peer(struct buf *out, const struct member_facts *f, uint64_t peer, const struct raft_status *raft)
{
    struct raft_peer_status progress;
    struct peer_stats stats;

    if (peers_stats_of(f->peers, peer, &stats)) {
        json_write_bool(out, "connected", stats.active);
        if (stats.active && stats.round_trip_ns > 0)
            json_write_int(out, "round_trip_us", (int64_t)(stats.round_trip_ns / 1000));
    }
    if (raft->role == RAFT_LEADER && node_peer_status(f->node, peer, &progress))
        json_write_int(out, "behind", (int64_t)(raft->last_index - progress.match));
}

static void add_report(struct buf *out, const struct report *r)
{
    json_write_text(out, "version", r->version);
    known(out, "uptime_s", r->uptime_s);
    known(out, "memory_bytes", r->memory_bytes);
    known(out, "db_bytes", r->db_bytes);
    known(out, "quota_bytes", r->quota_bytes);
    known(out, "disk_free_bytes", r->disk_free_bytes);
    known(out, "wal_disk_free_bytes", r->wal_disk_free_bytes);
    known(out, "watchers", r->watchers);
}

static void add_status(struct buf *out, const struct dashboard_view *view, size_t index)
{
    const struct verdict_member *judged = &view->input.members[index];
    const struct dashboard_member *m = &view->members[index];

    json_write_bool(out, "up", judged->is_up);
    json_write_bool(out, "reports", judged->report != NULL);
    if (!judged->is_up) {
        json_write_int(out, m->down_is_exact ? "down_since" : "down_before", (int64_t)clock_unix_s() - m->down_s);
        return;
    }
    known(out, "lag", judged->lag);
    if (judged->report != NULL)
        add_report(out, judged->report);
    else if (m->etcd_version[0] != '\0')
        json_write_text(out, "etcd_version", m->etcd_version);
}

static void add_members(struct buf *out, const struct member_facts *f, const struct dashboard_view *view,
                        const struct raft_status *raft)
{
    json_begin_array(out, "members");
    for (size_t i = 0; i < view->input.member_count; i++) {
        const struct member_info *m = view->members[i].info;
        bool self = m->id == f->store->booted.member_id;

        json_begin_object(out, NULL);
        json_write_hex(out, "id", m->id);
        json_write_text(out, "name", m->name == NULL ? "" : m->name);
        json_write_bool(out, "learner", m->is_learner);
        json_write_bool(out, "leader", m->id == raft->leader);
        json_write_bool(out, "self", self);
        json_write_texts(out, "client_urls", m->client_urls, m->client_url_count);
        if (self)
            json_write_int(out, "behind", (int64_t)(raft->commit - raft->applied));
        else
            add_peer(out, f, m->id, raft);
        add_status(out, view, i);
        json_end_object(out);
    }
    json_end_array(out);
}

static void add_sentence(struct buf *out, const struct verdict_finding *f)
{
    struct buf text = {0};

    if (f->who != NULL)
        buf_printf(&text, "%s: %s.", f->who, f->text);
    else
        buf_printf(&text, "%c%s.", toupper((unsigned char)f->text[0]), f->text + 1);
    json_write_styled(out, "text", buf_bytes(&text), JSON_STYLE_LOG);
    buf_deinit(&text);
}

/* Notes have their own list, so that a healthy cluster has no findings. */
static void add_findings(struct buf *out, const struct verdict *v, bool notes)
{
    json_begin_array(out, notes ? "notes" : "findings");
    for (const struct verdict_finding *finding = v->findings; finding != NULL; finding = finding->next) {
        if ((finding->level == LEVEL_NOTE) != notes)
            continue;
        json_begin_object(out, NULL);
        json_write_text(out, "level", condition_level_name(finding->level));
        json_write_text(out, "code", finding->code);
        if (finding->member != 0)
            json_write_hex(out, "member", finding->member);
        add_sentence(out, finding);
        json_write_text(out, "help", finding->help);
        json_end_object(out);
    }
    json_end_array(out);
}

static void add_health(struct buf *out, const struct dashboard_view *view, struct arena *arena)
{
    static const char *const results[] = {[REPORT_DATA_VERIFIED] = "verified",
                                          [REPORT_DATA_PARTIAL] = "partial",
                                          [REPORT_DATA_UNKNOWN] = "unknown",
                                          [REPORT_DATA_DIFFERENT] = "different"};
    struct verdict v = {.arena = arena};

    verdict_make(&view->input, &v);
    json_begin_object(out, "health");
    json_write_text(out, "level", condition_level_name(v.level));
    json_write_int(out, "voters", (int64_t)v.voters);
    json_write_int(out, "voters_up", (int64_t)v.voters_up);
    json_write_int(out, "quorum", (int64_t)v.quorum);
    json_write_int(out, "may_fail", (int64_t)v.may_fail);
    if (view->input.member_count > 1)
        json_write_text(out, "consistency", results[v.data]);
    add_findings(out, &v, false);
    add_findings(out, &v, true);
    if (v.backup != NULL) {
        json_begin_object(out, "backup");
        known(out, "age_s", v.backup->backup_age_s);
        known(out, "verified", v.backup->backup_verified_unix_s);
        json_write_bool(out, "failing", v.backup->backup_failing == 1);
        json_end_object(out);
    }
    json_end_object(out);
}

static void add_alarms(struct buf *out, const struct member_facts *f)
{
    const struct cluster_info *c = node_cluster(f->node);

    json_begin_array(out, "alarms");
    for (size_t i = 0; i < c->alarm_count; i++) {
        json_begin_object(out, NULL);
        json_write_hex(out, "member", c->alarms[i].member_id);
        json_write_text(out, "type",
                        c->alarms[i].type == ALARM_NOSPACE   ? "NOSPACE"
                        : c->alarms[i].type == ALARM_CORRUPT ? "CORRUPT"
                                                             : "UNKNOWN");
        json_end_object(out);
    }
    json_end_array(out);
}

static void add_data(struct buf *out, const struct member_facts *f)
{
    struct kv_view *view = node_view(f->node);
    int64_t keys;

    json_write_int(out, "revision", kv_view_revision(view));
    json_write_int(out, "compact_revision", kv_view_compact_rev(view));
    json_write_int(out, "db_bytes", kv_view_db_bytes(view));
    json_write_int(out, "db_bytes_in_use", kv_view_db_bytes_in_use(view));
    json_write_int(out, "quota_bytes", f->config->quota_backend_bytes);
    if (kv_view_count(view, (struct kv_range){BYTES_LIT("\0"), BYTES_LIT("\0")}, 0, &keys) == OK)
        json_write_int(out, "keys", keys);
    known(out, "disk_free_bytes", member_disks(f->store).data_free_bytes);
    json_write_bool(out, "disk_full", stage_disk(f->store->booted.stage).level >= DISK_FULL);
}

static void add_watching(struct buf *out, const struct member_facts *f)
{
    struct watch_hub_stats hub;

    watch_hub_stats(node_watch_hub(f->node), &hub);
    json_write_int(out, "watchers", (int64_t)hub.watchers);
    json_write_int(out, "slow_watchers", (int64_t)hub.slow_watchers);
    json_write_int(out, "leases", (int64_t)lessor_count(node_lessor(f->node)));
}

static void add_backup(struct buf *out, const struct member_facts *f)
{
    struct server_backup_stats s;

    if (f->backup == NULL)
        return;
    server_backup_stats(f->backup, &s);
    json_begin_object(out, "backup");
    if (s.age == BACKUP_AGE_KNOWN)
        json_write_int(out, "age_s", (int64_t)s.age_seconds);
    json_write_int(out, "failing", s.failing);
    json_write_int(out, "failures", (int64_t)s.failures);
    json_write_int(out, "verified", (int64_t)s.verified_unix_s);
    json_end_object(out);
}

static void add_process(struct buf *out)
{
    struct process_stats p;

    process_stats_read(&p);
    json_write_int(out, "started", (int64_t)p.start_seconds);
    json_write_int(out, "memory_bytes", (int64_t)p.resident_bytes);
}

static bool may_read(const void *user, struct bytes key)
{
    return auth_user_may(user, AUTH_READ, key, (struct bytes){0});
}

/* Where a user who may not read every key can begin. A span without an end has an empty one. */
static void add_readable(struct buf *out, const struct auth_user *user)
{
    enum { SPANS_MAX = 100 };
    const struct key_spans *spans = &user->keys[AUTH_READ];

    json_begin_array(out, "readable");
    for (size_t i = 0; i < spans->count && i < SPANS_MAX; i++) {
        json_begin_object(out, NULL);
        json_write_base64(out, "key", spans->items[i].from);
        json_write_base64(out, "end", spans->items[i].to);
        json_end_object(out);
    }
    json_end_array(out);
}

static void add_slow(struct buf *out, const struct dashboard_sources *page, const struct auth_user *user,
                     bool reads_all)
{
    const struct slow_calls_viewer viewer = {.sees_all = reads_all, .may_read = may_read, .ctx = user};

    json_write_name(out, "slow");
    slow_calls_json(page->slow, page->shows_keys ? &viewer : &(struct slow_calls_viewer){0}, out);
}

/* NULL: there is none, or the viewer may not read it. */
static const char *fullest_prefix(const struct member_facts *f, const struct auth_user *user, struct arena *arena)
{
    const struct quota_lines lines = prefix_quotas_read(f->quotas, 1, arena);
    const struct quota_use *fullest = NULL;

    for (size_t i = 0; i < lines.count; i++)
        if (lines.items[i].fullest_count > 0 && (fullest == NULL || lines.items[i].fullest->percent > fullest->percent))
            fullest = lines.items[i].fullest;
    if (fullest == NULL || (user != NULL && !may_read(user, fullest->prefix)))
        return NULL;
    return auth_log_name(fullest->prefix, arena_alloc(arena, AUTH_LOG_NAME_BYTES));
}

void dashboard_state(const struct member_facts *f, const struct dashboard_sources *page, const struct auth_user *user,
                     struct buf *out)
{
    const bool reads_all = user == NULL || auth_user_may(user, AUTH_READ, BYTES_LIT("\0"), BYTES_LIT("\0"));
    struct arena arena = {0};
    struct dashboard_view view = dashboard_cluster_view(page->cluster, f, &arena);
    struct raft_status raft;

    view.input.fullest_prefix = page->shows_keys ? fullest_prefix(f, user, &arena) : NULL;
    node_raft_status(f->node, &raft);
    json_begin_object(out, NULL);
    json_write_int(out, "now", (int64_t)clock_unix_s());
    json_write_text(out, "name", f->config->name);
    json_write_text(out, "version", ORLOP_VERSION);
    json_write_text(out, "cluster_version", node_cluster(f->node)->cluster_version);
    json_write_hex(out, "cluster", f->store->booted.cluster_id);
    json_write_int(out, "term", (int64_t)raft.term);
    json_write_bool(out, "has_leader", raft.leader != 0);
    json_write_bool(out, "shows_keys", page->shows_keys);
    json_write_bool(out, "shows_clients", page->shows_keys && reads_all);
    json_write_bool(out, "auth", node_auth(f->node)->enabled);
    if (user != NULL)
        json_write_styled(out, "user", user->item.name, JSON_STYLE_PLAIN);
    if (page->shows_keys && !reads_all)
        add_readable(out, user);
    json_write_bool(out, "managed", *f->config->managed_dir != '\0');
    add_members(out, f, &view, &raft);
    add_health(out, &view, &arena);
    add_alarms(out, f);
    add_data(out, f);
    add_watching(out, f);
    add_backup(out, f);
    add_process(out);
    if (f->usage != NULL && reads_all) {
        json_write_name(out, "usage");
        usage_json(f->usage, out);
    }
    json_write_bool(out, "counts_usage", f->usage != NULL);
    add_slow(out, page, user, reads_all);
    json_write_int(out, "hour_every_s", HOUR_EVERY_MS / 1000);
    json_write_name(out, "hour");
    hour_json(f->hour, out);
    hour_sizes_json(f->hour, "hour_db_bytes", out);
    json_write_name(out, "cluster_hour");
    hour_json(page->cluster_hour, out);
    json_end_object(out);
    arena_deinit(&arena);
}
