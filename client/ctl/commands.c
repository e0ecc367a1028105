/* Every command and flag of orlopctl. */
#include "client/ctl/commands.h"

#define SWITCH(name, help)                                                                                             \
    {                                                                                                                  \
        name, 0, FLAG_SWITCH, NULL, help                                                                               \
    }
#define TEXT(name, preset, help)                                                                                       \
    {                                                                                                                  \
        name, 0, FLAG_TEXT, preset, help                                                                               \
    }
#define INT(name, preset, help)                                                                                        \
    {                                                                                                                  \
        name, 0, FLAG_INT, preset, help                                                                                \
    }
#define REVISION(help)                                                                                                 \
    {                                                                                                                  \
        "rev", 0, FLAG_REVISION, NULL, help                                                                            \
    }
#define END                                                                                                            \
    {                                                                                                                  \
        NULL, 0, FLAG_TEXT, NULL, NULL                                                                                 \
    }

static const struct flag global_flags[] = {
    {"endpoints", 0, FLAG_LIST, "127.0.0.1:2379", "members to talk to, separated by commas"},
    {"cluster-name", 'c', FLAG_TEXT, NULL, "a cluster that `orlopctl cluster add` knows, instead of --endpoints"},
    {"write-out", 'w', FLAG_TEXT, "simple", "output: simple, fields, json, jsonl, protobuf or table"},
    SWITCH("hex", "print keys, values and ids in hex"),
    {"command-timeout", 0, FLAG_DURATION, "5s", "how long a command may take"},
    {"dial-timeout", 0, FLAG_DURATION, "2s",
     "how long connecting to a member may take; at a terminal one that is not there is waited for 1s, or for what is "
     "given here"},
    TEXT("user", NULL, "NAME or NAME:PASSWORD; the password is asked for if missing"),
    TEXT("password", NULL, "the password of --user"),
    TEXT("auth-jwt-token", NULL, "a token instead of --user, for clusters that take tokens made elsewhere"),
    TEXT("cacert", NULL, "file of the CAs that servers are verified with"),
    TEXT("cert", NULL, "file of the client certificate"),
    TEXT("key", NULL, "file of its key"),
    {"insecure-transport", 0, FLAG_SWITCH, "true", "endpoints without a scheme are http, not https"},
    SWITCH("insecure-skip-tls-verify", "take any server certificate; for tests"),
    {"discovery-srv", 'd', FLAG_TEXT, NULL, "domain whose SRV records name the endpoints"},
    TEXT("discovery-srv-name", NULL, "service name in those records"),
    {"insecure-discovery", 0, FLAG_SWITCH, "true", "take SRV records of endpoints without TLS, too"},
    {"keepalive-time", 0, FLAG_DURATION, "2s", "ping a silent connection after this time, 10s at least"},
    {"keepalive-timeout", 0, FLAG_DURATION, "6s", "give it up when no answer comes"},
    INT("max-request-bytes", NULL, "taken, but the server's own limit is what counts"),
    INT("max-recv-bytes", NULL, "the same"),
    SWITCH("debug", "log what the client does to stderr"),
    {"help", 'h', FLAG_SWITCH, NULL, "say how a command is used"},
    END,
};

