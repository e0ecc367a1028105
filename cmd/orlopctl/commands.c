/* Every command and flag of orlopctl. */
#include "cmd/orlopctl/commands.h"

#define SWITCH(name, help)       {name, 0, FLAG_SWITCH, NULL, help}
#define TEXT(name, preset, help) {name, 0, FLAG_TEXT, preset, help}
#define INT(name, preset, help)  {name, 0, FLAG_INT, preset, help}
#define REVISION(help)           {"rev", 0, FLAG_REVISION, NULL, help}
#define SNAPSHOT                 TEXT("snapshot", NULL, "read this snapshot or directory, without a server")
/* Only the help of `restore` lists them all, so that the others fit a screen. */
#define SHOWN(help)  help
#define HIDDEN(help) NULL
#define BACKUP_FLAGS(HELP)                                                                                             \
    TEXT("backup-target", NULL, "read the earlier state from this backup"),                                            \
        TEXT("backup-key-file", NULL, HELP("the keys of an encrypted backup")),                                        \
        SWITCH("backup-s3-instance-role", HELP("use the credentials of this EC2 instance's role for S3")),             \
        TEXT("cluster", NULL, HELP("read the backup of this cluster ID; default: that of the endpoints")),             \
        TEXT("backup-history", NULL,                                                                                   \
             HELP("one of the backup's histories, from `orloputl backup list -w table`; or --history")),               \
        TEXT("bucket-as-of", NULL,                                                                                     \
             HELP("read what a versioned bucket had received by this time, even if it was deleted")),                  \
        SWITCH("allow-unencrypted", HELP("with --backup-key-file, also use objects that are not encrypted")),          \
        SWITCH("allow-diverged", HELP("also use base backups from a member that had a CORRUPT alarm"))
#define ETCD_PREFIX TEXT("etcd-prefix", NULL, "the API server's --etcd-prefix; default: detected")
#define END         {NULL, 0, FLAG_TEXT, NULL, NULL}

static const struct flag global_flags[] = {
    {"endpoints", 0, FLAG_LIST, "127.0.0.1:2379", "comma-separated addresses, or the directory of a shared store"},
    {"cluster-name", 'c', FLAG_TEXT, NULL, "use a cluster saved with `orlopctl cluster add`"},
    TEXT("root", NULL, "use the member whose files are below this directory; see `init`"),
    {"write-out", 'w', FLAG_TEXT, "simple", "output format: simple, fields, json, jsonl, object, protobuf or table"},
    SWITCH("hex", "print keys, values and IDs in hex"),
    {"command-timeout", 0, FLAG_DURATION, "5s", "timeout of a request"},
    {"dial-timeout", 0, FLAG_DURATION, "2s", "timeout for connecting; if unset, gives up after 1s at a terminal"},
    TEXT("user", NULL, "NAME or NAME:PASSWORD; prompts for a missing password"),
    TEXT("password", NULL, "the password of --user"),
    TEXT("auth-jwt-token", NULL, "authenticate with this JWT instead of --user"),
    TEXT("cacert", NULL, "CA file for verifying server certificates"),
    TEXT("cert", NULL, "client certificate file"),
    TEXT("key", NULL, "private key file of the client certificate"),
    {"insecure-transport", 0, FLAG_SWITCH, "true", "use http, not https, for endpoints without a scheme"},
    SWITCH("insecure-skip-tls-verify", "do not verify server certificates; for tests only"),
    {"discovery-srv", 'd', FLAG_TEXT, NULL, "discover the endpoints from this domain's SRV records"},
    TEXT("discovery-srv-name", NULL, "service name suffix for SRV discovery"),
    {"insecure-discovery", 0, FLAG_SWITCH, "true", "also accept SRV records of endpoints without TLS"},
    {"keepalive-time", 0, FLAG_DURATION, "2s", "ping an idle connection after this time, at least 10s"},
    {"keepalive-timeout", 0, FLAG_DURATION, "6s", "close the connection if a ping has no response within this time"},
    INT("max-request-bytes", NULL, "ignored; the server's limit applies"),
    INT("max-recv-bytes", NULL, "ignored; responses are not limited"),
    SWITCH("debug", "write the client's debug log to standard error"),
    {"help", 'h', FLAG_SWITCH, NULL, "show help for the command"},
    END,
};

