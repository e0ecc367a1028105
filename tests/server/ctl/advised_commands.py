"""Every command that the catalogue of conditions prints is run by a test in the state that prints it, or has a reason why not."""
import json
import re
from pathlib import Path

from testlib import ORLOPCTL, ROOT, expect, expect_equal, run, test

BY_HAND, INIT, MANAGED, LIFE = "server/ctl/advice.py", "hosts/managed/advice.py", "hosts/managed/", "hosts/life/search.py"
REPLACES = BY_HAND, "a_lost_member_is_replaced"
REPLACES_CORRUPT = BY_HAND, "a_corrupt_member_is_replaced"
COMPACTS = BY_HAND, "history_is_compacted_near_and_at_the_quota"
RAISES = BY_HAND, "a_full_quota_is_raised_and_nothing_is_deleted"
DELETES_EVENTS = BY_HAND, "the_last_resort_at_the_quota_deletes_only_events"
READS = BY_HAND, "the_commands_that_only_read_work"
FULL_VOLUME = "server/resources/full_volume.py", "the_advice_for_a_full_volume_works"
GROWS_BY_HAND =  BY_HAND, "a_single_member_gets_a_snapshot_and_a_second_member"
GROWS = INIT, "a_single_server_grows_by_following_the_notes"
DEAD_SERVER = INIT, "the_dashboard_and_doctor_replace_or_remove_a_dead_server_alike"
GIVES_UP = INIT, "a_stopped_server_gives_up_its_data_and_doctor_names_what_it_keeps"
KEPT = INIT, "kept_data_is_named_with_its_size_until_it_is_deleted"
OUTAGE = INIT, "a_site_without_a_quorum_and_then_without_data_is_recovered"
NO_BACKUP = INIT, "a_damaged_server_whose_backup_is_lost_goes_on_from_a_copy_or_a_snapshot"
ROLLBACK = MANAGED + "points.py", "after_a_rollback_doctor_names_the_restore_that_returns_the_writes"
NEW_SERVER = "hosts/site/new_server.py", "every_command_on_a_new_server_leads_to_the_last_write_of_the_old_disk"
BY_HAND_DAMAGE = "server/recovery/activity.py", "doctor_leads_from_a_silent_address_to_the_recovery"

OTHER_PROGRAM = "it is another program's, and only reads"
ONLY_READS = "it only reads, and does the same in every state; other tests run it"
CHANGES_HOST = "it is another program's, and would change the host that runs the tests"
NEEDS_KUBERNETES = "it needs a Kubernetes cluster, which CI lacks"
NEEDS_SYSTEMD = "it needs systemd, and the tests that reach this state start and stop the member themselves"
NO_GATEWAY = "it needs a k3s that was started under a release without the gateway; hosts/site/boots.py runs it beside a current one"
SEARCH_ONLY =  "no fixed test reaches this state; the search over a site's life runs it when doctor prints it (hosts/life/doctors.py)"
AFTER_REFUSAL = "the refusal leaves the state in which the command does what its own tests show (server/recovery/)"
AFTER_START_REFUSAL = "a refused start changes nothing, so the command does what its own tests show"
AS_IN_ANY_STATE = "the cluster serves in this state, so it does what its own tests show"