static const struct flag get_flags[] = {
    SWITCH("prefix", "every key that begins with KEY"),
    SWITCH("from-key", "every key from KEY on"),
    REVISION("as it was at this revision, or time: 10m, 14:30"),
    INT("limit", NULL, "this many at most"),
    TEXT("order", NULL, "ASCEND or DESCEND"),
    TEXT("sort-by", NULL, "CREATE, KEY, MODIFY, VALUE or VERSION"),
    SWITCH("keys-only", "without the values"),
    SWITCH("count-only", "only how many there are (with --write-out=fields)"),
    SWITCH("print-value-only", "only the values (with --write-out=simple)"),
    TEXT("consistency", "l", "l: of the whole cluster; s: of the member asked"),
    INT("min-create-rev", NULL, "created at this revision or later"),
    INT("max-create-rev", NULL, "created at this revision or before"),
    INT("min-mod-rev", NULL, "changed at this revision or later"),
    INT("max-mod-rev", NULL, "changed at this revision or before"),
    SWITCH("stream", "in pieces, each printed as it comes"),
    SWITCH("history", "every change that is still known, oldest first"),
    END,
};
static const struct flag put_flags[] = {
    TEXT("lease", "0", "id of the lease that the key ends with, in hex"),
    SWITCH("prev-kv", "print what was there before"),
    SWITCH("ignore-value", "keep the value that is there"),
    SWITCH("ignore-lease", "keep the lease that is there"),
    END,
};
static const struct flag del_flags[] = {
    SWITCH("prefix", "every key that begins with KEY"),
    SWITCH("from-key", "every key from KEY on"),
    SWITCH("range", "KEY to END without the pause for second thoughts"),
    SWITCH("prev-kv", "print what was there before"),
    SWITCH("yes", "do not ask, however many keys there are"),
    END,
};
static const struct flag restore_flags[] = {
    SWITCH("prefix", "every key that begins with KEY"),
    SWITCH("from-key", "every key from KEY on"),
    REVISION("back to this revision"),
    TEXT("time", NULL, "back to this moment: 10m for ten minutes ago, 14:30, 2026-01-31T14:30"),
    SWITCH("dry-run", "only show what would change"),
    SWITCH("yes", "do not ask"),
    INT("max-txn-ops", "128", "changes in one transaction at most"),
    END,
};
static const struct flag dump_flags[] = {
    REVISION("as it was at this revision, or time: 10m, 14:30"),
    END,
};
static const struct flag load_flags[] = {
    INT("max-txn-ops", "128", "changes in one transaction at most"),
    END,
};
static const struct flag ls_flags[] = {
    TEXT("separator", "/", "what ends the name of a folder"),
    REVISION("as it was at this revision, or time: 10m, 14:30"),
    END,
};
static const struct flag txn_flags[] = {
    {"interactive", 'i', FLAG_SWITCH, NULL, "ask for each part"},
    END,
};
static const struct flag watch_flags[] = {
    SWITCH("prefix", "every key that begins with KEY"),
    REVISION("from this revision or time on, past changes included"),
    TEXT("since-time", NULL, "from this moment on: 14:30, 2026-01-31T14:30, or 10m for ten minutes ago"),
    SWITCH("prev-kv", "print what was there before, too"),
    SWITCH("progress-notify", "let the server say from time to time how far it is"),
    {"interactive", 'i', FLAG_SWITCH, NULL, "read watches from standard input"},
    END,
};
static const struct flag compaction_flags[] = {
    SWITCH("physical", "wait until the space is free"),
    END,
};
static const struct flag ttl_flags[] = {
    SWITCH("keys", "with the keys that end with it"),
    END,
};
static const struct flag keep_alive_flags[] = {
    SWITCH("once", "renew it one time only"),
    END,
};
static const struct flag member_add_flags[] = {
    TEXT("peer-urls", NULL, "where the others reach it, separated by commas"),
    SWITCH("learner", "without a vote for now"),
    END,
};
static const struct flag member_update_flags[] = {
    TEXT("peer-urls", NULL, "where the others reach it, separated by commas"),
    END,
};
static const struct flag member_list_flags[] = {
    TEXT("consistency", "l", "l: of the whole cluster; s: of the member asked"),
    END,
};
static const struct flag cluster_flags[] = {
    SWITCH("cluster", "every member of the cluster, not only --endpoints"),
    END,
};
static const struct flag hashkv_flags[] = {
    SWITCH("cluster", "every member of the cluster, not only --endpoints"),
    REVISION("up to this revision, or time"),
    END,
};
static const struct flag mirror_flags[] = {
    TEXT("prefix", NULL, "only keys that begin with this"),
    REVISION("only changes from this revision, or time, on"),
    TEXT("dest-prefix", NULL, "what stands there in place of --prefix"),
    SWITCH("no-dest-prefix", "nothing stands there in place of --prefix"),
    INT("max-txn-ops", "128", "changes in one transaction at most"),
    TEXT("dest-user", NULL, "NAME or NAME:PASSWORD there"),
    TEXT("dest-password", NULL, "the password of --dest-user"),
    TEXT("dest-cacert", NULL, "file of the CAs that its servers are verified with"),
    TEXT("dest-cert", NULL, "file of the client certificate"),
    TEXT("dest-key", NULL, "file of its key"),
    {"dest-insecure-transport", 0, FLAG_SWITCH, "true", "a DESTINATION without a scheme is http, not https"},
    END,
};
static const struct flag lock_flags[] = {
    INT("ttl", "10", "seconds until others may have it when this program is gone"),
    END,
};
static const struct flag elect_flags[] = {
    {"listen", 'l', FLAG_SWITCH, NULL, "only say who leads, and who comes next"},
    END,
};
static const struct flag user_add_flags[] = {
    {"interactive", 0, FLAG_SWITCH, "true", "ask for the password; false: read a line of standard input"},
    TEXT("new-user-password", NULL, "the password"),
    SWITCH("no-password", "can only log in with a certificate"),
    END,
};
static const struct flag passwd_flags[] = {
    {"interactive", 0, FLAG_SWITCH, "true", "ask for the password; false: read a line of standard input"},
    END,
};
static const struct flag user_get_flags[] = {
    SWITCH("detail", "with what each role may do"),
    END,
};
static const struct flag permission_flags[] = {
    SWITCH("prefix", "every key that begins with KEY"),
    SWITCH("from-key", "every key from KEY on"),
    END,
};
static const struct flag check_flags[] = {
    {"duration", 0, FLAG_DURATION, "60s", "how long it writes"}, /* perf alone */
    TEXT("load", "s", "s, m, l or xl"),
    TEXT("prefix", "/orlopctl-check/", "the keys it writes, and removes, begin with this"),
    SWITCH("auto-compact", "compact afterwards"),
    SWITCH("auto-defrag", "defragment afterwards"),
    END,
};
static const struct flag du_flags[] = {
    TEXT("separator", "/", "what ends a part of a key"),
    INT("depth", "1", "this many parts behind PREFIX"),
    REVISION("as it was at this revision, or time: 10m, 14:30"),
    END,
};
static const struct flag top_flags[] = {
    TEXT("separator", "/", "what ends a part of a key"),
    INT("depth", "2", "this many parts behind PREFIX"),
    {"interval", 0, FLAG_DURATION, "2s", "how often it is renewed"},
    INT("count", NULL, "end after this many times"),
    END,
};