static const struct flag get_flags[] = {
    SWITCH("prefix", "all keys with the prefix KEY"),
    SWITCH("from-key", "all keys greater than or equal to KEY"),
    REVISION("read at this revision or time (10m, 14:30)"),
    INT("limit", NULL, "maximum number of keys"),
    TEXT("order", NULL, "sort order: ASCEND or DESCEND"),
    TEXT("sort-by", NULL, "CREATE, KEY, MODIFY, VALUE or VERSION"),
    SWITCH("keys-only", "omit the values"),
    SWITCH("count-only", "print only the count (with --write-out=fields)"),
    SWITCH("print-value-only", "print only values (with --write-out=simple)"),
    TEXT("consistency", "l", "l: linearizable; s: serializable"),
    INT("min-create-rev", NULL, "only keys created at this revision or later"),
    INT("max-create-rev", NULL, "only keys created at this revision or earlier"),
    INT("min-mod-rev", NULL, "only keys modified at this revision or later"),
    INT("max-mod-rev", NULL, "only keys modified at this revision or earlier"),
    SWITCH("stream", "stream the result instead of buffering it"),
    SWITCH("history", "print the changes from --rev on, oldest first"),
    SNAPSHOT,
    BACKUP_FLAGS(HIDDEN),
    END,
};
static const struct flag put_flags[] = {
    TEXT("lease", "0", "attach the key to this lease ID, in hex"),
    SWITCH("prev-kv", "also print the previous key and value"),
    SWITCH("ignore-value", "keep the current value"),
    SWITCH("ignore-lease", "keep the current lease"),
    END,
};
static const struct flag del_flags[] = {
    SWITCH("prefix", "all keys with the prefix KEY"),
    SWITCH("from-key", "all keys greater than or equal to KEY"),
    SWITCH("range", "delete from KEY to END without the 2-second delay"),
    SWITCH("prev-kv", "also print the previous key and value"),
    SWITCH("in-parts", "delete a range of any size in several writes, not atomically"),
    SWITCH("yes", "do not ask before deleting more than 100 keys"),
    END,
};
static const struct flag restore_flags[] = {
    SWITCH("prefix", "all keys with the prefix KEY"),
    SWITCH("from-key", "all keys greater than or equal to KEY"),
    REVISION("restore to this revision; or --revision"),
    INT("revision", NULL, NULL /* --rev, as orloputl names it */),
    TEXT("time", NULL, "restore to this time: 10m (ten minutes ago), 14:30, 2026-01-31T14:30"),
    TEXT("namespace", NULL, "undo the deletion of this Kubernetes namespace"),
    TEXT("crd", NULL, "undo the deletion of this CRD, such as widgets.example.com"),
    SWITCH("whole-cluster", "replace all data of this host's cluster; takes a time, a revision or a snapshot"),
    TEXT("users", NULL, "with --whole-cluster, then: also restore users and roles; now: keep today's (default)"),
    SWITCH("overwrite", "replace objects that were created again; with --namespace or --crd, also changed ones"),
    ETCD_PREFIX,
    TEXT("snapshot", NULL, "read the earlier state from this snapshot or directory, as get does; uses $TMPDIR"),
    BACKUP_FLAGS(SHOWN),
    TEXT("history", NULL, NULL /* --backup-history, as orloputl names it */),
    SWITCH("only-missing", "only create missing keys; overwrite and delete nothing"),
    SWITCH("skip-leased", "leave alone the keys that have or had a lease, such as those of locks"),
    SWITCH("keep-leased", "also restore the keys whose lease has ended; by default they are left as they are"),
    SWITCH("dry-run", "show the changes without making them"),
    SWITCH("yes", "do not ask for confirmation"),
    INT("max-txn-ops", "128", "operations per transaction; lower it for a small --memory-budget"),
    END,
};
static const struct flag dump_flags[] = {
    REVISION("read at this revision or time (10m, 14:30)"),
    SNAPSHOT,
    BACKUP_FLAGS(HIDDEN),
    END,
};
static const struct flag load_flags[] = {
    SWITCH("only-missing", "only create missing keys; overwrite nothing"),
    SWITCH("dry-run", "show the changes without making them"),
    SWITCH("skip-leased", "leave out the keys that had a lease, such as those of locks"),
    SWITCH("keep-leased", "also load the keys whose lease has expired"),
    INT("max-txn-ops", "128", "maximum number of operations per transaction"),
    END,
};
static const struct flag ls_flags[] = {
    TEXT("separator", "/", "separator between the levels of a key"),
    REVISION("read at this revision or time (10m, 14:30)"),
    SNAPSHOT,
    BACKUP_FLAGS(HIDDEN),
    END,
};
static const struct flag diff_flags[] = {
    TEXT("namespace", NULL, "compare this Kubernetes namespace, in place of PREFIX"),
    ETCD_PREFIX,
    TEXT("snapshot", NULL, "read a state from this snapshot or directory; once or twice"),
    BACKUP_FLAGS(HIDDEN),
    END,
};
static const struct flag txn_flags[] = {
    {"interactive", 'i', FLAG_SWITCH, NULL, "prompt for each section"},
    END,
};
static const struct flag watch_flags[] = {
    SWITCH("prefix", "all keys with the prefix KEY"),
    REVISION("start at this revision or time, including past changes"),
    TEXT("since-time", NULL, "start at this time: 10m (ten minutes ago), 14:30, 2026-01-31T14:30"),
    SWITCH("prev-kv", "also print the previous key and value"),
    SWITCH("progress-notify", "request periodic progress notifications"),
    {"interactive", 'i', FLAG_SWITCH, NULL, "read watch commands from standard input"},
    END,
};
static const struct flag compaction_flags[] = {
    SWITCH("physical", "wait until the old revisions are removed; without --command-timeout, however long it takes"),
    END,
};
static const struct flag ttl_flags[] = {
    SWITCH("keys", "also list the attached keys"),
    END,
};
static const struct flag keep_alive_flags[] = {
    SWITCH("once", "renew the lease once and exit"),
    END,
};
static const struct flag member_add_flags[] = {
    TEXT("peer-urls", NULL, "the member's peer URLs, separated by commas"),
    SWITCH("learner", "add it as a learner, which does not vote until it is promoted"),
    END,
};
static const struct flag member_update_flags[] = {
    TEXT("peer-urls", NULL, "the member's peer URLs, separated by commas"),
    END,
};
static const struct flag member_list_flags[] = {
    TEXT("consistency", "l", "l: linearizable; s: serializable"),
    END,
};
static const struct flag cluster_flags[] = {
    SWITCH("cluster", "use all members of the cluster, not only --endpoints"),
    END,
};
static const struct flag health_flags[] = {
    SWITCH("cluster", "use all members of the cluster, not only --endpoints"),
    {"wait", 0, FLAG_DURATION, "0s", "repeat the check for up to this long, until all are healthy"},
    END,
};
static const struct flag hashkv_flags[] = {
    SWITCH("cluster", "use all members of the cluster, not only --endpoints"),
    REVISION("hash up to this revision or time"),
    END,
};
static const struct flag mirror_flags[] = {
    TEXT("prefix", NULL, "copy only keys with this prefix"),
    REVISION("copy only changes from this revision or time onward"),
    TEXT("dest-prefix", NULL, "replace --prefix with this prefix at the destination"),
    SWITCH("no-dest-prefix", "remove --prefix from the keys at the destination"),
    INT("max-txn-ops", "128", "maximum number of operations per transaction"),
    TEXT("dest-user", NULL, "NAME or NAME:PASSWORD at the destination"),
    TEXT("dest-password", NULL, "the password of --dest-user"),
    TEXT("dest-cacert", NULL, "CA file for verifying the destination's certificates"),
    TEXT("dest-cert", NULL, "client certificate file"),
    TEXT("dest-key", NULL, "private key file of the client certificate"),
    {"dest-insecure-transport", 0, FLAG_SWITCH, "true", "use http, not https, for a DESTINATION without a scheme"},
    END,
};
static const struct flag lock_flags[] = {
    INT("ttl", "10", "lease TTL in seconds; the lock expires this long after a crash"),
    END,
};
static const struct flag elect_flags[] = {
    {"listen", 'l', FLAG_SWITCH, NULL, "observe the election and print each leader"},
    END,
};
static const struct flag user_add_flags[] = {
    {"interactive", 0, FLAG_SWITCH, "true", "prompt for the password; with =false, read it from standard input"},
    TEXT("new-user-password", NULL, "the new user's password"),
    SWITCH("no-password", "create a user who can authenticate only with a certificate"),
    END,
};
static const struct flag passwd_flags[] = {
    {"interactive", 0, FLAG_SWITCH, "true", "prompt for the password; with =false, read it from standard input"},
    END,
};
static const struct flag user_get_flags[] = {
    SWITCH("detail", "also show the permissions of each role"),
    END,
};
static const struct flag permission_flags[] = {
    SWITCH("prefix", "all keys with the prefix KEY"),
    SWITCH("from-key", "all keys greater than or equal to KEY"),
    END,
};
static const struct flag check_flags[] = {
    {"duration", 0, FLAG_DURATION, "60s", "duration of the test"}, /* perf alone */
    TEXT("load", "s", "workload size: s, m, l or xl"),
    TEXT("prefix", "/orlopctl-check/", "prefix of the test keys, which are deleted afterwards"),
    SWITCH("auto-compact", "compact afterwards"),
    SWITCH("auto-defrag", "defragment afterwards"),
    END,
};
static const struct flag du_flags[] = {
    TEXT("separator", "/", "separator between the levels of a key"),
    INT("depth", "1", "group by this many levels below PREFIX"),
    REVISION("read at this revision or time (10m, 14:30)"),
    SWITCH("history", "show which prefixes and keys wrote the history"),
    SNAPSHOT,
    BACKUP_FLAGS(HIDDEN),
    END,
};
static const struct flag quota_flags[] = {
    TEXT("bytes", NULL, "limit of live keys and values: a size, or a percentage of --quota-backend-bytes"),
    INT("keys", NULL, "limit of the number of keys"),
    END,
};
static const struct flag top_flags[] = {
    TEXT("by", "prefix", "group by prefix or by client"),
    TEXT("separator", "/", "separator between the levels of a key"),
    INT("depth", "2", "group by this many levels below PREFIX"),
    {"interval", 0, FLAG_DURATION, "2s", "refresh interval"},
    INT("count", NULL, "exit after this many refreshes"),
    END,
};

