#include <inttypes.h>
#include <math.h>
#include <openssl/pem.h>
#include <openssl/x509.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "base/json/read.h"
#include "base/os/clock.h"
#include "base/status.h"
#include "client/ctl/doctor/doctor.h"
#include "client/ctl/print/print.h"

enum {
    BEHIND_MAX = 5000, /* entries */
    QUOTA_PERCENT = 80,
    CLOCK_S = 2,
    CERTIFICATE_DAYS = 30,
    BACKUP_S = 300,
    SYNCS_MIN = 100, /* before these nobody knows how fast a disk is */
    DAY_S = 24 * 60 * 60,
};

#define EACH_PATIENT(p, d) for (struct patient *p = (d)->patients; p < (d)->patients + (d)->count; p++)

/* --- what metrics say ------------------------------------------------------------------------- */

/* -1: it has none of this name. */
static double metric(const struct patient *p, const char *name)
{
    size_t len = strlen(name);

    for (const char *at = p->metrics; (at = strstr(at, name)) != NULL; at += len) {
        if ((at == p->metrics || at[-1] == '\n') && at[len] == ' ')
            return strtod(at + len, NULL);
    }
    return -1;
}

/* What 99 of 100 values stay below; -1: there are too few. */
static double slowest(struct ctl *c, const struct patient *p, const char *histogram)
{
    const char *name = ctl_text(c, "\n%s_bucket{le=\"", histogram);
    double all = metric(p, ctl_text(c, "%s_count", histogram));

    if (all < SYNCS_MIN)
        return -1;
    for (const char *at = p->metrics; (at = strstr(at, name)) != NULL;) {
        char *end;
        double bound = strtod(at += strlen(name), &end);

        if (strncmp(end, "\"} ", 3) == 0 && strtod(end + 3, NULL) >= all * 0.99)
            return bound;
    }
    return -1;
}

/* --- members ---------------------------------------------------------------------------------- */

/* Whether a member that was reached has a peer connection to `p`. */
static bool is_seen_by_peers(const struct doctor *d, const struct patient *p)
{
    EACH_PATIENT(peer, d) {
        if (peer->status != NULL && peer->member != NULL &&
            metric(peer, ctl_text(d->c, "etcd_network_active_peers{Local=\"%" PRIx64 "\",Remote=\"%" PRIx64 "\"}",
                                  peer->member->id, p->member->id)) > 0)
            return true;
    }
    return false;
}

/* Replacing a member is advised only when nothing indicates that it runs. */
static void tell_unreachable(struct doctor *d, const struct patient *p)
{
    const char *todo = doctor_access_advice(p->why);

    if (todo != NULL)
        doctor_tell(d, true, p->name, ctl_text(d->c, "not checked: %s", p->why), todo);
    else if (p->member == NULL)
        doctor_tell(d, true, p->name, ctl_text(d->c, "unreachable: %s", p->why),
                    "Check that a member is running and listens on this address. A member that has just started "
                    "does not respond until a quorum runs.");
    else if (is_seen_by_peers(d, p) && p->member->n_clienturls == 0)
        doctor_tell(d, true, p->name, "connected to its peers, but has not finished joining",
                    "It needs a leader, and time to catch up. If this lasts, read its log.");
    else if (is_seen_by_peers(d, p))
        doctor_tell(d, true, p->name,
                    ctl_text(d->c, "not checked: connected to its peers, but unreachable from this host: %s", p->why),
                    "If it has only just stopped responding, run doctor again in a minute. Otherwise add an address "
                    "that reaches it to --endpoints, or correct its --advertise-client-urls.");
    else if (!doctor_has_majority(d->patients, d->count)) /* a membership change needs quorum */
        doctor_tell(d, true, p->name, ctl_text(d->c, "unreachable: %s", p->why), "Start it, or read its log.");
    else
        doctor_tell(d, true, p->name, ctl_text(d->c, "unreachable: %s", p->why),
                    "Start it, or read its log. If it is permanently lost, replace it: orlopctl member remove, then "
                    "orlopctl member add. With --auto-join, skip both, and start it with an empty data directory.");
}

