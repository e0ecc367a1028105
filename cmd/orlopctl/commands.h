/* The functions behind the table of commands.c, by the file they are in. */
#ifndef ORLOP_CMD_ORLOPCTL_COMMANDS_H
#define ORLOP_CMD_ORLOPCTL_COMMANDS_H

#include "cmd/orlopctl/ctl.h"

/* kv.c */
void ctl_get(struct ctl *c);
void ctl_put(struct ctl *c);
void ctl_del(struct ctl *c);
void ctl_compaction(struct ctl *c);
/* For a transaction: the request of a line, and its part of the answer in the simple format. */
struct orlop_request *ctl_get_request(struct ctl *c, const struct line *l);
struct orlop_request *ctl_put_request(struct ctl *c, const struct line *l);
struct orlop_request *ctl_del_request(struct ctl *c, const struct line *l);
/* Of a line that names KEY, and END, --prefix or --from-key: the request is for all of them. */
struct orlop_request *ctl_with_range(struct orlop_request *r, const struct line *l);
void ctl_check_range(const struct line *l); /* ends the program when they exclude each other */

/* delete_parts.c. For the range that the line of del names; the response sums up all parts. */
const Etcdserverpb__DeleteRangeResponse *ctl_delete_in_parts(struct ctl *c);

void ctl_txn(struct ctl *c);   /* txn.c */
void ctl_watch(struct ctl *c); /* watch.c */

/* history.c */
void ctl_history(struct ctl *c); /* get --history */

void ctl_diff(struct ctl *c);    /* diff.c */
void ctl_restore(struct ctl *c); /* restore.c */
void ctl_edit(struct ctl *c);    /* edit.c */
void ctl_dump(struct ctl *c);    /* dump.c */
void ctl_load(struct ctl *c);    /* load.c */

void ctl_restore_whole_cluster(struct ctl *c);
void ctl_undo_deletion(struct ctl *c); /* undo/undo.c: restore --namespace and --crd */
/* Ends the program without --yes or a yes. After it, a signal that ends the program says that the restore is incomplete. */
void ctl_restore_begin(struct ctl *c, const char *question);
bool ctl_restore_asks(const struct ctl *c);                          /* whether that will be on a terminal */
void ctl_restore_tell_unlisted(const struct ctl *c, uint64_t count); /* of the changes before that question */
void ctl_restore_end(struct ctl *c, uint64_t failures);              /* ends the program if an object has failed */

/* ls.c */
void ctl_ls(struct ctl *c);
/* The folders and keys that begin so, the first few of them; `begun` is handed on. */
void ctl_ls_names(struct ctl *c, const char *begun, void (*each)(const char *begun, const char *name));

/* since.c. Where people name a revision, a time will do: "10m", "14:30". 0: there is no text. */
int64_t ctl_revision(struct ctl *c, const struct line *l, const char *flag);
int64_t ctl_revision_of(struct ctl *c, const char *text);
int64_t ctl_revision_now(struct ctl *c);
struct ctl_time {
    uint64_t unix_ms;    /* as it was understood */
    int64_t revision;    /* that the cluster had then */
    bool before_cluster; /* the cluster was created later; the revision is 1 */
    const char *error;   /* why the revision is 0 */
};
#define CTL_BACKUP_ADVICE                                                                                              \
    "a backup: diff, get, ls, du, dump and restore take --backup-target, and find it by themselves if `orlopctl "      \
    "cluster add` has saved it, or as root on a server of `orlopctl init`"
struct ctl_time ctl_time_of(struct ctl *c, const char *moment); /* ends the program if the revision is not known */
struct ctl_time ctl_time_if_recorded(struct ctl *c, const char *moment); /* revision 0: the members have no record */
int64_t ctl_revision_since(struct ctl *c, const char *moment);           /* the first one after it */

/* usage.c */
void ctl_du(struct ctl *c);
void ctl_du_history(struct ctl *c, struct bytes prefix);
const char *ctl_usage_prefix(const struct ctl *c, const char *name); /* the one argument, or "" */
void ctl_top(struct ctl *c);                                         /* top.c */

void ctl_client_disconnect(struct ctl *c); /* clients.c */

/* quota.c */
void ctl_quota_set(struct ctl *c);
void ctl_quota_list(struct ctl *c);
void ctl_quota_remove(struct ctl *c);