static const struct flag doctor_flags[] = {{"catalogue", 0, FLAG_SWITCH, NULL, NULL /* for `./dev docs` */}, {0}};
static const struct flag recover_flags[] = {
    SWITCH("yes", "carry out the plan"),
    {"peer-urls", 0, FLAG_LIST, NULL, "peer URLs of survivors; default: ask --endpoints"},
    TEXT("peer-cacert", NULL, "CA file of the peer ports; default: --cacert"),
    TEXT("peer-cert", NULL, "a member's peer certificate file; default: --cert"),
    TEXT("peer-key", NULL, "its private key file; default: --key"),
    SWITCH("ignore-backup", "give up the backup, and any damaged data that needs it"),
    END,
};

#define PLAN_FLAGS                                                                                                     \
    SWITCH("yes", "carry out the plan without asking"), SWITCH("dry-run", "print the plan and change nothing")
#define SETUP_FLAGS                                                                                                    \
    PLAN_FLAGS, TEXT("name", NULL, "the member's name; default: the host name"),                                       \
        TEXT("address", NULL, "where the other servers reach this one; default: k3s's, or from the routing table"),    \
        TEXT("data-dir", NULL, "the directory for the data and the local backup; default: /var/lib/orlop"),            \
        SWITCH("expose-metrics", "serve metrics, and no keys, over plain HTTP on port 2381; default: as last given"),  \
        {"wait", 0, FLAG_DURATION, "10m", "how long to wait for orlop, and for k3s, to become ready"}
#define TARGET_FLAGS                                                                                                   \
    TEXT("backup-target", NULL, "s3://BUCKET/PREFIX, file:///DIR on a share, or none: each member's own disk"),        \
        TEXT("witness", NULL, "the deciding vote of two members: s3://BUCKET/PREFIX, file:///DIR or none")
static const struct flag init_flags[] = {
    SWITCH("k3s", "configure k3s on every server, and migrate its data if it has any"),
    TEXT("from", NULL, "with --k3s, a snapshot of its datastore-endpoint, or the only member's directory"),
    SETUP_FLAGS,
    TARGET_FLAGS,
    {"certificate-lifetime", 0, FLAG_DURATION, "8760h", "of the certificates that the members renew"},
    {"without", 0, FLAG_LIST, NULL, "lost servers of k3s's etcd, which the migration must not wait for"},
    TEXT("recover", NULL, "bring a lost cluster back from this recovery file and its backup"),
    TEXT("time", NULL, "with --recover, the point in time to restore; default: the newest"),
    INT("revision", NULL, "with --recover, the revision to restore"),
    TEXT("users", NULL, "with --recover, then: take that point's users and roles; now: the newest (default)"),
    TEXT("cluster", NULL, "with --recover, which cluster ID to restore if the backup has several"),
    SWITCH("allow-diverged", "with --recover, also use base backups from a member that had a CORRUPT alarm"),
    SWITCH("allow-unencrypted", "with --recover, also use objects that are not encrypted"),
    TEXT("history", NULL, "with --recover, which one to restore if the backup has several"),
    TEXT("bucket-as-of", NULL, "with --recover, read a versioned bucket as it was at this time"),
    SWITCH("rehearse", "with --recover, only read the backup, and restore it into an unrelated trial cluster"),
    SWITCH("new-keys", "with --recover, create new CAs and a new backup key"),
    END,
};
static const struct flag join_flags[] = {
    SETUP_FLAGS,
    TEXT("replace", NULL, "remove this dead member; not needed if it had this host's name or address"),
    SWITCH("k3s", "configure k3s; default: as `init` did. false undoes that, unless a k3s server is installed"),
    END,
};
static const struct flag provision_flags[] = {SETUP_FLAGS, END};
static const struct flag provision_file_flags[] = {
    {"servers", 0, FLAG_LIST, NULL, "each as NAME=ADDRESS (required); the first founds the cluster"},
    {"found-within", 0, FLAG_DURATION, "2h", "after this time, the file only joins"},
    SWITCH("k3s", "configure k3s on every server"),
    SWITCH("expose-metrics", "serve metrics, and no keys, over plain HTTP on port 2381"),
    TARGET_FLAGS,
    END,
};
static const struct flag leave_flags[] = {
    PLAN_FLAGS,
    SWITCH("force", "do not ask the cluster, as on its last member"),
    SWITCH("roll-back", "like --force, and return k3s to the datastore that it had before the migration"),
    SWITCH("hand-back", "like --force, and write today's data for k3s's embedded etcd; stop k3s everywhere first"),
    TEXT("etcd-version", NULL, "with --hand-back, that of k3s's etcd, such as 3.5; default: by k3s's version"),
    END,
};
static const struct flag upgrade_flags[] = {
    PLAN_FLAGS,
    SWITCH("force", "restart this member even if the cluster is not healthy"),
    {"wait", 0, FLAG_DURATION, "10m", "how long to wait for the cluster's health, before and after the restart"},
    END,
};
static const struct flag token_flags[] = {{"ttl", 0, FLAG_DURATION, "24h", "how long the token is valid"}, END};
static const struct flag cert_flags[] = {
    {"ttl", 0, FLAG_DURATION, "8760h", "how long the certificate is valid"},
    TEXT("dir", ".", "where to write NAME.crt, NAME.key and NAME-ca.crt"),
    TEXT("prefix", NULL, "let it read and write only the keys with this prefix; can be repeated"),
    SWITCH("all-keys", "give it the role root, which opens all keys, also Kubernetes' Secrets"),
    END,
};
static const struct flag settings_flags[] = {
    TARGET_FLAGS,
    {"backup-delay", 0, FLAG_DURATION, NULL, "how long writes wait for their upload, from 1s to 1m; longer costs less"},
    TEXT("backup-retention", NULL, "how long restore points are kept, such as 30d; a week until it is set"),
    SWITCH("new-backup-key", "encrypt with a new key from now on, and keep the old ones for reading"),
    TEXT("k3s-token-file", NULL, "the file with k3s's server token, after `k3s token rotate`"),
    END,
};
static const struct flag cluster_add_flags[] = {
    TEXT("backup-target", NULL, "the cluster's backup, for what its own history no longer has"),
    TEXT("backup-key-file", NULL, "the keys of that backup, if it is encrypted"),
    END,
};
static const struct flag dashboard_flags[] = {INT("port", "2382", "the port on 127.0.0.1; 0: any free one"), END};