static void look_at_members(struct doctor *d)
{
    size_t reached = 0;

    EACH_PATIENT(p, d) {
        reached += p->status != NULL;
        if ((p->status == NULL || p->is_learner) && doctor_tell_waiting(d, p))
            continue;
        if (p->status == NULL)
            tell_unreachable(d, p);
        else if (*p->metrics == '\0')
            doctor_tell(d, false, p->name, "cannot read /metrics: disk, file descriptors and backups were not checked",
                        "Give --endpoints an http:// or https:// URL on which the member serves /metrics.");
        if (p->is_learner)
            doctor_tell(d, false, p->name, "is a learner and does not vote",
                        "When it has caught up, promote it with orlopctl member promote.");
    }
    if (d->knows_members && reached == d->count)
        doctor_praise(d, reached == 1 ? "the member is reachable"
                                      : ctl_text(d->c, "all %zu members are reachable", reached));
}

static void look_at_names(struct doctor *d)
{
    EACH_PATIENT(p, d) {
        for (const struct patient *other = d->patients; other < p; other++)
            if (strcmp(other->name, p->name) == 0)
                doctor_tell(d, true, p->name,
                            ctl_text(d->c, "members %" PRIx64 " and %" PRIx64 " have the same name", other->member->id,
                                     p->member->id),
                            "Restart one of them with its own --name. Until then --auto-join replaces neither.");
    }
}

static void look_at_histories(struct doctor *d)
{
    EACH_PATIENT(p, d) {
        const double strangers = metric(p, "orlop_other_history_peers");

        if (strangers <= 0)
            continue;
        d->is_split = true;
        doctor_tell(d, true, p->name,
                    ctl_text(d->c,
                             "there are two histories: %.0f member(s) with the same cluster ID but other data dial it",
                             strangers),
                    "One side started with empty or restored data; this member's log names the callers. Stop the side "
                    "that you do not want now, because clients may write to either.");
    }
}

static void look_at_auto_join(struct doctor *d)
{
    EACH_PATIENT(p, d) {
        const double listed = metric(p, "orlop_auto_join_split_members");

        if (listed > 0)
            doctor_tell(
                d, listed < 2, p->name,
                listed < 2 ? "its --initial-cluster lists only itself: if it starts empty, it forms a second cluster"
                           : "its --initial-cluster omits voters: if all listed members start empty, they form a "
                             "second cluster",
                "List all members in --initial-cluster, or set --initial-cluster-state=existing, and restart it.");
        if (metric(p, "orlop_auto_join_urls_pending") > 0)
            doctor_tell(
                d, true, p->name, "the cluster has not registered its --initial-advertise-peer-urls",
                "Its log gives the reason, under \"auto-join: waiting\". The leader must reach it at these URLs.");
    }
}

static void look_at_quorum(struct doctor *d)
{
    size_t voters = 0, reached = 0;

    EACH_PATIENT(p, d) {
        voters += !p->is_learner;
        reached += !p->is_learner && p->status != NULL;
    }
    /* Reading the alarms needs quorum, so it proves that there is one, however few members this host reaches. */
    if (d->alarms == NULL && reached <= voters / 2 && doctor_access_advice(d->alarms_why) == NULL)
        doctor_tell(
            d, true, NULL,
            ctl_text(d->c, "quorum lost: %zu of %zu voting members reachable by clients", reached, voters),
            "Start the other members. If they are permanently lost, follow \"Lost quorum\" in the manual before "
            "you restore or use --force-new-cluster: another survivor or the backup may have newer writes.");
    if (voters == 1)
        doctor_tell(d, false, NULL, "the cluster has one voting member and tolerates no failure",
                    "Three members tolerate one failure. Add each with orlopctl member add --learner, start it, and "
                    "promote it.");
    else if (voters % 2 == 0)
        doctor_tell(d, false, NULL,
                    ctl_text(d->c, "%zu voting members tolerate no more failures than %zu", voters, voters - 1),
                    "Use an odd number: add or remove one member.");
}

static bool is_leader(const struct patient *p)
{
    return p->status != NULL && p->status->header != NULL && p->status->leader == p->status->header->member_id;
}

