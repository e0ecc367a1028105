/* The decide phase. Each step ends with a booted store or an error, or it changes the directory and is repeated.
 *
 *   dir_decide()   without --auto-join                with --auto-join
 *   use            boot it, or heal it (heal.c)       the same; if it is corrupt, has diverged or was removed, as below
 *   refuse         fail                               wait for a quorum, keep the data under another name, repeat
 *   create         form or join, as the flags say     wait, and then join, form or restore a cluster */
#include "server/start/start_private.h"

#include <stdarg.h>
#include <stdio.h>
#include <sys/random.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "server/dir/install.h"
#include "server/dir/legacy.h"
#include "server/discovery/discovery.h"
#include "server/join/force_once.h"
#include "server/start/ask_members.h"
#include "server/start/auto_restore.h"

enum { JOIN_TIMEOUT_MS = 10000, NEW_TIMEOUT_MS = 300, FORCE_TIMEOUT_MS = 5000, POLL_US = 2000, TELL_EVERY_MS = 30000 };

__attribute__((format(printf, 2, 3))) static err_t refuse(struct start *m, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(m->why, sizeof m->why, format, args);
    va_end(args);
    return ERR_CONFIG;
}

static bool flags_say_new(const struct config *c)
{
    return strcmp(c->initial_cluster_state, "new") == 0;
}

/* An embedded store's program waits in its call, and so gets the error. */
static void tell_waiting(const struct start *m, const char *reason)
{
    if (m->o.waiting != NULL && m->o.host.embedded == NULL)
        m->o.waiting(m->o.host.ctx, reason);
}

/* Waits for the backup target and the witness; with `is_patient`, however long they take. */
static struct auto_restore_offer await_offer(struct start *m, bool is_patient)
{
    struct auto_restore *check = auto_restore_new(m->config, NULL, m->logger);
    struct auto_restore_offer offer;
    uint64_t tell_ms = 0;

    for (;; usleep(POLL_US)) {
        offer = *auto_restore_poll(check, clock_monotonic_ms());
        if (m->stop || !(offer.state == OFFER_PENDING || (offer.state == OFFER_SLOW && is_patient)))
            break;
        if (offer.state == OFFER_SLOW && clock_monotonic_ms() >= tell_ms) {
            log_warn(m->logger, "not starting an empty cluster yet", F_STR("reason", offer.text));
            tell_waiting(m, offer.text);
            tell_ms = clock_monotonic_ms() + TELL_EVERY_MS;
        }
    }
    if (tell_ms != 0 && !m->stop)
        tell_waiting(m, NULL);
    auto_restore_free(check);
    return offer;
}

/* Fails if the backup target or the witness forbids an empty cluster, or cannot be read. */
static err_t check_backup(struct start *m)
{
    const struct auto_restore_offer offer = await_offer(m, true);

    return m->stop ? ERR_STOPPED : offer.state == OFFER_READY ? OK : refuse(m, "%s", offer.text);
}

/* --- a member with data --- */

/* Under --auto-join the others would split a cluster that has quorum, or miss a survivor that is not listed. */
static err_t check_force(struct start *m, struct boot_options *o)
{
    const struct config *c = m->config;
    bool has_quorum;
    err_t err;

    log_info(m->logger, "--force-new-cluster: waiting to see whether a majority of the members runs",
             F_UINT("timeout-ms", FORCE_TIMEOUT_MS));
    start_set_busy(m, &(struct condition){CONDITION_HOST_STARTING, .facts.other = "the other members"});
    err = ask_members_for_quorum(m, FORCE_TIMEOUT_MS, &has_quorum);
    if (err == OK && has_quorum) {
        log_error(m->logger, "ignoring --force-new-cluster: a majority of the members is running",
                  F_STR("advice", "remove the flag and restart; to force this member anyway, stop the others first"));
        o->force_new_cluster = false;
    } else if (err == OK && c->initial_member_count > 1 && !config_lists_member(c, c->name)) {
        err = refuse(
            m, "cannot force a new cluster: --initial-cluster does not list %s. Add it to the list on all members",
            c->name);
    }
    return err;
}