static const struct flag k3s_prepare_flags[] = {
    SWITCH("started", "k3s is ready: record its settings for other servers"), END};

static const struct flag adopt_flags[] = {
    SWITCH("dry-run", "print the steps and change nothing"),
    TEXT("snapshot", NULL, "save a snapshot to this file before the first step"),
    TEXT("run", NULL, "a shell command that performs each step"),
    {"wait", 0, FLAG_DURATION, "1h", "how long to wait for each member"},
    TEXT("back", NULL, "roll this member back to etcd"),
    SWITCH("yes", "do not ask for confirmation"),
    END,
};

#define GROUP(name, help)                            {name, "COMMAND", help, {NULL}, NULL, NULL}
#define PLAIN(name, arguments, help, run)            {name, arguments, help, {run}, NULL, NULL}
#define COMMAND(name, arguments, help, run, flags)   {name, arguments, help, {run}, flags, NULL}
#define WITH(name, arguments, help, run, flags, ...) {name, arguments, help, {run}, flags, __VA_ARGS__}

#define ABOUT_SNAPSHOT                                                                                                 \
    "--snapshot takes a snapshot file of etcd or orlop, zipped or not, a stopped data\n"                               \
    "directory, a server's /var/lib/orlop, or kept data. It changes nothing there.\n"                                  \
    "A zip file, or the values that are read from a directory, need space in $TMPDIR\n"                                \
    "(default: /var/tmp). See docs/operate/old-data.md.\n"

#define ABOUT_BACKUP                                                                                                   \
    "A compacted moment is read from the backup of `init` or `cluster add`.\n"                                         \
    "Otherwise, pass --backup-target. The other backup flags of `restore`, such as\n"                                  \
    "--backup-key-file and --backup-history, work here too.\n"