/* lease.c */
void ctl_lease_grant(struct ctl *c);
void ctl_lease_revoke(struct ctl *c);
void ctl_lease_timetolive(struct ctl *c);
void ctl_lease_list(struct ctl *c);
void ctl_lease_keep_alive(struct ctl *c);

/* member.c */
void ctl_member_add(struct ctl *c);
void ctl_member_remove(struct ctl *c);
void ctl_member_update(struct ctl *c);
void ctl_member_promote(struct ctl *c);
void ctl_member_list(struct ctl *c);
void ctl_move_leader(struct ctl *c);
/* By a linearizable read; ends the program if that fails. */
const Etcdserverpb__MemberListResponse *ctl_current_members(struct ctl *c, struct orlop_client *client);

void ctl_member_ensure(struct ctl *c); /* ensure.c */
void ctl_member_prune(struct ctl *c);  /* prune.c */

/* endpoint.c */
void ctl_endpoint_health(struct ctl *c);
void ctl_endpoint_status(struct ctl *c);
void ctl_endpoint_hashkv(struct ctl *c);
void ctl_defrag(struct ctl *c);
void ctl_defrag_each(struct ctl *c, const char *const *endpoints);

/* maintenance.c */
void ctl_alarm_list(struct ctl *c);
void ctl_alarm_disarm(struct ctl *c);
void ctl_downgrade_validate(struct ctl *c);
void ctl_downgrade_enable(struct ctl *c);
void ctl_downgrade_cancel(struct ctl *c);

void ctl_doctor(struct ctl *c);  /* doctor.c */
void ctl_recover(struct ctl *c); /* recover/recover.c */
void ctl_adopt(struct ctl *c);   /* adopt.c */

/* clusters.c */
void ctl_cluster_add(struct ctl *c);
void ctl_cluster_remove(struct ctl *c);
void ctl_cluster_use(struct ctl *c);
void ctl_cluster_list(struct ctl *c);

void ctl_snapshot_save(struct ctl *c);                            /* snapshot.c */
void ctl_snapshot_save_until(struct ctl *c, int64_t deadline_ms); /* by ctl_now_ms(); 0: none */
void ctl_make_mirror(struct ctl *c);                              /* mirror.c */

/* session.c */
void ctl_lock(struct ctl *c);
void ctl_elect(struct ctl *c);

/* auth.c */
void ctl_auth_enable(struct ctl *c);
void ctl_auth_ensure(struct ctl *c);
void ctl_auth_disable(struct ctl *c);
void ctl_auth_status(struct ctl *c);
void ctl_user_add(struct ctl *c);
void ctl_user_delete(struct ctl *c);
void ctl_user_get(struct ctl *c);
void ctl_user_list(struct ctl *c);
void ctl_user_passwd(struct ctl *c);
void ctl_user_grant_role(struct ctl *c);
void ctl_user_revoke_role(struct ctl *c);
void ctl_role_add(struct ctl *c);
void ctl_role_delete(struct ctl *c);
void ctl_role_get(struct ctl *c);
void ctl_role_list(struct ctl *c);
void ctl_role_grant_permission(struct ctl *c);
void ctl_role_revoke_permission(struct ctl *c);

/* check.c */
void ctl_check_perf(struct ctl *c);
void ctl_check_datascale(struct ctl *c);

/* cluster/, except for the recovery file in restore/ and the hook in k3s/ */
void ctl_init(struct ctl *c);
void ctl_join(struct ctl *c);
void ctl_leave(struct ctl *c);
void ctl_provision(struct ctl *c);
void ctl_provision_file(struct ctl *c);
void ctl_upgrade(struct ctl *c);
void ctl_uninstall(struct ctl *c);
void ctl_token_create(struct ctl *c);
void ctl_token_list(struct ctl *c);
void ctl_token_revoke(struct ctl *c);
void ctl_cert_issue(struct ctl *c);
void ctl_cert_list(struct ctl *c);
void ctl_cert_revoke(struct ctl *c);
void ctl_settings_set(struct ctl *c);
void ctl_settings_show(struct ctl *c);
void ctl_recovery_file(struct ctl *c);
void ctl_dashboard(struct ctl *c);
void ctl_k3s_prepare(struct ctl *c);

#endif