/* Members that were each restored without their identity flags would each lead a cluster of one. */
static err_t check_sole_member(struct start *m, const struct booted *b)
{
    const struct cluster_info *cluster = b->first->cluster;
    const struct member_info *self = cluster_info_member(cluster, b->member_id);

    if (m->config->initial_member_count < 2 || cluster->member_count != 1 || self == NULL || self->name[0] == '\0' ||
        config_lists_member(m->config, self->name))
        return OK;
    return refuse(
        m,
        "the data directory holds a cluster of one member named %s, which --initial-cluster does not list. If it "
        "is the survivor of a forced cluster, add it to --initial-cluster on all members. If it "
        "was restored, restore it again with this member's --name, --initial-cluster and "
        "--initial-advertise-peer-urls. To rename the member, start it once with a list of only itself",
        self->name);
}

err_t start_open_store(struct start *m, struct boot_options o, struct server_store *out)
{
    o.logger = m->logger;
    o.keeps_ttls = m->o.host.keeps_ttls;
    return server_store_open(m->config, m->dir, &o, m->why, out);
}

static err_t boot_existing(struct start *m, struct server_store *out)
{
    const struct config *c = m->config;
    struct boot_options o = {
        .disk = data_dir_disk(m->dir), .force_new_cluster = c->force_new_cluster, .logger = m->logger};
    err_t err = data_dir_init_member(m->dir, 0, m->why);

    if (err == OK)
        err = force_once_check(&o, c->auto_join, false, m->why, sizeof m->why);
    if (err == OK && o.force_new_cluster && c->auto_join)
        err = check_force(m, &o);
    if (err == OK)
        err = start_open_store(m, o, out);
    if (err != OK || !c->auto_join)
        return err;
    err = o.force_new_cluster ? force_once_record(o.disk) : OK;
    if (err == OK)
        err = check_sole_member(m, &out->booted);
    if (err != OK)
        server_store_close(out, false);
    return err;
}

/* On error the member is as it was, and boots as usual. */
static void boot_recovered(struct start *m, struct server_store *out)
{
    const struct recovery recovery = recover_attempt_recovery(&m->recover);
    const err_t err = start_open_store(m, (struct boot_options){.recovery = &recovery}, out);

    recover_attempt_end(&m->recover, err == OK ? NULL : m->why);
    if (err != OK)
        log_error(m->logger, "the recovery failed; starting as a member of the old cluster", F_STR("error", m->why));
}

/* An unwritten store may lie on the mount point of the real one. Without an answer, a member that could found a cluster
 * fails, or under --auto-join waits like an empty one. Any other gets its data from the cluster. */
static err_t judge_by_backup(struct start *m, bool *is_unwanted)
{
    const struct config *c = m->config;
    const bool needs_answer = flags_say_new(c) && !c->auto_join;
    const struct auto_restore_offer offer = await_offer(m, needs_answer);
    const bool has_answer = offer.state == OFFER_READY || offer.state == OFFER_NONE;

    if (m->stop)
        return ERR_STOPPED;
    if (needs_answer && !has_answer)
        return refuse(m, "%s", offer.text);
    *is_unwanted = has_answer ? offer.state == OFFER_NONE : flags_say_new(c) || c->auto_restore;
    return OK;
}

/* A store that was never written counts as empty, unless the flags would create none at all, or the very same one while
 * the backup has nothing better. */