/* Returns whether it found a problem. A missing leader and the alarms have their own findings. */
static bool look_at_errors(struct doctor *d, const struct patient *p)
{
    const size_t problems = d->problems;
    bool hangs = p->disk_hangs;

    for (size_t i = 0; p->status != NULL && i < p->status->n_errors; i++) {
        const char *error = p->status->errors[i];

        if (strcmp(error, status_text(STATUS_STALLED)) == 0)
            hangs = true;
        else if (strcmp(error, status_text(STATUS_NO_LEADER)) != 0 &&
                 (d->alarms == NULL || strstr(error, "alarm:") == NULL))
            doctor_tell(d, true, p->name, ctl_text(d->c, "reports an error: %s", error), "Read its log.");
    }
    if (hangs)
        doctor_tell(d, true, p->name, "its disk is not completing writes",
                    "Check the device or volume that holds its WAL, and the kernel log. The member resumes when the "
                    "disk responds. While a quorum has working disks, the other members accept writes.");
    return d->problems > problems;
}

static void look_at_progress(struct doctor *d)
{
    uint64_t newest = 0, behind = 0;
    bool serves = true;
    size_t reached = 0;

    EACH_PATIENT(p, d) {
        reached += p->status != NULL;
        if (p->status != NULL && p->status->raftappliedindex > newest)
            newest = p->status->raftappliedindex;
    }
    EACH_PATIENT(p, d) {
        uint64_t own = p->status == NULL ? newest : newest - p->status->raftappliedindex;

        behind = own > behind ? own : behind;
        if (own > BEHIND_MAX)
            doctor_tell(d, true, p->name, ctl_text(d->c, "is %" PRIu64 " Raft entries behind", own),
                        "This is normal just after a start. Otherwise check its disk and network latency.");
        serves = !look_at_errors(d, p) && serves && p->read_error == NULL;
        if (p->read_error != NULL)
            doctor_tell(d, true, p->name, ctl_text(d->c, "cannot serve a linearizable read: %s", p->read_error),
                        "Check that it and the leader reach each other's peer URLs in both directions, and that its "
                        "disk responds.");
        if (p->status != NULL && p->status->leader == 0)
            doctor_tell(d, true, p->name, "has no leader and cannot accept writes",
                        "Check that a quorum of members is running and that they can reach each other's peer URLs.");
        else if (is_leader(p))
            doctor_praise(d, ctl_text(d->c, "%s is the leader", p->name));
    }
    if (d->count > 1 && reached == d->count && behind <= BEHIND_MAX && serves)
        doctor_praise(d, "no member is lagging");
}

static void look_at_versions(struct doctor *d)
{
    const struct patient *first = NULL;
    bool differ = false, has_etcd = false, has_orlop = false;

    EACH_PATIENT(p, d) {
        has_etcd |= p->kind == PATIENT_ETCD;
        has_orlop |= p->kind == PATIENT_ORLOP;
        if (p->status == NULL)
            continue;
        if (first == NULL)
            first = p;
        if (strcmp(p->status->version, first->status->version) == 0)
            continue;
        differ = true;
        doctor_tell(
            d, false, p->name,
            ctl_text(d->c, "runs version %s, but %s runs %s", p->status->version, first->name, first->status->version),
            "Finish the rolling upgrade. Until then the cluster has only the features of its oldest member.");
    }
    if (has_etcd && has_orlop)
        doctor_tell(d, false, NULL, "the cluster mixes etcd and orlop members",
                    "Finish the migration with orlopctl adopt, or the rollback with orlopctl adopt --back.");
    if (first != NULL && !differ)
        doctor_praise(d, ctl_text(d->c, "version %s", first->status->version));
}

/* --- room ------------------------------------------------------------------------------------- */

/* How many other members the consistency check of `p` puts into this class; -1: it has no such metric. */
static double compared(const struct doctor *d, const struct patient *p, const char *result)
{
    return metric(p, ctl_text(d->c, "orlop_consistency_members{result=\"%s\"}", result));
}