static const struct flag adopt_flags[] = {
    SWITCH("dry-run", "print the steps and change nothing"),
    TEXT("snapshot", NULL, "save a snapshot to this file before the first step"),
    TEXT("run", NULL, "a shell command that performs each step"),
    {"wait", 0, FLAG_DURATION, "1h", "how long to wait for each member"},
    TEXT("back", NULL, "roll this member back to etcd"),
    SWITCH("yes", "do not ask"),
    END,
};

#define GROUP(name, help)                                                                                              \
    {                                                                                                                  \
        name, "COMMAND", help, {NULL}, NULL, NULL                                                                      \
    }
#define PLAIN(name, arguments, help, run)                                                                              \
    {                                                                                                                  \
        name, arguments, help, {run}, NULL, NULL                                                                       \
    }
#define COMMAND(name, arguments, help, run, flags)                                                                     \
    {                                                                                                                  \
        name, arguments, help, {run}, flags, NULL                                                                      \
    }
#define WITH(name, arguments, help, run, flags, ...)                                                                   \
    {                                                                                                                  \
        name, arguments, help, {run}, flags, __VA_ARGS__                                                               \
    }

static const struct command commands[] = {
    COMMAND("get", "KEY [END]", "print a key, or the keys from KEY up to END", ctl_get, get_flags),
    WITH("put", "KEY [VALUE]", "write a key", ctl_put, put_flags,
         "Without VALUE it is read from standard input. A VALUE that begins with '-' comes after '--':\n"
         "  orlopctl put temperature -- -3\n"),
    COMMAND("del", "KEY [END]", "remove a key, or the keys from KEY up to END", ctl_del, del_flags),
    WITH(
        "txn", "", "several changes at once, if conditions hold", ctl_txn, txn_flags,
        "Three lists on standard input, each ended by an empty line: conditions, what is done when all hold, and what\n"
        "is done otherwise.\n"
        "  mod(\"key\") > \"0\"          also: create, version, value, lease, and = < !=\n"
        "\n"
        "  put key \"changed\"          also: get, del, with their flags\n"
        "\n"
        "  put key \"made\"\n"
        "\n"),
    WITH("watch", "[KEY [END]] [-- PROGRAM ...]", "print changes as they happen", ctl_watch, watch_flags,
         "PROGRAM runs for each change, with ETCD_WATCH_KEY, ETCD_WATCH_VALUE, ETCD_WATCH_EVENT_TYPE and\n"
         "ETCD_WATCH_REVISION in its environment. With -i, each line of standard input is a watch as on the command "
         "line,\n"
         "`watch --prefix KEY`, or `progress`, which asks how far the server is.\n"),
    COMMAND("compaction", "REVISION|TIME", "forget what was before a revision", ctl_compaction, compaction_flags),
    WITH("diff", "REVISION|TIME REVISION|TIME [PREFIX]", "what changed between two revisions", ctl_diff, NULL,
         "  diff 10m now app/          times do, too: 14:30, 2026-01-31T14:30\n"
         "  + a key that was added\n  - one that was removed\n  ~ one with another value\n"),
    WITH("restore", "KEY [END]", "put keys back as they were", ctl_restore, restore_flags,
         "  orlopctl restore app/ --prefix --time 10m\n"
         "It shows what would change and asks. What somebody else changes meanwhile is left, and told of. Keys are\n"
         "restored without their leases.\n"),
    WITH("edit", "KEY", "change a value in $EDITOR", ctl_edit, NULL,
         "Nothing is written when nothing was changed, or when somebody else has changed the key meanwhile.\n"),
    COMMAND("ls", "[PATH]", "keys as folders, one level at a time, and how many", ctl_ls, ls_flags),
    WITH("dump", "[PREFIX [FILE]]", "keys and values as lines of JSON, of any number of keys", ctl_dump, dump_flags,
         "They are those of --write-out jsonl, and `orlopctl load` writes them back.\n"),
    WITH("load", "[FILE]", "write the keys of a dump", ctl_load, load_flags,
         "Each line is an object with \"key\" and \"value\", or \"key_base64\" and \"value_base64\". Keys that are "
         "there "
         "get\nthe value of the file, others stay. A file with a wrong line changes nothing.\n"),
    COMMAND("du", "[PREFIX]", "keys and bytes by prefix", ctl_du, du_flags),
    COMMAND("top", "[PREFIX]", "which prefixes are busy, live", ctl_top, top_flags),

    GROUP("lease", "leases: keys that end by themselves"),
    PLAIN("lease grant", "SECONDS", "make a lease", ctl_lease_grant),
    PLAIN("lease revoke", "LEASE-ID", "end a lease and remove its keys", ctl_lease_revoke),
    COMMAND("lease timetolive", "LEASE-ID", "how long a lease has left", ctl_lease_timetolive, ttl_flags),
    PLAIN("lease list", "", "all leases", ctl_lease_list),
    COMMAND("lease keep-alive", "LEASE-ID", "renew a lease as long as this runs", ctl_lease_keep_alive,
            keep_alive_flags),

    WITH("lock", "NAME [PROGRAM ...]", "hold a lock while PROGRAM runs, or until Ctrl-C", ctl_lock, lock_flags,
         "PROGRAM finds the key that stands for the lock in ETCD_LOCK_KEY, and its revision in ETCD_LOCK_REV.\n"),
    COMMAND("elect", "NAME [PROPOSAL]", "become the leader of an election, until Ctrl-C", ctl_elect, elect_flags),

    GROUP("member", "members of the cluster"),
    COMMAND("member add", "NAME", "let a member join", ctl_member_add, member_add_flags),
    PLAIN("member remove", "MEMBER-ID", "take a member out for good", ctl_member_remove),
    COMMAND("member update", "MEMBER-ID", "change where the others reach a member", ctl_member_update,
            member_update_flags),
    PLAIN("member promote", "MEMBER-ID", "give a learner its vote", ctl_member_promote),
    COMMAND("member list", "", "all members", ctl_member_list, member_list_flags),
    PLAIN("move-leader", "MEMBER-ID", "hand the lead to another member", ctl_move_leader),

    WITH("doctor", "", "what is wrong with a cluster, and what to do", ctl_doctor, NULL,
         "It asks every member: whether they answer and keep up, versions, alarms, room, how fast their disks are,\n"
         "clocks, certificates, settings that hurt, backups. The exit status is 1 when there is a problem.\n"),
    WITH("adopt", "[ENDPOINTS]", "migrate a running cluster from etcd to orlop", ctl_adopt, adopt_flags,
         "Migrates one member at a time. For each, adopt prints the commands to run on its host, waits for the member,\n"
         "and verifies its data; it fails if the data differs or cannot be verified. You can stop it and run it again.\n"
         "The --run command gets ADOPT_MEMBER, ADOPT_HOST and ADOPT_STEP in its environment. The step is `import` (stop\n"
         "etcd, start orlop on its data). With --back it is `export`, or `empty` with ADOPT_CLUSTER set; --dry-run shows\n"
         "the commands for these steps.\n"),
    GROUP("cluster", "clusters by name, in place of endpoints and certificates"),
    WITH("cluster add", "NAME", "remember where a cluster is", ctl_cluster_add, NULL,
         "  orlopctl cluster add prod --endpoints https://10.0.0.1:2379 --cacert ca.crt --cert me.crt --key me.key\n"
         "  orlopctl -c prod get a\n"
         "Passwords are not kept. ORLOPCTL_CLUSTER names one, too.\n"),
    PLAIN("cluster list", "", "those that are known; * is the one in use", ctl_cluster_list),
    PLAIN("cluster use", "[NAME]", "talk to it where nothing else is said; without NAME: to --endpoints",
          ctl_cluster_use),
    PLAIN("cluster remove", "NAME", "forget one", ctl_cluster_remove),
    GROUP("endpoint", "how members are doing"),
    COMMAND("endpoint health", "", "whether members take writes", ctl_endpoint_health, cluster_flags),
    COMMAND("endpoint status", "", "version, size, leader and progress of members", ctl_endpoint_status, cluster_flags),
    COMMAND("endpoint hashkv", "", "a hash of all keys and their history", ctl_endpoint_hashkv, hashkv_flags),
    COMMAND("defrag", "", "give free space back to the file system", ctl_defrag, cluster_flags),

    GROUP("alarm", "alarms"),
    PLAIN("alarm list", "", "all alarms", ctl_alarm_list),
    PLAIN("alarm disarm", "", "take all alarms back", ctl_alarm_disarm),

    GROUP("snapshot", "backups"),
    WITH("snapshot save", "FILE", "store a member's data in a file", ctl_snapshot_save, NULL,
         "FILE appears when it is complete and safely on disk; what was there before stays until then.\n"),
    WITH("make-mirror", "DESTINATION", "copy keys to another cluster, and every change from then on", ctl_make_mirror,
         mirror_flags, NULL),

    GROUP("downgrade", "back to an older version"),
    PLAIN("downgrade validate", "VERSION", "whether a downgrade is possible", ctl_downgrade_validate),
    PLAIN("downgrade enable", "VERSION", "begin a downgrade", ctl_downgrade_enable),
    PLAIN("downgrade cancel", "", "stop a downgrade", ctl_downgrade_cancel),

    GROUP("auth", "authentication"),
    PLAIN("auth enable", "", "from now on, users need a password or certificate", ctl_auth_enable),
    PLAIN("auth disable", "", "everybody may do everything", ctl_auth_disable),
    PLAIN("auth status", "", "whether authentication is on", ctl_auth_status),
    GROUP("user", "users"),
    COMMAND("user add", "NAME[:PASSWORD]", "add a user", ctl_user_add, user_add_flags),
    PLAIN("user delete", "NAME", "remove a user", ctl_user_delete),
    COMMAND("user get", "NAME", "the roles of a user", ctl_user_get, user_get_flags),
    PLAIN("user list", "", "all users", ctl_user_list),
    COMMAND("user passwd", "NAME", "change a password", ctl_user_passwd, passwd_flags),
    PLAIN("user grant-role", "NAME ROLE", "give a role to a user", ctl_user_grant_role),
    PLAIN("user revoke-role", "NAME ROLE", "take a role from a user", ctl_user_revoke_role),
    GROUP("role", "roles: what users may do"),
    PLAIN("role add", "ROLE", "add a role", ctl_role_add),
    PLAIN("role delete", "ROLE", "remove a role", ctl_role_delete),
    PLAIN("role get", "ROLE", "what a role may do", ctl_role_get),
    PLAIN("role list", "", "all roles", ctl_role_list),
    COMMAND("role grant-permission", "ROLE read|write|readwrite KEY [END]", "let a role use keys",
            ctl_role_grant_permission, permission_flags),
    COMMAND("role revoke-permission", "ROLE KEY [END]", "take keys from a role", ctl_role_revoke_permission,
            permission_flags),

    GROUP("check", "try a cluster out"),
    WITH("check perf", "", "whether a cluster takes a given load", ctl_check_perf, check_flags,
         "Writes 150 (s), 1000 (m), 8000 (l) or 15000 (xl) times a second. It passes when nine tenths of that are "
         "reached\n"
         "and no write takes more than half a second.\n"),
    WITH("check datascale", "", "how much memory a server needs for data", ctl_check_datascale, check_flags + 1,
         "Writes 10000 (s), 100000 (m), 1000000 (l) or 3000000 (xl) pairs of 1 KiB.\n"),

    PROGRAM_COMMANDS("orlopctl"),
};