static err_t judge_unwritten(struct start *m, bool *is_unwanted)
{
    const struct config *c = m->config;
    const struct dir_state *s = data_dir_state(m->dir);
    const struct initial_cluster initial = member_initial_cluster(&m->memory, c);
    struct bootstrap b;

    *is_unwanted = false;
    if (s->kind != DIR_UNWRITTEN || m->runs.has_run || c->force_new_cluster || discovery_wanted(c))
        return OK;
    *is_unwanted = c->auto_join && !config_lists_member(c, c->name);
    if (*is_unwanted || config_check_bootstrap(c, m->why, sizeof m->why) != OK ||
        (!flags_say_new(c) && initial.count < 2) ||
        bootstrap_new(&m->memory, &initial, c->name, m->why, sizeof m->why, &b) != OK)
        return OK;
    *is_unwanted = b.cluster_id != s->cluster_id;
    return *is_unwanted ? OK : judge_by_backup(m, is_unwanted);
}

/* --- a new member --- */

/* The sign of an interrupted restore stays, so that it still keeps an empty cluster from forming. */
static err_t init_empty(struct start *m)
{
    const bool unfinished = data_dir_state(m->dir)->kind == DIR_UNFINISHED;
    err_t err = OK;

    if (data_dir_state(m->dir)->has_wal) {
        log_info0(m->logger, "the store in the data directory was never written: starting as an empty member");
        err = dir_install(m->dir, NULL, "", m->why);
        if (err == OK && unfinished)
            err = data_dir_stage(m->dir, 0, m->why, NULL);
    }
    return err == OK ? data_dir_init_member(m->dir, 0, m->why) : err;
}

/* Sets o->join for a member that joins. */
static err_t ask_others(struct start *m, const struct config *c, struct boot_options *o)
{
    struct member_answers *others = arena_zalloc(&m->memory, sizeof *others);
    const bool joins = !flags_say_new(c);
    struct bootstrap ours;
    err_t err = OK;

    if (joins || o->initial->count > 1)
        err = ask_members(m, c, joins ? JOIN_TIMEOUT_MS : NEW_TIMEOUT_MS, others);
    if (err != OK)
        return err;
    if (!joins && !others->found)
        return check_backup(m);
    if (!others->found)
        return refuse(
            m, "cannot fetch cluster info from peer urls: could not retrieve cluster information from the given URLs");
    if (joins) {
        o->join = &others->there;
        return bootstrap_check_versions(others->versions, others->version_count, others->downgrading, m->why,
                                        sizeof m->why);
    }
    err = bootstrap_new(&m->memory, o->initial, c->name, m->why, sizeof m->why, &ours);
    return err != OK ? err : bootstrap_check_unstarted(&ours, &others->there, m->why, sizeof m->why);
}

static err_t boot_by_flags(struct start *m, struct server_store *out)
{
    const struct config *c = m->config;
    struct config discovered = {0};
    struct initial_cluster initial;
    struct boot_options o = {.initial = &initial, .logger = m->logger};
    err_t err = OK;

    if (dir_decide(data_dir_state(m->dir), flags_say_new(c) ? DIR_FORM : DIR_JOIN, &m->installation, m->why) !=
        DIR_CREATE)
        return ERR_CONFIG;
    if (discovery_wanted(c)) {
        const struct discovery_host host = {m->logger, &m->stop, m->o.waiting, m->o.host.ctx};

        err = discovery_run(c, &host, m->why, sizeof m->why, &discovered);
        c = &discovered;
    }
    initial = member_initial_cluster(&m->memory, c);
    if (err == OK)
        err = config_check_bootstrap(c, m->why, sizeof m->why);
    if (err == OK)
        err = ask_others(m, c, &o);
    if (err == OK)
        err = init_empty(m);
    if (err == OK)
        err = start_open_store(m, o, out);
    config_forget_cluster(&discovered);
    return err;
}

/* --- --auto-join --- */

static err_t renew_incarnation(struct start *m)
{
    uint64_t id;

    return getrandom(&id, sizeof id, 0) == sizeof id ? data_dir_init_member(m->dir, id | 1, m->why) : ERR_IO;
}