static void look_at_consistency(struct doctor *d)
{
    size_t verified = 0;
    bool partial = false;

    EACH_PATIENT(p, d) {
        const double different = compared(d, p, "different"), unknown = compared(d, p, "unknown");

        if (p->status == NULL)
            continue;
        if (different > 0)
            doctor_tell(
                d, true, p->name,
                ctl_text(d->c, "consistency check: its data differs from that of %.0f other member(s)", different),
                "Follow the advice for the CORRUPT alarm. The members' logs say which data differs.");
        else if (unknown > 0)
            doctor_tell(
                d, false, p->name,
                ctl_text(d->c, "consistency check: its data could not be compared with %.0f other member(s)", unknown),
                "This is normal just after a start. Otherwise check that it reaches every peer URL.");
        else if (unknown < 0 || compared(d, p, "partial") > 0)
            partial = true;
        else
            verified++;
    }
    if (partial && d->count > 1)
        doctor_tell(d, false, NULL, "consistency check: not all data could be compared between the members",
                    "doctor does not compare etcd members: use `orlopctl endpoint hashkv --cluster` for their keys. "
                    "Leases and users are compared only between orlop members of this version. If all are, look for "
                    "\"consistency check\" in their logs, and make sure that /metrics can be read.");
    else if (verified == d->count && d->count > 1)
        doctor_praise(d, "all members have the same data");
}

static bool is_removed(const struct doctor *d, uint64_t id)
{
    EACH_PATIENT(p, d) {
        if (p->member == NULL || p->member->id == id)
            return false;
    }
    return true;
}

/* -1: unknown. */
static int64_t quota_percent(const struct patient *p)
{
    const int64_t quota = p->status == NULL ? 0 : p->status->dbsizequota;

    return quota <= 0 ? -1 : (int64_t)((double)p->status->dbsize / (double)quota * 100);
}

static bool all_have_room(const struct doctor *d)
{
    EACH_PATIENT(p, d) {
        if (quota_percent(p) < 0 || quota_percent(p) >= QUOTA_PERCENT || *p->metrics == '\0' ||
            metric(p, "orlop_disk_full") > 0)
            return false;
    }
    return d->knows_members;
}

static void look_at_alarms(struct doctor *d)
{
    if (d->alarms == NULL && doctor_has_majority(d->patients, d->count))
        doctor_tell(d, true, NULL, ctl_text(d->c, "cannot read the alarms: %s", d->alarms_why),
                    doctor_cluster_advice(d->alarms_why) ?: "Fix the other problems, then run orlopctl alarm list.");
    for (size_t i = 0; d->alarms != NULL && i < d->alarms->n_alarms; i++) {
        const Etcdserverpb__AlarmMember *alarm = d->alarms->alarms[i];
        const char *who = ctl_text(d->c, "%" PRIx64, alarm->memberid);

        EACH_PATIENT(p, d) {
            if (p->status != NULL && p->status->header != NULL && p->status->header->member_id == alarm->memberid)
                who = p->name;
        }
        if (alarm->alarm == ETCDSERVERPB__ALARM_TYPE__NOSPACE)
            doctor_tell(d, true, who, "alarm NOSPACE: writes are rejected",
                        all_have_room(d)
                            ? "Every member is well below its quota, so the alarm was set by hand or its cause is "
                              "gone. Run orlopctl alarm disarm."
                            : "Find large prefixes with orlopctl du, and free space with orlopctl del and orlopctl "
                              "compaction. If the alarm is still there ten seconds later, run orlopctl alarm disarm.");
        else if (alarm->memberid == 0)
            doctor_tell(
                d, true, NULL, "alarm CORRUPT: the members' data differs, and no majority agrees",
                "Decide which member has the right data, save a snapshot of it with orlopctl snapshot save, and "
                "restore all members from that file. If they already agree, run orlopctl alarm disarm.");
        else if (is_removed(d, alarm->memberid))
            doctor_tell(d, true, who, "alarm CORRUPT: this member was removed, but its alarm still blocks writes",
                        "Run orlopctl alarm disarm.");
        else
            doctor_tell(d, true, who, "alarm CORRUPT: its data differs from that of the other members",
                        "Replace it: orlopctl member remove, orlopctl member add, start it with an empty data "
                        "directory. With --auto-join, skip the two commands. Then run orlopctl alarm disarm.");
    }
}

