/* Settings that are unsafe, or differ between the members. */

CONDITION(NO_FSYNC, "no_fsync", WARN, OTHER, "--unsafe-no-fsync: a power failure can lose acknowledged writes",
    STEP("Remove {--unsafe-no-fsync} from {flags}, and {restart}."))
CONDITION(INVALID_RETENTION, "invalid_retention", WARN, OTHER, "--backup-retention is too short to be meant, so no "
         "backup is deleted",
    STEP("Give {--backup-retention} a unit in {flags}, such as 7d or 168h, and {restart}. A configuration file "
         "takes a bare number for nanoseconds.")
    CHART("Give the value backup.retention a unit, such as 7d or 168h, and {restart}."))
#define MEANT "to {duration} if you meant months, or to {other} if you meant minutes"
CONDITION(RETENTION_IN_MINUTES, "retention_in_minutes", WARN, OTHER,
    "--backup-retention={count}m may mean minutes or months, so no backup is deleted",
    STEP("In {flags}, set {--backup-retention} " MEANT ", and {restart}.")
    CHART("Set the value backup.retention " MEANT ", and {restart}."))
#undef MEANT
#define REMOVE_FORCE                                                                                                   \
    STEP("Remove {--force-new-cluster} and {--force-new-cluster-on} from {flags}, and {restart}.")                     \
    CHART("Delete the release's ConfigMap whose name ends in -force-new-cluster, and restart the pod "                 \
          "(docs/deploy/helm.md#recover-from-lost-quorum).")
CONDITION(FORCED, "forced", WARN, OTHER, "--force-new-cluster is still set: a later start can remove all other members",
    REMOVE_FORCE)
CONDITION(FORCED_ON_NOBODY, "forced", WARN, OTHER, "--force-new-cluster-on names no member, so it has no effect",
    REMOVE_FORCE)
#undef REMOVE_FORCE
#define LIST_MEMBERS                                                                                                   \
    STEP("In {flags}, list all members in --initial-cluster, or set --initial-cluster-state=existing, and {restart}.") \
    INIT("The member keeps its own list, so remove any {--initial-cluster} from {flags}, and {restart}.")              \
    CHART("Wait for the rollout, which lists all members (docs/deploy/helm.md#scale).")                                \
    EMBEDDED("List all members in the option peers (docs/embed/cluster.md), and {restart}.")
CONDITION(CAN_SPLIT, "can_split", WARN, OTHER,
    "its --initial-cluster lists only itself: if it starts empty, it forms a second cluster", LIST_MEMBERS)
CONDITION(CAN_SPLIT_TOGETHER, "can_split", NOTE, OTHER,
    "its --initial-cluster omits voters: if all listed members start empty, they form a second cluster", LIST_MEMBERS)
#undef LIST_MEMBERS
CONDITION(URLS_PENDING, "urls_pending", WARN, OTHER, "the cluster has not registered its --initial-advertise-peer-urls",
    STEP("Search {log} for \"auto-join: waiting\"; that line has the member's new address, and the obstacle. The other "
         "members must reach that address, so test it as in docs/troubleshooting/network.md."))
CONDITION(SHARED_CA, "shared_ca", WARN, OTHER,
    "its peer port accepts client certificates, so a client can bypass users and roles",
    STEP("Follow docs/deploy/cluster.md#keep-clients-off-the-peer-port: list the common names of the members' "
         "certificates in {--peer-cert-allowed-cn}, in {flags}. Do that on every member, and {rollout}. A separate CA "
         "for the peers works too."))
CONDITION(DEBUG_LOGGING, "debug_logging", NOTE, OTHER, "debug logging is on, which costs CPU time and disk space",
    STEP("Set {--log-level} to info in {flags}, and {restart}."))

CONDITION(SAME_NAME, "same_name", WARN, OTHER, "members {other} and {id} have the same name",
    STEP("`orlopctl endpoint status` shows the address of each ID. On either of the two, set {--name} to an unused "
         "name in {flags}, and {restart}. Until then neither is replaced automatically."))
CONDITION(TOKEN_DIFFERS, "token_differs", WARN, OTHER, "its --initial-cluster-token differs from that of {other}",
    STEP("Give it the others' {--initial-cluster-token} in {flags}, and {restart}. Otherwise it is refused after it "
         "has lost its data."))
CONDITION(SETTING_DIFFERS, "setting_differs", NOTE, OTHER, "runs without --{flag}, unlike {other}",
    STEP("Add that setting to {flags}, and {restart}. Otherwise recovery depends on which member fails or leads.")
    INIT("Add {--auto-join}=true or {--auto-restore}=true, whichever this finding names, to {flags}, and {restart}. "
         "Otherwise recovery depends on which member fails or leads."))
CONDITION(QUOTA_DIFFERS, "quota_differs", NOTE, OTHER, "its quota of {count} bytes is smaller than that of {other}",
    STEP("Give it the same {--quota-backend-bytes} in {flags}, and {restart}. The smallest quota limits the whole "
         "cluster.")
    INIT("Give every server the same {--quota-backend-bytes} in {flags}, and {rollout}; "
         "docs/operate/settings.md#change-a-members-flag has an example. The smallest quota limits the whole cluster."))
CONDITION(VERSION_DIFFERS, "version_differs", NOTE, OTHER, "runs {version}, but {other} runs {what}",
    STEP("Finish the rolling upgrade, or the migration with `orlopctl adopt`. Until then the cluster has only the features "
         "of its oldest member.")
    INIT("Install the new release on each server, and run `orlopctl upgrade` there (docs/operate/upgrade.md). Until "
         "then the cluster has only the features of its oldest member.")
    CHART("Wait for the rollout. Until it ends, the cluster has only the features of its oldest member.")
    EMBEDDED("Finish the rolling upgrade. Until then the cluster has only the features of its oldest member."))