static const struct command commands[] = {
    WITH("get", "KEY [END]", "print a key, or the keys from KEY up to END", ctl_get, get_flags,
         "--history prints each change as revision, PUT or DELETE, key and value, from\n"
         "--rev on. Compacted history appears as the state at the compaction revision.\n" ABOUT_BACKUP
         "The number of a compacted revision always needs --backup-target.\n" ABOUT_SNAPSHOT
         "From a backup or a snapshot, get neither sorts nor filters.\n"),
    WITH("put", "KEY [VALUE]", "write a key", ctl_put, put_flags,
         "If VALUE is omitted, it is read from standard input. Put '--' before a VALUE that begins with '-':\n"
         "  orlopctl put temperature -- -3\n"),
    WITH("del", "KEY [END]", "delete a key, or the keys from KEY up to END", ctl_del, del_flags,
         "--in-parts deletes in key order, and needs read permission too. If it is interrupted, run it again.\n"),
    WITH(
        "txn", "", "run a transaction", ctl_txn, txn_flags,
        "Reads three sections from standard input, each ended by an empty line: the comparisons, the requests to run\n"
        "if all comparisons are true, and the requests to run otherwise.\n"
        "  mod(\"key\") > \"0\"          also: create, version, value, lease, and = < !=\n"
        "\n"
        "  put key \"changed\"          also: get, del, with their flags\n"
        "\n"
        "  put key \"made\"\n"
        "\n"
        "As in etcdctl, \"TEXT\" has Go's escapes, such as \\n and \\u00e9, and 'TEXT' has none. Quotes inside a word\n"
        "are kept, as in {\"a\":1}. Unlike etcdctl, it refuses a quote without an end, and text after a comparison\n"
        "other than a # comment.\n"),
    WITH("watch", "[KEY [END]] [-- PROGRAM ...]", "print changes as they happen", ctl_watch, watch_flags,
         "PROGRAM runs for each change, with ETCD_WATCH_KEY, ETCD_WATCH_VALUE, ETCD_WATCH_EVENT_TYPE and\n"
         "ETCD_WATCH_REVISION in its environment. With -i, each line of standard input is a command:\n"
         "`watch --prefix KEY` starts a watch, and `progress` requests a progress notification.\n"
         "--since-time may include up to 250 ms of earlier changes.\n"),
    COMMAND("compaction", "REVISION|TIME", "discard the history before a revision", ctl_compaction, compaction_flags),
    WITH("diff", "REVISION|TIME REVISION|TIME [PREFIX]", "show the changes between two revisions", ctl_diff, diff_flags,
         "  diff 10m now app/          times also work: 14:30, 2026-01-31T14:30\n"
         "  diff 2h now --namespace shop\n"
         "  diff --snapshot snapshot.db [now] [app/]\n"
         "  diff --snapshot monday.db --snapshot tuesday.db [app/]\n"
         "  + added key\n  - deleted key\n  ~ changed value\n"
         "A key that was written again with the same value counts as changed. Memory use is constant.\n" ABOUT_BACKUP
         "`now` is always the running cluster.\n"),
    WITH(
        "restore", "[KEY [END]]", "restore keys, a namespace or the cluster to an earlier time", ctl_restore,
        restore_flags,
        "  orlopctl restore app/ --prefix --time 10m\n"
        "  orlopctl restore --namespace shop --snapshot snapshot.db\n"
        "Shows the changes and asks for confirmation. Newer keys are deleted, and keys that another client modifies\n"
        "meanwhile are skipped. An interrupted restore can be repeated. Kubernetes' objects are checked first, and\n"
        "those that would harm the cluster are left out; see docs/operate/undo.md. --namespace and --crd only create\n"
        "missing objects; without --rev or --time, they undo the last deletion. --overwrite replaces a new\n"
        "PersistentVolumeClaim only if the old volume was retained, and keeps both. --whole-cluster restarts the "
        "members\n"
        "on the restored data, and keeps the replaced data. Users, roles, quota rules and authentication stay as they\n"
        "are, and ended leases stay ended.\n"),
    WITH("edit", "KEY", "edit a value in $EDITOR", ctl_edit, NULL,
         "The key is not written if the editor fails or another client has modified the key. In both cases your\ntext "
         "is kept in a file, and the error message names it.\n"
         "An unchanged value is not written.\n"),
    WITH("ls", "[PATH]", "list one level of keys, like a directory", ctl_ls, ls_flags,
         "Each entry has its key count. On a running cluster, it is fast for any number of keys.\n" ABOUT_BACKUP
             ABOUT_SNAPSHOT),
    WITH("dump", "[PREFIX [FILE]]", "export keys and values as JSON lines", ctl_dump, dump_flags,
         "  orlopctl dump '' all.jsonl\nWithout FILE, or with -, it writes to standard output. `orlopctl load` imports "
         "the result.\n"
         "It follows symbolic links, writes into FIFOs, and warns if no key matches. An empty dump fails rather\n"
         "than replace a file that has content.\n" ABOUT_BACKUP ABOUT_SNAPSHOT),
    WITH("load", "[FILE]", "import keys from a dump", ctl_load, load_flags,
         "Each line is a JSON object with \"key\" and \"value\", or \"key_base64\" and \"value_base64\". Existing "
         "keys\nare overwritten; no key is deleted. A file is checked first: an invalid or oversized line "
         "changes\nnothing. Input from a pipe is written as it arrives.\n"
         "A key with a lease gets what is left of its TTL, and is left out if that is nothing or unknown.\n"
         "--keep-leased loads it all the same: with its granted TTL, or forever if that is unknown too.\n"
         "A dump does not identify its store, so a key returns even if its lease was revoked after the dump.\n"),
    WITH("du", "[PREFIX]", "show key count and size by prefix", ctl_du, du_flags,
         "Uses the counters of the server's --usage-prefix-depth, which need read\n"
         "permission on all keys. Without them, it reads every key.\n"
         "--history lists the prefixes and the ten keys with the most history. It is an\n"
         "estimate: a key's versions since the last compaction, times its present size.\n"
         "The rest, such as deleted keys, is shown as unexplained. It reads the current\n"
         "keys in small pages with pauses, and never the history itself.\n" ABOUT_BACKUP ABOUT_SNAPSHOT),
    WITH(
        "top", "[PREFIX]", "show the busiest prefixes or clients live; q quits", ctl_top, top_flags,
        "Shows writes and reads per second, keys and bytes, from the counters of the server's\n"
        "--usage-prefix-depth, and adds up the reads of all endpoints. Without the counters, it uses a watch and\n"
        "shows only writes. In a pipe it prints --count pages, by default one.\n"
        "--by client shows the last two seconds of the whole cluster: each user, certificate name or host, and below "
        "it\n"
        "its busiest connections with one of their requests. WORK is server time, partly estimated, as a share of one\n"
        "CPU. LEASES counts the grants. It needs read permission on all keys.\n"),
    GROUP("client", "disconnect a client"),
    WITH("client disconnect", "NAME|ADDRESS", "close a client's connections to all members", ctl_client_disconnect,
         NULL,
         "Takes a name, a host, or a host and port, as `top --by client` shows them. It needs root.\n"
         "To keep the client out, first take away its roles or revoke its certificate.\n"),
    GROUP("quota", "limit the keys under a prefix"),
    WITH("quota set", "PREFIX", "set the limits of a prefix", ctl_quota_set, quota_flags,
         "  orlopctl quota set '/registry/*/*/' --bytes 25%\n"
         "  orlopctl quota set /tenants/a/ --bytes 500MB --keys 100000\n"
         "A * stands for one segment, and each match has its own allowance. A limit that is not given stays as it\n"
         "was; `quota remove` lifts both. A limit of 0 refuses all new keys. It needs root.\n"),
    PLAIN("quota list", "", "show the rules and their fullest prefixes", ctl_quota_list),
    PLAIN("quota remove", "PREFIX", "remove the rule for a prefix", ctl_quota_remove),

    WITH(
        "init", "[DIR...]", "create a cluster, with this server as its first member", ctl_init, init_flags,
        "Sets up mutual TLS, an encrypted backup and the service, and prints the `join` command for other servers.\n"
        "It shows its plan and asks, never deletes data, and is safe to repeat. S3 settings are taken from the AWS_\n"
        "variables of its environment. With --root DIR it writes everything below DIR, starts nothing, and prints the\n"
        "command that runs the member; pass the same --root to later commands.\n"
        "With --recover, each DIR is a lost server's mounted disk, its /var/lib/orlop, or its data directory.\n"
        "It is only read. The newest data wins, whether it is in a DIR, on this host, or in the backup.\n"),
    WITH("join", "[TOKEN]", "add this server to a cluster, or replace a dead one", ctl_join, join_flags,
         "Run it as `echo TOKEN | orlopctl join`, because other users can read an argument in `ps`.\n"
         "Without TOKEN, or with -, it reads standard input, or asks. A member needs no token: there the command\n"
         "repairs the host's files, and takes a new --address. See `init` for --root.\n"
         "Without --wait, it gives up after 10 seconds if no member responds.\n"),
    WITH("provision-file", "FILE", "write the secret file for `provision`", ctl_provision_file, provision_file_flags,
         "It runs on any machine. With an s3:// URL, the file includes the AWS_ variables of its environment.\n"),
    WITH("provision", "FILE", "create or join a cluster unattended, as from cloud-init", ctl_provision, provision_flags,
         "It joins if a listed server has the file's cluster. It founds one only before the file's deadline, when all\n"
         "listed servers run this command and are empty, and the backup target is empty too. Otherwise it waits, for\n"
         "up to --wait. It is safe to repeat.\n"),
    WITH("leave", "[NAME]", "take this server, or the member NAME, out of the cluster", ctl_leave, leave_flags,
         "On this server it also stops k3s and orlop, and moves the member's data and keys aside.\n"),
    WITH("upgrade", "[DIR]", "install another release on this server, and restart orlop", ctl_upgrade, upgrade_flags,
         "Installs the programs in DIR, by default those beside this one. They may also be of the previous release.\n"
         "Servers that run it together take turns. The package orlop-server runs it by itself.\n"),
    WITH("uninstall", "", "leave the cluster, and remove orlop from this server", ctl_uninstall, leave_flags,
         "It deletes neither data nor keys, and lists those that stay.\n"),
    GROUP("token", "create, list or revoke join tokens"),
    COMMAND("token create", "", "print a new join token, which any number of servers can use", ctl_token_create,
            token_flags),
    PLAIN("token list", "", "list the valid join tokens", ctl_token_list),
    PLAIN("token revoke", "ID|TOKEN|FILE", "revoke a join token or a provision file", ctl_token_revoke),
    GROUP("cert", "issue, list or revoke client certificates"),
    WITH("cert issue", "NAME", "issue a client certificate", ctl_cert_issue, cert_flags,
         "It acts as the user NAME. A new user gets only the keys below NAME/ by default. An existing user keeps its\n"
         "roles, and a flag that differs from them is refused.\n"
         "To confine a certificate, the command enables authentication. k3s, the administrator and the earlier\n"
         "certificates then get the role root.\n"),
    PLAIN("cert list", "", "list the issued certificates, with serial number, state and expiry", ctl_cert_list),
    PLAIN("cert revoke", "NAME|SERIAL", "revoke certificates on all members", ctl_cert_revoke),
    GROUP("settings", "show the settings, or set the backup target or witness"),
    WITH("settings set", "", "set the backup target, its credentials or the witness", ctl_settings_set, settings_flags,
         "Every member tests the target first. Only a change of the witness restarts them, one at a time.\n"
         "Without a quorum, the change applies only to this host.\n"
         "With an s3:// URL it takes AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_REGION, AWS_ENDPOINT_URL and\n"
         "AWS_CA_BUNDLE from its environment. A variable that is not set keeps its value, and an empty one is "
         "removed.\n"),
    PLAIN("settings show", "", "print this member's settings, and where each is set", ctl_settings_show),
    WITH("recovery-file", "[FILE]", "write the file that `init --recover` needs", ctl_recovery_file, NULL,
         "FILE defaults to /etc/orlop/recovery.txt. It has the CA keys, the backup's keys and credentials, and k3s's "
         "token.\n"),
    WITH("dashboard", "", "open a member's dashboard, with its keys, clients and changes", ctl_dashboard,
         dashboard_flags,
         "On a server of `init`, it shows that member. Elsewhere, or with -c NAME, it shows a saved cluster, which "
         "needs\n"
         "a --backup-target in `cluster add`, and a member with --enable-dashboard.\n"),
    COMMAND("k3s-prepare", "", "give k3s the current endpoints; k3s.service runs this", ctl_k3s_prepare,
            k3s_prepare_flags),

    GROUP("lease", "manage leases, which make keys expire"),
    PLAIN("lease grant", "SECONDS", "create a lease", ctl_lease_grant),
    PLAIN("lease revoke", "LEASE-ID", "revoke a lease and delete its keys", ctl_lease_revoke),
    COMMAND("lease timetolive", "LEASE-ID", "show the remaining TTL of a lease", ctl_lease_timetolive, ttl_flags),
    PLAIN("lease list", "", "list all leases", ctl_lease_list),
    COMMAND("lease keep-alive", "LEASE-ID", "renew a lease until interrupted", ctl_lease_keep_alive, keep_alive_flags),

    WITH("lock", "NAME [PROGRAM ...]", "hold a lock while PROGRAM runs, or until Ctrl-C", ctl_lock, lock_flags,
         "PROGRAM gets the lock's key in ETCD_LOCK_KEY and its revision in ETCD_LOCK_REV.\n"
         "If that key is deleted, or its lease is revoked or cannot be renewed in time, PROGRAM and its descendants\n"
         "get SIGTERM, and SIGKILL five seconds later, and the exit status is 1. Another client may hold the lock\n"
         "before they have stopped, so use ETCD_LOCK_REV as a fencing token. If orlopctl itself is killed, they\n"
         "get SIGKILL at once.\n"),
    COMMAND("elect", "NAME [PROPOSAL]", "campaign in an election and lead until Ctrl-C", ctl_elect, elect_flags),

    GROUP("member", "list, add, promote or remove members"),
    COMMAND("member add", "NAME", "add a member", ctl_member_add, member_add_flags),
    PLAIN("member remove", "MEMBER-ID", "remove a member permanently", ctl_member_remove),
    COMMAND("member update", "MEMBER-ID", "change a member's peer URLs", ctl_member_update, member_update_flags),
    PLAIN("member promote", "MEMBER-ID", "promote a learner to a voting member", ctl_member_promote),
    COMMAND("member list", "", "list all members", ctl_member_list, member_list_flags),
    WITH("member ensure", "PEER-URL ...", "add the members that are missing, as learners", ctl_member_ensure, NULL,
         "Adds them in order, and waits while the cluster cannot take another learner. A member that runs with\n"
         "--auto-join is promoted when it has caught up.\n"
         "It fails if one of the earlier members is removed meanwhile.\n"),
    WITH("member prune", "NAME ...", "remove all members except the named ones", ctl_member_prune, NULL,
         "Nothing is removed unless every named member is a healthy voting member.\n"
         "Leadership is transferred to a remaining member first. At a terminal, it asks for confirmation.\n"),
    PLAIN("move-leader", "MEMBER-ID", "transfer leadership to another member", ctl_move_leader),

    WITH("doctor", "", "diagnose a cluster and suggest fixes", ctl_doctor, doctor_flags,
         "Checks quorum and, on every member, replication lag, version, alarms, disk space, fsync latency,\n"
         "clock, certificates, unsafe flags and backups. The exit status is 1 if it finds a problem.\n"),
    WITH("recover", "[DIR...]", "recover from lost quorum, or from damaged or lost data", ctl_recover, recover_flags,
         "Compares the members and the backup, and shows a plan with what is kept and lost. With --yes, the newest "
         "data\n"
         "becomes a cluster of one. It refuses while a quorum is alive, and is safe to repeat.\n"
         "On a server of `init`, it also reads that server's own files, even damaged ones, and each DIR: the data\n"
         "directory of a lost server, or its /var/lib/orlop. A DIR is only read. On a new server, the command\n"
         "names the `init --recover` that reads DIR.\n"
         "Elsewhere it uses only the peer ports, so run it on a member's host, with that member's peer certificate. "
         "The\n"
         "--peer flags can also be set as ORLOPCTL_PEER_URLS and so on. For a stopped member, use `orloputl "
         "recover`.\n"),
    WITH(
        "adopt", "[ENDPOINTS]", "migrate a running cluster from etcd to orlop", ctl_adopt, adopt_flags,
        "Migrates one member at a time. For each, adopt prints the commands to run on its host, waits for the member,\n"
        "and verifies its data; it fails if the data differs or cannot be verified. You can stop it and run it again.\n"
        "The --run command gets ADOPT_MEMBER, ADOPT_HOST and ADOPT_STEP in its environment. The step is `import` "
        "(stop\n"
        "etcd, start orlop on its data). With --back it is `export`, or `empty` with ADOPT_CLUSTER set; --dry-run "
        "shows\n"
        "the commands for these steps.\n"
        "Verification covers keys with their history, whether authentication is on, and the names of users and\n"
        "roles, but not learners. A single member is compared with itself, including passwords, permissions and\n"
        "leases, and only by the run that switches it. An existing --snapshot file is kept: the next is FILE.1,\n"
        "and so on. --back stops at any alarm, except that it disarms the CORRUPT alarm of a member that it\n"
        "removes. A member that has left has no name until it starts, so --back then takes any unknown name for\n"
        "it.\n"),
    GROUP("cluster", "save endpoints and certificates under a name"),
    WITH("cluster add", "NAME", "save a cluster's connection settings", ctl_cluster_add, cluster_add_flags,
         "  orlopctl cluster add prod --endpoints https://10.0.0.1:2379 --cacert ca.crt --cert me.crt --key me.key\n"
         "  orlopctl -c prod get a\n"
         "Passwords are not saved. ORLOPCTL_CLUSTER also selects a saved cluster.\n"
         "A saved cluster is used as a whole: certificate and user variables in the environment are ignored.\n"),
    PLAIN("cluster list", "", "list the saved clusters; * marks the default", ctl_cluster_list),
    WITH("cluster use", "[NAME]", "set the default cluster; without NAME, unset it", ctl_cluster_use, NULL,
         "The default applies only if no endpoint or certificate is given, by a flag or a variable. On a kubeadm\n"
         "node without any of these, orlopctl uses kubeadm's etcd certificates.\n"),
    PLAIN("cluster remove", "NAME", "remove a saved cluster", ctl_cluster_remove),
    GROUP("endpoint", "query the health and status of members"),
    WITH("endpoint health", "", "check the health of members", ctl_endpoint_health, health_flags,
         "A member is healthy if it serves a linearizable read and no alarm is active. With --wait, only the last\n"
         "check is printed; with --cluster, it also waits for members that were added but have not started.\n"),
    COMMAND("endpoint status", "", "show version, size, leader and Raft index of members", ctl_endpoint_status,
            cluster_flags),
    COMMAND("endpoint hashkv", "", "print a hash of all keys and their history", ctl_endpoint_hashkv, hashkv_flags),
    COMMAND("defrag", "", "defragment etcd members; orlop needs none", ctl_defrag, cluster_flags),

    GROUP("alarm", "list or clear alarms"),
    PLAIN("alarm list", "", "list all alarms", ctl_alarm_list),
    PLAIN("alarm disarm", "", "clear all alarms", ctl_alarm_disarm),

    GROUP("snapshot", "save all data to a snapshot file"),
    WITH("snapshot save", "FILE", "save a snapshot of a member's data to a file", ctl_snapshot_save, NULL,
         "FILE is replaced atomically, after the snapshot is complete and on disk.\n"
         "If FILE is a FIFO or a device, the snapshot is written into it.\n"),
    WITH("make-mirror", "DESTINATION", "copy keys to another cluster and keep them in sync", ctl_make_mirror,
         mirror_flags, "Each revision is written in one transaction if it fits --max-txn-ops.\n"),

    GROUP("downgrade", "lower the cluster's etcd version, so an older etcd can join"),
    PLAIN("downgrade validate", "VERSION", "check whether a downgrade is possible", ctl_downgrade_validate),
    PLAIN("downgrade enable", "VERSION", "start a downgrade", ctl_downgrade_enable),
    PLAIN("downgrade cancel", "", "cancel a downgrade", ctl_downgrade_cancel),

    GROUP("auth", "enable or disable authentication"),
    PLAIN("auth enable", "", "require a password or certificate from clients", ctl_auth_enable),
    WITH("auth ensure", "", "set root's password and enable authentication, repeatably", ctl_auth_ensure, NULL,
         "Takes the password from ORLOPCTL_ROOT_PASSWORD, and creates the user root if authentication is off.\n"
         "If root already logs in with that password, its tokens stay valid.\n"),
    PLAIN("auth disable", "", "give every client full access", ctl_auth_disable),
    PLAIN("auth status", "", "show whether authentication is enabled", ctl_auth_status),
    GROUP("user", "manage users"),
    COMMAND("user add", "NAME[:PASSWORD]", "add a user", ctl_user_add, user_add_flags),
    PLAIN("user delete", "NAME", "delete a user", ctl_user_delete),
    COMMAND("user get", "NAME", "show a user's roles", ctl_user_get, user_get_flags),
    PLAIN("user list", "", "list all users", ctl_user_list),
    COMMAND("user passwd", "NAME", "change a password", ctl_user_passwd, passwd_flags),
    PLAIN("user grant-role", "NAME ROLE", "grant a role to a user", ctl_user_grant_role),
    PLAIN("user revoke-role", "NAME ROLE", "revoke a role from a user", ctl_user_revoke_role),
    GROUP("role", "manage roles and their permissions"),
    PLAIN("role add", "ROLE", "add a role", ctl_role_add),
    PLAIN("role delete", "ROLE", "delete a role", ctl_role_delete),
    PLAIN("role get", "ROLE", "show a role's permissions", ctl_role_get),
    PLAIN("role list", "", "list all roles", ctl_role_list),
    COMMAND("role grant-permission", "ROLE read|write|readwrite KEY [END]", "grant a role access to keys",
            ctl_role_grant_permission, permission_flags),
    COMMAND("role revoke-permission", "ROLE KEY [END]", "revoke a role's access to keys", ctl_role_revoke_permission,
            permission_flags),

    GROUP("check", "run a load test"),
    WITH(
        "check perf", "", "check write throughput and latency", ctl_check_perf, check_flags,
        "Sends 150 (s), 1000 (m), 8000 (l) or 15000 (xl) writes per second. It passes if 90 % of that rate is reached\n"
        "and no write takes more than half a second.\n"),
    WITH("check datascale", "", "measure a member's memory use for a data set", ctl_check_datascale, check_flags + 1,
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

static const char *const for_host[] = {"init",           "join",          "leave",       "token",   "cert",
                                       "settings",       "recovery-file", "dashboard",   "upgrade", "provision",
                                       "provision-file", "uninstall",     "k3s-prepare", NULL};

struct program program = {
    .name = "orlopctl",
    .purpose = "command-line client for orlop and etcd",
    .about = "It has etcdctl's commands, flags, output and exit status, and adds its own.\n",
    .commands = commands,
    .flags = global_flags,
    .etcds = etcdctls,
    .elsewhere = of_files,
    .for_host = for_host,
    .environment = {"ORLOPCTL_", "ETCDCTL_"},
    .offers = true,
    .manual = ".SH ENVIRONMENT\nEvery global flag can also be set by a variable, for example \\-\\-write\\-out by\n"
              ".B ORLOPCTL_WRITE_OUT\nor\n.BR ETCDCTL_WRITE_OUT .\nA flag overrides its variable.\n"
              ".B HTTPS_PROXY\nand\n.B NO_PROXY\napply as in etcdctl, but not to this host's cluster, or to the peer "
              "URLs of recover.\n"
              ".SH OUTPUT\n"
              "With \\-\\-write\\-out jsonl, keys and values are text if they are valid UTF\\-8, and otherwise\n"
              "key_base64 and value_base64. IDs are strings in the form that other commands accept, and\n"
              "\"object\" has the kind and metadata of a Kubernetes protobuf value. For diff, du, top and get\n"
              "\\-\\-history, json is jsonl with base64 keys and values.\n"
              ".PP\n"
              "diff, get \\-\\-history and the plan of a restore list the changed fields and mask Secrets,\n"
              "also in a pipe. With jsonl, they have the stored values, and diff adds \"fields\".\n"
              ".PP\n"
              "In pipes and files, other output is complete and identical to etcdctl's. On a terminal, get\n"
              "shortens each of several values to one line with its size, and shows Kubernetes objects by\n"
              "kind, namespace and name, or a single one with its metadata. Binary data is quoted, diff\n"
              "omits the common beginning of long values, a table that is too wide has one line per cell,\n"
              "and long operations show progress. NO_COLOR=1 turns off colors. $PAGER and the question of\n"
              "del appear only for a typed command, never in a script.\n"
              ".SH PROMPT\n"
              "Without a command, orlopctl opens a prompt. Its flags apply to every command that has no \\-c\n"
              "or \\-\\-endpoints of its own. The history is saved, except for lines that may contain a\n"
              "password. Keys complete one path segment at a time, unless they contain shell\n"
              "metacharacters.\n"
              ".SH DIFFERENCES FROM ETCDCTL\n"
              ".IP \\(bu 2\n"
              "If nothing listens at the endpoint, orlopctl on a terminal gives up after one second or\n"
              "\\-\\-dial\\-timeout. In a script it waits for \\-\\-command\\-timeout, as etcdctl does, except in\n"
              "doctor.\n"
              ".IP \\(bu 2\n"
              "\\-\\-endpoints can be repeated. A flag and its variable may both be set, and an ORLOPCTL_\n"
              "variable overrides the ETCDCTL_ one.\n"
              ".IP \\(bu 2\n"
              "An unknown command exits with status 1, and suggests a similar one.\n"
              ".IP \\(bu 2\n"
              "An error is one line on standard error. Advice on an authentication error follows \" \\-\\- \".\n"
              ".IP \\(bu 2\n"
              "get \\-\\-stream accepts a sort order and revision filters, and txn accepts unquoted conditions.\n"
              ".IP \\(bu 2\n"
              "lock and elect release at once on Ctrl\\-C, and lock stops its program when the lock is lost.\n"
              ".SH FILES\n"
              ".I ~/.config/orlopctl/clusters\n"
              "holds the saved clusters, and only you can read it. Values may be quoted, and # after a\n"
              "blank starts a comment, which orlopctl cluster drops when it rewrites the file. If the file\n"
              "cannot be read, or the selected cluster has no address, a command fails and sends nothing.\n"
              ".SH EXIT STATUS\n0: success. 1: error. 2: connection failed. 3: invalid input to txn, watch or load.\n"
              "4: unsupported output format. 5: interrupted. 6: I/O error. 128: invalid arguments.\n"
              ".SH SEE ALSO\n.BR orlop (1),\n.BR orloputl (1)\n",
};