# For each command: the codes that print it, or "*" for the rest, each with a test as (file, name), or with the reason.
REJOIN = {
    "one_voter": GROWS,
    "dismissed": (MANAGED + "successors.py", "new_keys_stop_an_old_server_until_it_joins"),
    "two_clusters": (MANAGED + "successors.py", "choose_the_first"),
    "site_moved": (LIFE, "a_site_moves"),
    "settings_lost": (LIFE, "a_server_loses_etc"),
    "backup_not_chosen host_not_serving no_data site_down": SEARCH_ONLY,
    "even_voters join_waits": AS_IN_ANY_STATE,
    "directory_refused": AFTER_START_REFUSAL,
}
COMMANDS = {
    "chown -R USER DATA-DIR": {"*": CHANGES_HOST},
    "cp -a /mnt/ssd/. PATH": {"k3s_datastore_mounted": (MANAGED + "k3s_disks.py", "a_disk_at_the_datastore_is_refused_until_it_is_orlops")},
    "date": {"*": OTHER_PROGRAM},
    "df -h /etc/orlop": {"*": OTHER_PROGRAM},
    "df -i": {"*": OTHER_PROGRAM},
    "find / -name '*.wal' -ls": {"*": OTHER_PROGRAM},
    "findmnt -T OTHER": {"*": OTHER_PROGRAM},
    "findmnt -T PATH": {"*": OTHER_PROGRAM},
    "journalctl -k": {"*": OTHER_PROGRAM},
    "journalctl -u etcd": {"*": OTHER_PROGRAM},
    "journalctl -u k3s": {"*": OTHER_PROGRAM},
    "journalctl -u orlop": {"*": OTHER_PROGRAM},
    "journalctl -u orlop-gateway": {"*": OTHER_PROGRAM},
    "kubeadm certs renew NAME": {"*": "it needs a kubeadm host whose certificates expire"},
    "kubectl -n NAMESPACE delete --wait=false pvc/data-NAME pod/NAME": {"*": NEEDS_KUBERNETES},
    "kubectl -n NAMESPACE describe pod NAME": {"*": NEEDS_KUBERNETES},
    "kubectl -n NAMESPACE logs NAME": {"*": NEEDS_KUBERNETES},
    "kubectl delete RESOURCE OBJECT": {"*": NEEDS_KUBERNETES},
    "ls -A OTHER": {"*": OTHER_PROGRAM},
    "ls -A PATH": {"*": OTHER_PROGRAM},
    "ls -l /proc/PID/fd": {"*": OTHER_PROGRAM},
    "mount -a": {"*": CHANGES_HOST},
    "mv PATH/member PATH.mixed": {"directory_refused": AFTER_START_REFUSAL},
    "orlopctl adopt": {"version_differs": "it is a dialogue, which tests/etcd/migration/adopt.py holds with mixed clusters"},
    "orlopctl alarm disarm": {"alarm_corrupt": REPLACES_CORRUPT, "alarm_nospace": (BY_HAND, "etcd_is_defragmented_at_the_quota")},
    "orlopctl alarm list": {"alarm": "no release of orlop or etcd raises an alarm of a third type"},
    "orlopctl auth enable": {"certificates_unconfined": AS_IN_ANY_STATE},
    "orlopctl cert issue CLIENT --dir NEW-DIR": {"*": AS_IN_ANY_STATE},
    "orlopctl cert revoke NAME": {"certificates_unconfined": AS_IN_ANY_STATE},
    "orlopctl compaction REVISION": {"alarm_nospace largest_prefix quota_high": COMPACTS, "disk_full": FULL_VOLUME,
                                     "disk_low": AS_IN_ANY_STATE},
    "orlopctl defrag --cluster": {"alarm_nospace": (BY_HAND, "etcd_is_defragmented_at_the_quota"), "quota_high": AS_IN_ANY_STATE},
    "orlopctl del --prefix /registry/events/ --in-parts": {"largest_prefix": DELETES_EVENTS},
    "orlopctl doctor": {"*": ONLY_READS},
    "orlopctl doctor --cert FILE --key FILE": {"*": ONLY_READS},
    "orlopctl doctor --user root": {"needs_login": ("server/ctl/doctor.py", "doctor_asks_for_credentials_instead_of_replacing_members")},
    "orlopctl du --depth 2": {"alarm_nospace": RAISES, "*": ONLY_READS},
    "orlopctl du --history --depth 2": {"alarm_nospace largest_prefix quota_high": COMPACTS},
    "orlopctl du PATH --depth 1": {"largest_prefix": DELETES_EVENTS},
    "orlopctl dump ''": {"*": NEEDS_KUBERNETES},
    "orlopctl dump '' FILE": {"tables_damaged": (INIT, "a_serving_server_with_a_damaged_table_and_no_backup_keeps_its_keys")},
    "orlopctl endpoint hashkv --cluster": {"data_partial": READS},
    "orlopctl endpoint status": {"other_cluster": READS, "*": ONLY_READS},
    "orlopctl get '' --prefix --keys-only --snapshot PATH": {"kept_data": KEPT},
    "orlopctl init --recover FILE DIR": {"not_set_up": NEW_SERVER},
    "orlopctl init --recover FILE": {
        "not_set_up": "doctor finds this only without --root; hosts/site/years.py runs the command on such a host",
        "settings_lost": "doctor finds this only without --root; hosts/managed/points.py runs the command on such a host"},
    "orlopctl init --without NAME": {
        "migration_waits": (MANAGED + "existing_k3s.py", "a_migration_is_cancelled_or_completed_without_a_lost_server")},
    "orlopctl join": {"k3s_elsewhere": "no test makes k3s use another datastore behind a member that serves"},
    "orlopctl join --address ADDRESS": {
        "address_lost advertised_url join_waits": "no test takes the address from a member that keeps running"},
    "orlopctl join --k3s=false": {"k3s_agent": (MANAGED + "k3s_agents.py", "an_agent_gets_rid_of_the_settings_for_a_server")},
    "echo TOKEN | orlopctl join": REJOIN | {
        "recovery_refused": AS_IN_ANY_STATE,
        "not_running": GIVES_UP,
        "migration_waits": (MANAGED + "existing_k3s.py", "the_newest_server_of_an_embedded_etcd_is_imported")},
    "echo TOKEN | orlopctl join --replace NAME": {"member_down": DEAD_SERVER},
    "orlopctl leave --force": {
        "not_running": GIVES_UP,
        "host_is_copy": (MANAGED + "successors.py", "a_stopped_clone_changes_no_setting_and_is_no_second_cluster"),
        "data_is_copy dismissed join_waits member_copied": SEARCH_ONLY},
    "orlopctl leave NAME": {
        "member_down": DEAD_SERVER,
        "server_absent": (MANAGED + "whole_cluster.py", "doctor_reports_a_server_that_has_not_rejoined_until_it_is_given_up")},
    "orlopctl leave OTHER": {"join_waits": AS_IN_ANY_STATE},
    "orlopctl member add NAME --learner --peer-urls URL": {
        "alarm_corrupt": REPLACES_CORRUPT, "member_down": REPLACES, "one_voter": GROWS_BY_HAND, "join_waits": AS_IN_ANY_STATE},
    "orlopctl member promote ID": {"learner": REPLACES},
    "orlopctl member remove ID": {"alarm_corrupt": REPLACES_CORRUPT, "member_down": REPLACES, "join_waits": AS_IN_ANY_STATE},
    "orlopctl member remove MEMBER-ID": {"join_waits": AS_IN_ANY_STATE},
    "orlopctl member update ID --peer-urls=URL": {"data_is_copy": AS_IN_ANY_STATE},
    "orlopctl quota list": {"prefix_quota_full prefix_quota_high": READS, "*": ONLY_READS},
    "orlopctl quota remove OLD-RULE": {"*": AS_IN_ANY_STATE},
    "orlopctl quota set NEW-RULE --bytes SIZE": {"*": AS_IN_ANY_STATE},
    "orlopctl quota set RULE --bytes SIZE": {"*": AS_IN_ANY_STATE},
    "orlopctl recover": {
        "quorum_lost": (BY_HAND, "a_lost_quorum_is_recovered"),
        "lacks_writes": ("server/witness/failures.py", "a_recovery_names_the_loss_and_fences_the_other_server"),
        "not_running": (MANAGED + "points.py", "after_a_lost_wal_doctor_names_the_command_that_takes_the_backups_writes"),
        "no_data site_down": OUTAGE,
        "host_is_copy": (MANAGED + "successors.py", "a_refused_clone_of_the_only_server_stays_out_while_the_original_is_down"),
        "recovery_refused": AFTER_REFUSAL,
        "directory_refused": AFTER_START_REFUSAL,
        "join_waits member_silent member_waits no_member_list site_moved": SEARCH_ONLY},
    "orlopctl recover DIR": {
        "recovery_refused": (MANAGED + "sources.py", "the_disk_of_a_lost_server_is_only_read_and_keeps_its_uncommitted_tail")},
    "orlopctl recover PATH": {"recovery_refused": (MANAGED + "sources.py", "two_false_claims_make_no_circle")},
    "orlopctl recover --yes": {"recovery_refused": AFTER_REFUSAL},
    "orlopctl recover --peer-urls=PEER-URL-OF-A-SURVIVOR": {"member_silent": (BY_HAND, "a_restarted_survivor_is_recovered")},
    "orlopctl recover --peer-urls=PEER-URL-OF-THE-LEARNER": {"no_member_list": (BY_HAND, "a_learner_that_alone_survives_is_recovered")},
    "orlopctl recovery-file": {
        "recovery_file_older": (MANAGED + "k3s_settings.py", "only_what_a_recovery_needs_makes_the_recovery_file_stale"),
        "recovery_file_stale": (MANAGED + "points.py", "a_stale_recovery_file_is_reported_on_the_server_that_keeps_it")},
    "orlopctl restore '' --prefix --only-missing --dry-run --snapshot PATH": {"kept_data": KEPT},
    "orlopctl restore KEY --snapshot PATH": {"kept_data": KEPT},
    "orlopctl restore --whole-cluster --time now --history OTHER": {"backup_not_chosen": ROLLBACK},
    "orlopctl restore --whole-cluster FILE": {
        "alarm_corrupt": "no test makes the two servers of an `init` cluster differ"},
    "orlopctl restore --whole-cluster PATH": {"kept_data": KEPT, "recovery_refused": AS_IN_ANY_STATE},
    "orlopctl settings set": {
        "settings_differ": (MANAGED + "shared_settings.py", "a_change_without_a_quorum_is_local_until_it_is_repeated"),
        "backup_failing not_running": "its arguments depend on the setting that is wrong"},
    "orlopctl settings set --backup-target URL": {
        "recovery_refused": NO_BACKUP,
        "backup_is_local backup_shares_disk": GROWS, "backup_not_chosen": SEARCH_ONLY, "backup_failing backup_off": AS_IN_ANY_STATE},
    "orlopctl settings set --k3s-token-file PATH": {"k3s_token": (MANAGED + "k3s_tokens.py", "only_a_token_that_opens_the_data_is_set")},
    "orlopctl settings set --witness URL": {"even_voters": GROWS, "witness_away": AS_IN_ANY_STATE},
    "orlopctl settings show": {"*": ONLY_READS},
    "orlopctl snapshot save FILE": {
        "alarm_corrupt": ("server/recovery/backup_trust.py", "a_restore_clears_an_alarm_that_names_no_member"),
        "backup_off": GROWS_BY_HAND,
        "backup_target backup_partly_off": AS_IN_ANY_STATE},
    "orlopctl token create": REJOIN | {"recovery_refused": AS_IN_ANY_STATE, "member_down": DEAD_SERVER, "not_running": GIVES_UP},
    "orlopctl top": {"*": ONLY_READS},
    "orlopctl top --by client": {"prefix_quota_full prefix_quota_high": READS, "*": ONLY_READS},
    "orlopctl upgrade": {
        "version_differs": ("hosts/site/upgrades.py", "a_cluster_is_upgraded_one_member_at_a_time_and_rolled_back"),
        "gateway_unused": NO_GATEWAY},
    "orloputl backup init": {"backup_failing": (MANAGED + "backup_settings.py",
                                                "an_emptied_directory_is_unavailable_until_it_is_back_or_initialized")},
    "orloputl backup list": {"*": ONLY_READS},
    "orloputl backup list --target URL": {"*": ONLY_READS},
    "orloputl backup list --target URL -w table": {"*": ONLY_READS},
    "orloputl backup list -w table": {"*": ONLY_READS},
    "orloputl backup log --history OTHER": {"backup_not_chosen": ROLLBACK},
    "orloputl backup log --target URL --history OTHER": {"*": ONLY_READS},
    "orloputl backup restore --target URL --data-dir PATH --set-aside": {"not_running recovery_refused": AFTER_REFUSAL},
    "orloputl export": {"*": ONLY_READS},
    "orloputl import PATH --data-dir NEW-DIR": {"directory_refused": AFTER_START_REFUSAL},
    "orloputl recover DATA-DIR": {"recovery_refused": AFTER_REFUSAL, "data_diverged": AFTER_START_REFUSAL},
    "orloputl recover PATH --wal-dir OTHER": {"not_running": BY_HAND_DAMAGE},
    "pgrep -a etcd": {"*": OTHER_PROGRAM},
    "pgrep -a orlop": {"*": OTHER_PROGRAM},
    "pgrep -a orlopctl": {"*": OTHER_PROGRAM},
    "rm -r PATH": {"kept_data": KEPT},
    "systemctl disable --now k3s-agent": {"*": CHANGES_HOST},
    "systemctl edit orlop": {"*": CHANGES_HOST},
    "systemctl restart k3s": {"gateway_unused": NO_GATEWAY, "*": NEEDS_SYSTEMD},
    "systemctl restart k3s-agent": {"*": NEEDS_SYSTEMD},
    "systemctl restart orlop": {"*": NEEDS_SYSTEMD},
    "systemctl restart orlop-gateway": {"gateway_fails": "the test of a stopped gateway restarts k3s instead, which starts it too"},
    "systemctl start orlop": {"*": NEEDS_SYSTEMD},
    "systemctl stop orlop": {"*": NEEDS_SYSTEMD},
    "timedatectl": {"*": OTHER_PROGRAM},
    "timedatectl set-ntp true": {"*": CHANGES_HOST},
    "timedatectl set-time DATE": {"*": CHANGES_HOST},
}