static err_t boot_by_auto_join(struct start *m, struct server_store *out)
{
    struct initial_cluster initial = member_initial_cluster(&m->memory, m->config);
    struct boot_options o = {
        .disk = data_dir_disk(m->dir), .force_new_cluster = m->config->force_new_cluster, .logger = m->logger};
    const struct join_outcome *outcome;
    err_t err = force_once_check(&o, true, true, m->why, sizeof m->why);

    if (err == OK)
        err = init_empty(m);
    if (err == OK)
        err = start_wait(
            m, (struct join_identity){.state = JOIN_STATE_EMPTY, .incarnation = data_dir_incarnation(m->dir)});
    if (err != OK || data_dir_state(m->dir)->has_wal)
        return err;
    outcome = joiner_outcome(m->joiner);
    if (outcome->kind == JOINER_RESET)
        return renew_incarnation(m);
    o.initial = &initial;
    if (outcome->kind == JOINER_JOIN) {
        o.join = &outcome->cluster;
        o.admitted_id = outcome->member_id;
        data_dir_unstage(m->dir);
    }
    err = joiner_record(m->joiner, o.disk, DIR_PEERS_PATH, m->why, sizeof m->why);
    return err == OK ? start_open_store(m, o, out) : err;
}

static err_t set_aside(struct start *m, const char *name)
{
    const err_t err = dir_install(m->dir, NULL, name, m->why);
    char kept[2 * DIR_PATH_MAX];

    snprintf(kept, sizeof kept, "%s/%s", m->config->data_dir, name);
    if (err == OK)
        log_warn(m->logger, "auto-join: set the old data aside; it may have the only copy of its last writes",
                 F_STR("kept", kept));
    return err;
}

static bool has_met_others(struct data_dir *dir)
{
    struct incarnations *met = NULL;
    char report[256];
    const bool any = incarnations_open(data_dir_disk(dir), DIR_PEERS_PATH, report, sizeof report, &met) != OK ||
                     incarnations_count(met) > 0;

    incarnations_close(met);
    return any;
}

/* `why` says what is wrong with the data, and is the error if no cluster can replace it. */
static err_t replace_by_auto_join(struct start *m, struct join_identity self, const char *kept_prefix)
{
    const struct config *c = m->config;
    const size_t len = strlen(m->why);
    char report[DIR_REPORT_MAX], name[DIR_PATH_MAX];
    err_t err;

    if (!c->auto_join || dir_decide(data_dir_state(m->dir), DIR_JOIN, &m->installation, report) == DIR_REFUSE ||
        (self.state == JOIN_STATE_CORRUPT &&
         (c->force_new_cluster || (c->initial_member_count < 2 && !has_met_others(m->dir)))))
        return ERR_CONFIG;
    if (data_dir_name_kept(m->dir, kept_prefix, LEGACY_SET_ASIDE_MAX, report, name) != OK) {
        snprintf(m->why + len, sizeof m->why - len, "; %s", report);
        return ERR_CONFIG;
    }
    log_error(m->logger, "auto-join: the data directory cannot be used; it is kept until the cluster replaces it",
              F_STR("error", m->why));
    self.incarnation = data_dir_incarnation(m->dir) != 0 ? data_dir_incarnation(m->dir) : m->auto_join.nonce;
    err = start_wait(m, self);
    return err == OK ? set_aside(m, name) : err;
}

static err_t replace_removed(struct start *m, uint64_t member_id, uint64_t cluster_id)
{
    return replace_by_auto_join(
        m, (struct join_identity){.state = JOIN_STATE_REMOVED, .member_id = member_id, .cluster_id = cluster_id},
        DIR_KEPT_BY_AUTO_JOIN);
}

static err_t replace_unusable(struct start *m, const char *kept_prefix)
{
    return replace_by_auto_join(m, (struct join_identity){.state = JOIN_STATE_CORRUPT}, kept_prefix);
}