static const char *const etcdctls[] = {
    "alarm",    "auth", "check",    "compaction", "completion", "defrag",      "del",    "downgrade",   "elect",
    "endpoint", "get",  "help",     "lease",      "lock",       "make-mirror", "member", "move-leader", "options",
    "put",      "role", "snapshot", "txn",        "user",       "version",     "watch",  NULL,
};

static const char *const of_files[] = {"orloputl snapshot restore",
                                       "orloputl snapshot status",
                                       "orloputl hashkv",
                                       "orloputl import",
                                       "orloputl export",
                                       "orloputl backup",
                                       NULL};

const struct program program = {
    .name = "orlopctl",
    .purpose = "talk to an orlop or etcd cluster",
    .about = "It has all that etcdctl has, with its flags, output and exit status, and more.\n",
    .commands = commands,
    .flags = global_flags,
    .etcds = etcdctls,
    .elsewhere = of_files,
    .environment = {"ORLOPCTL_", "ETCDCTL_"},
    .offers = true,
    .manual =
        ".SH ENVIRONMENT\nA flag of every command can be given as a variable, too: \\-\\-write\\-out as\n"
        ".B ORLOPCTL_WRITE_OUT\nor\n.BR ETCDCTL_WRITE_OUT .\nThe flag counts when there are both.\n"
        ".SH EXIT STATUS\n0: done. 1: an error. 2: no connection. 3: wrong input of txn or watch. 4: no such output "
        "format. 5:\ninterrupted. 6: the output could not be written. 128: wrong arguments.\n"
        ".SH SEE ALSO\n.BR orlop (8),\n.BR orloputl (1)\n",
};