def printed():
    """The codes of each command, without what the chart and an embedded member add to reach orlopctl."""
    found = {}
    for row in map(json.loads, run(ORLOPCTL, "doctor", "--catalogue").splitlines()):
        for command in re.findall(r"`(.*?)`", " ".join(row["do"].values())):
            found.setdefault(re.sub(r"^kubectl -n NAMESPACE exec POD -- | --endpoints DATA-DIR$", "", command), set()).add(row["code"])
    return found


@test
def every_advised_command_is_tested_or_has_a_reason():
    found = printed()
    expect_equal(sorted(found.keys() ^ COMMANDS.keys()), [], "commands that only the catalogue or only this file has")
    for command, rows in COMMANDS.items():
        listed = {code for codes in rows for code in codes.split()}
        missing = set() if "*" in listed else found[command] - listed
        expect_equal((sorted(missing), sorted(listed - found[command] - {"*"})), ([], []), f"missing and stale codes of `{command}`")
        expect(isinstance(rows.get("*", ""), str), f"a test of `{command}` must name the codes whose state it reaches")
        for file, name in (row for row in rows.values() if isinstance(row, tuple)):
            expect(re.search(rf'def {name}\(|"{name}":', Path(ROOT, "tests", file).read_text()), f"{file} has no test {name}")


@test
def the_dashboard_names_only_codes_of_the_catalogue():
    codes = {row["code"] for row in map(json.loads, run(ORLOPCTL, "doctor", "--catalogue").splitlines())}
    script = Path(ROOT, "server/dashboard/page/health.js").read_text()
    lists = re.search(r"SHOWN_ELSEWHERE = .*?\n];", script, re.S)[0]
    named = {*re.findall(r'"([a-z0-9_]+)"', lists),
             *re.findall(r'(?:code [!=]== |noQuorumWithout\()"(\w+)"', script)}
    expect(len(named) > 30, f"the search finds only {named}")
    expect_equal(sorted(named - codes), [], "codes that only the dashboard has")