static void look_at_room(struct doctor *d)
{
    int64_t fullest = -1;

    EACH_PATIENT(p, d) {
        int64_t percent = quota_percent(p);
        double files = metric(p, "process_open_fds"), files_max = metric(p, "process_max_fds");
        double room = metric(p, "orlop_disk_free_bytes");

        fullest = percent > fullest ? percent : fullest;
        if (percent >= QUOTA_PERCENT)
            doctor_tell(d, true, p->name, ctl_text(d->c, "%" PRId64 " %% of the storage quota is used", percent),
                        "Find large prefixes with orlopctl du, and free space with orlopctl del and orlopctl "
                        "compaction. Or set --auto-compaction-at-quota, or raise --quota-backend-bytes.");
        if (room >= 0 && room < 1e9)
            doctor_tell(d, true, p->name,
                        ctl_text(d->c, "only %s of disk space is free", print_size(&d->c->arena, (uint64_t)room)),
                        "Free disk space. Writes are rejected when the disk is full.");
        if (files_max > 0 && files > files_max * 0.8)
            doctor_tell(d, true, p->name, ctl_text(d->c, "%.0f of %.0f file descriptors are in use", files, files_max),
                        "Raise LimitNOFILE in its systemd unit, or find the client that opens so many connections.");
    }
    if (fullest >= 0 && fullest < QUOTA_PERCENT)
        doctor_praise(d, ctl_text(d->c, "quota used: %" PRId64 " %%", fullest));
}

/* --- time ------------------------------------------------------------------------------------- */

static void look_at_disks(struct doctor *d)
{
    double slow = -1;

    EACH_PATIENT(p, d) {
        double s = slowest(d->c, p, "etcd_disk_wal_fsync_duration_seconds");

        slow = s > slow ? s : slow;
        if (s > 0.016)
            doctor_tell(d, s > 0.064, p->name, ctl_text(d->c, "p99 WAL fsync latency is above %.0f ms", s / 2 * 1000),
                        "Use a dedicated SSD for the data directory, or only for the WAL: stop the member, move "
                        "the files in member/wal to a directory on the SSD, and start it with that as --wal-dir.");
    }
    if (slow > 0 && slow <= 0.016)
        doctor_praise(d, ctl_text(d->c, "p99 WAL fsync latency is at most %.0f ms", slow * 1000));
}

static void look_at_clocks(struct doctor *d)
{
    bool known = false, wrong = false;

    EACH_PATIENT(p, d) {
        int64_t off = p->facts.now_s - p->asked_s;

        if (p->facts.now_s == 0)
            continue;
        known = true;
        if (off >= -CLOCK_S && off <= CLOCK_S + ctl_timeout_ms(d->c) / 1000)
            continue;
        wrong = true;
        doctor_tell(d, true, p->name,
                    ctl_text(d->c, "its clock is %" PRId64 " s %s this host's", off < 0 ? -off : off,
                             off < 0 ? "behind" : "ahead of"),
                    "Synchronize both hosts with NTP. Certificates, tokens and backups depend on the clock.");
    }
    if (known && !wrong)
        doctor_praise(d, "clocks agree");
}

/* --- certificates ----------------------------------------------------------------------------- */

static void look_at_certificate(struct doctor *d, const char *who, const char *what, const char *todo, int64_t ends_s,
                                int64_t *first)
{
    int64_t days = (ends_s - clock_unix_s()) / DAY_S;

    if (ends_s == 0)
        return;
    *first = *first == 0 || ends_s < *first ? ends_s : *first;
    if (ends_s < clock_unix_s())
        doctor_tell(d, true, who, ctl_text(d->c, "%s has expired", what), todo);
    else if (days < CERTIFICATE_DAYS)
        doctor_tell(d, true, who, ctl_text(d->c, "%s expires in %" PRId64 " days", what, days), todo);
}

/* 0: it cannot be read. */
static int64_t end_of_file(const char *path)
{
    FILE *in = *path == '\0' ? NULL : fopen(path, "re");
    X509 *certificate = in == NULL ? NULL : PEM_read_X509(in, NULL, NULL, NULL);
    struct tm end;
    int64_t ends_s = 0;

    if (certificate != NULL && ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end) == 1)
        ends_s = timegm(&end);
    X509_free(certificate);
    if (in != NULL)
        fclose(in);
    return ends_s;
}