/* --- the phase --- */

/* A hint, which spares the members of a cluster the work. The record of a removed member outlasts it for a while. */
static bool may_be_only_member(struct start *m)
{
    const struct config *c = m->config;

    return !c->force_new_cluster &&
           ((*c->managed_dir != '\0' && c->initial_member_count < 2) || !has_met_others(m->dir));
}

static err_t boot_or_heal(struct start *m, struct server_store *out)
{
    err_t err = boot_existing(m, out);

    if (!may_be_only_member(m))
        return err;
    if (err == ERR_CORRUPT || err == ERR_IO)
        return start_heal_damaged(m, err, false) ?: boot_existing(m, out);
    if (err != OK || !out->booted.repairing)
        return err == OK && !m->runs.has_run ? start_heal_behind(m, out) : err;
    server_store_close(out, false);
    snprintf(m->why, sizeof m->why, "the database is corrupt");
    err = start_heal_damaged(m, ERR_CORRUPT, false);
    m->damage = CONDITION_NONE;
    return err == ERR_STOPPED ? err : boot_existing(m, out);
}

static err_t step(struct start *m, struct server_store *out)
{
    const struct dir_state *s = data_dir_state(m->dir);
    enum dir_action action;
    bool unwanted;
    err_t err = judge_unwritten(m, &unwanted);

    if (err != OK)
        return err;
    action = dir_decide(s, DIR_START, &m->installation, m->why);
    if (action == DIR_CREATE || unwanted)
        return m->config->auto_join ? boot_by_auto_join(m, out) : boot_by_flags(m, out);
    /* It needs no leader's consent, because this data must not serve again. Beside kept data, no empty cluster forms. */
    if (s->kind == DIR_REMOVED && s->member_id == DIR_RETIRED && m->config->auto_join)
        return dir_retire(m->dir, NULL, DIR_KEPT_BY_AUTO_JOIN, m->logger, m->why);
    if (s->kind == DIR_REMOVED)
        return replace_removed(m, s->member_id, s->cluster_id);
    err = action == DIR_USE ? boot_or_heal(m, out) : ERR_CORRUPT;
    if (action != DIR_USE)
        start_note_damaged_directory(m, may_be_only_member(m));
    else if (err != OK)
        start_note_damage(m, err, may_be_only_member(m));
    return err == ERR_CORRUPT ? replace_unusable(m, DIR_KEPT_BY_AUTO_JOIN) : err;
}

/* On error the rejoin stays due, because a shortage may repeat this phase. */
static err_t rejoin(struct start *m)
{
    const bool was_removed = m->runs.rejoin == REJOIN_AS_REMOVED;
    err_t err;

    snprintf(m->why, sizeof m->why, "this member %s",
             was_removed ? "was removed from the cluster" : "has another history than its leader");
    err = was_removed ? replace_removed(m, m->member_id, m->cluster_id) : replace_unusable(m, DIR_KEPT_AS_DIVERGED);
    if (err == OK)
        m->runs.rejoin = REJOIN_NONE;
    return err;
}

err_t start_decide(struct start *m, struct server_store *out)
{
    err_t err = m->runs.has_run ? data_dir_classify(m->dir, m->why) : OK;

    *out = (struct server_store){0};
    start_note_clock_step(m);
    if (err == OK && m->runs.rejoin != REJOIN_NONE)
        err = rejoin(m);
    if (err == OK && recover_attempt_is_pending(&m->recover) &&
        dir_decide(data_dir_state(m->dir), DIR_START, &m->installation, m->why) == DIR_USE)
        boot_recovered(m, out);
    while (err == OK && out->dir == NULL)
        err = step(m, out);
    if (err == OK && m->may_be_reverted && may_be_only_member(m) && !out->booted.fresh && !out->booted.repairing)
        err = start_heal_reverted(m, out);
    if (err == OK)
        start_record_boot(m);
    return err;
}