static void look_at_certificates(struct doctor *d)
{
    static const char *const flags[][3] = {
        {"cert", "the client certificate", "Issue a new client certificate. On a kubeadm host: kubeadm certs renew."},
        {"cacert", "the CA certificate",
         "Rotate the CA: add a new CA certificate to the trusted CA files of all members and clients, reissue their "
         "certificates, then remove the old CA."},
    };
    int64_t first = 0;
    struct tm day;
    char text[16];

    EACH_PATIENT(p, d)
        look_at_certificate(
            d, p->name, "its server certificate",
            "Replace the certificate and key files; no restart is needed. On a kubeadm host: kubeadm certs renew.",
            p->facts.certificate_ends_s, &first);
    for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
        const char *path = line_text(&d->c->line, flags[i][0]);

        look_at_certificate(d, NULL, ctl_text(d->c, "%s %s", flags[i][1], path), flags[i][2], end_of_file(path),
                            &first);
    }
    if (first > clock_unix_s() + (int64_t)CERTIFICATE_DAYS * DAY_S && gmtime_r(&first, &day) != NULL &&
        strftime(text, sizeof text, "%Y-%m-%d", &day) > 0)
        doctor_praise(d, ctl_text(d->c, "certificates are valid until %s", text));
}

/* --- settings and backups --------------------------------------------------------------------- */

/* Whether its command line has `flag`, alone or with "=true". */
static bool has_flag(const struct patient *p, const char *flag)
{
    struct json_object *page = json_read(bytes_str(p->settings));
    const struct json_object *words = json_get(page, "cmdline");
    const size_t len = strlen(flag);
    bool found = false;

    for (size_t i = 1; !found && i < json_count(words); i++) {
        const char *word = json_as_text(json_at(words, i));

        found =
            word != NULL && strncmp(word, flag, len) == 0 && (word[len] == '\0' || strcmp(word + len, "=true") == 0);
    }
    json_read_free(page);
    return found;
}

/* The metrics also cover the environment and the configuration file. etcd and older releases lack them. */
static void look_at_forcing(struct doctor *d, const struct patient *p)
{
    static const char todo[] = "Remove this flag from its settings, then restart it.";

    if (has_flag(p, "--force-new-cluster"))
        doctor_tell(d, true, p->name, "--force-new-cluster: its next start can remove all other members", todo);
    else if (has_flag(p, ctl_text(d->c, "--force-new-cluster-on=%s", p->name)))
        doctor_tell(d, true, p->name, "--force-new-cluster-on still names this member", todo);
    else if (metric(p, "orlop_force_new_cluster_set") > 0)
        doctor_tell(
            d, true, p->name, "--force-new-cluster is still set: a later start can remove all other members",
            "Remove ETCD_FORCE_NEW_CLUSTER or ETCD_FORCE_NEW_CLUSTER_ON from its environment, or the same setting "
            "from its flags or configuration file, then restart it.");
    if (metric(p, "orlop_force_new_cluster_unknown_name") > 0)
        doctor_tell(d, true, p->name, "--force-new-cluster-on names no member, so it has no effect",
                    "Correct the name or remove the setting, then restart it.");
}

static void look_at_settings(struct doctor *d)
{
    static const struct {
        const char *flag, *what, *todo;
        bool is_problem;
    } rows[] = {
        {"--unsafe-no-fsync", "--unsafe-no-fsync: a power failure can lose acknowledged writes",
         "Restart it without this flag.", true},
        {"--log-level=debug", "debug logging is on, which costs CPU time and disk space",
         "Restart it with --log-level info.", false},
    };

    EACH_PATIENT(p, d) {
        for (size_t i = 0; i < ARRAY_LEN(rows); i++) {
            if (has_flag(p, rows[i].flag))
                doctor_tell(d, rows[i].is_problem, p->name, rows[i].what, rows[i].todo);
        }
        look_at_forcing(d, p);
        if (strncmp(p->endpoint, "http://", 7) == 0 && strncmp(p->endpoint, "http://127.", 11) != 0 &&
            strncmp(p->endpoint, "http://localhost", 16) != 0 && strncmp(p->endpoint, "http://[::1]", 12) != 0)
            doctor_tell(d, false, p->name, "client traffic is not encrypted",
                        "Enable TLS with --cert-file, --key-file, --trusted-ca-file and --client-cert-auth.");
    }
}

struct backup_health {
    double age_s; /* the highest that is known; -1: none */
    bool configured, failing, missing;
    bool all_read;
    bool leader_works; /* it makes the backup, and reports no failure */
};

static struct backup_health backup_health_of(const struct doctor *d)
{
    struct backup_health h = {.age_s = -1, .all_read = d->knows_members};

    EACH_PATIENT(p, d) {
        const double age_s = metric(p, "orlop_backup_age_seconds"), failing = metric(p, "orlop_backup_failing");
        /* Older releases lack the second metric. They count from their election, so only a high age is a fact. */
        const bool known = isfinite(age_s) && (failing >= 0 || age_s > BACKUP_S);

        h.all_read &= *p->metrics != '\0';
        h.configured |= !(age_s < 0);
        h.failing |= failing > 0;
        h.leader_works |= is_leader(p) && failing == 0;
        h.missing |= isinf(age_s) != 0;
        if (known && p->read_error == NULL && age_s > h.age_s) /* without the leader's reports its age only grows */
            h.age_s = age_s;
    }
    return h;
}

/* Returns whether it found a problem. */
static bool look_at_targets(struct doctor *d, const struct backup_health *h)
{
    const size_t problems = d->problems;

    EACH_PATIENT(p, d) {
        if (*p->metrics != '\0' && metric(p, "orlop_backup_age_seconds") < 0)
            doctor_tell(d, is_leader(p), p->name,
                        is_leader(p) ? "is the leader and has no --backup-target, so nothing is being backed up"
                                     : "has no --backup-target, so the backup stops whenever it leads",
                        "Run orlop with the same --backup-target on every member.");
        else if (h->leader_works && metric(p, "orlop_backup_failing") > 0)
            doctor_tell(d, true, p->name, "its backup is failing, although the leader's works",
                        "Its --backup-target must show what the leader writes. Give every member the same target "
                        "and --backup-key-file, and check that the target is mounted. Its log gives the reason.");
    }
    return d->problems > problems;
}

static void look_at_backups(struct doctor *d)
{
    static const char read_log[] = "Read the leader's log for errors of --backup-target or --backup-key-file, a failed "
                                   "verification, a CORRUPT alarm, or a reason why --auto-restore would refuse.";
    const struct backup_health h = backup_health_of(d);

    if (h.configured && look_at_targets(d, &h) && h.age_s <= BACKUP_S)
        return;
    if (h.age_s > BACKUP_S)
        doctor_tell(d, true, NULL, ctl_text(d->c, "the newest backup is %.0f minutes old", h.age_s / 60), read_log);
    else if (h.failing)
        doctor_tell(d, true, NULL, "the continuous backup is failing", read_log);
    else if (h.age_s >= 0)
        doctor_praise(d, ctl_text(d->c, "the backup is %.0f s old", h.age_s));
    else if (h.configured)
        doctor_tell(d, h.missing, NULL, "no restorable backup is known",
                    "The first base backup may still be running, or the leader is etcd, an older release or a member "
                    "without --backup-target. orloputl backup list shows what the target holds.");
    else if (h.all_read)
        doctor_tell(d, false, NULL, "continuous backup is not configured",
                    "Start the members with --backup-target, or run orlopctl snapshot save on a schedule.");
}

void symptoms_look(struct doctor *d)
{
    bool any = false;

    look_at_members(d);
    EACH_PATIENT(p, d)
        any |= p->status != NULL;
    if (any) { /* of who does not answer nothing more is known */
        look_at_histories(d);
        if (d->knows_members) {
            look_at_names(d);
            look_at_quorum(d);
        }
        look_at_auto_join(d);
        look_at_progress(d);
        look_at_versions(d);
        look_at_alarms(d);
        look_at_consistency(d);
        look_at_room(d);
        look_at_disks(d);
        look_at_clocks(d);
        look_at_settings(d);
        look_at_backups(d);
    }
    look_at_certificates(d);
}
