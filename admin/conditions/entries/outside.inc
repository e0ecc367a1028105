/* What only a client sees, so only doctor has these: addresses, access, clocks, and the keys that fill the quota. */

/* The error is about credentials or TLS, which says nothing about a member's health. */
#define NOT_CHECKED(id, code, steps) CONDITION(id, code, WARN, SERVICE, "not checked: {reason}", steps)
NOT_CHECKED(NEEDS_LOGIN, "needs_login",
    STEP("Authentication is enabled. Run `orlopctl doctor --user root`, which asks for the password of the store's "
         "user root. If that user has a certificate instead, run `orlopctl doctor --cert FILE --key FILE`."))
NOT_CHECKED(LEARNER_REFUSES_LOGIN, "needs_login", STEP("A learner accepts no login. Use root's certificate, as in "
         "`orlopctl doctor --cert FILE --key FILE`, or promote it.")
    INIT("This server is still joining, and accepts no password yet. Run `orlopctl doctor` as root on a server, "
         "without other flags, where it uses that server's certificate."))
NOT_CHECKED(REFUSES_CALLS, "refuses_calls",
    STEP("It runs, but refuses new calls. Stop the client that leaks watches or streams "
         "(docs/operate/clients.md#stop-a-runaway-client), or raise {--memory-budget} in {flags}, and {restart}."))
NOT_CHECKED(TLS_EXPIRED, "tls_fails",
    STEP("Renew its --cert-file (docs/deploy/operate.md#renew-certificates), or the CA if that has expired. If both "
         "are valid, check the clock of this host.")
    INIT("Members renew their own certificates, so a clock is probably wrong. Run `timedatectl` on this host and on "
         "the named server. Where the date is wrong, run `timedatectl set-ntp true`."))
NOT_CHECKED(TLS_FAILS, "tls_fails",
    STEP("Check --cacert, --cert and --key, and that the member's certificate is valid for this address. Check the "
         "member's clock too, with `date`: with a wrong date it refuses valid certificates.")
    INIT("Run `orlopctl doctor` as root on a server, where it needs no TLS flags. If that fails too, check the date on "
         "every server with `timedatectl`: with a wrong clock, a member refuses valid certificates. Then follow "
         "docs/troubleshooting/network.md."))
#undef NOT_CHECKED

#define NO_LIST(id, steps) CONDITION(id, "no_member_list", BAD, SERVICE, "cannot read the member list: {reason}", steps)
NO_LIST(NO_LIST,
    STEP("Check that --endpoints names a running, voting member. If it has failed, "
         "`orlopctl doctor --endpoints DATA-DIR` on its host says why, and what to do.")
    ETCD("Check that --endpoints names a running, voting member, and read {log}.")
    INIT("Run `systemctl start orlop` on the servers. If most are permanently lost, run `orlopctl recover`, which "
         "first shows its plan.")
    EMBEDDED("Start the program that embeds this store, and run `orlopctl doctor` again as that program's user.")
    CHART("Read the pods' logs. If most volumes are permanently lost, run `orlopctl recover`, which first shows its plan."))
NO_LIST(NO_LIST_FROM_LEARNER,
    STEP("A learner does not serve this request. Give --endpoints the address of a voting member, and run "
         "`orlopctl doctor` again.")
    INIT("This server is still joining. Run `orlopctl doctor` on another server."))
#undef NO_LIST
CONDITION(ONLY_A_LEARNER, "no_member_list", BAD, SERVICE, "is a learner without a leader, and no voting member responds",
    STEP("Start the voting members, or give --endpoints the address of one. If all are permanently lost, run "
         "`orlopctl recover --peer-urls=PEER-URL-OF-THE-LEARNER`, which first shows its plan.")
    INIT("Start the other servers. If they are permanently lost, run `orlopctl recover`, which first shows its plan.")
    CHART("Read the other pods' logs. If their volumes are permanently lost, run `orlopctl recover`, which first shows its "
          "plan."))
CONDITION(NO_LIST_WHILE_WAITING, "no_member_list", BAD, SERVICE, "cannot read the member list: members are waiting",
    STEP("The other findings say what each member waits for, which is usually a member that is down. Start that one, "
         "and run `orlopctl doctor` again."))
CONDITION(NO_LIST_WHILE_SILENT, "no_member_list", BAD, SERVICE, "cannot read the member list: no member serves clients",
    STEP("Start orlop on more than half of the members' hosts, and run `orlopctl doctor` again. If they already run, "
         "follow docs/troubleshooting/network.md. If they do not start, follow docs/troubleshooting.md."))
CONDITION(MEMBER_WAITS, "member_waits", BAD, SERVICE, "is waiting (--auto-join): {reason}",
    STEP("Start the members that it waits for, or remove the cause that it names (docs/reference/messages.md). If most "
         "members are permanently lost, run `orlopctl recover`, which first shows its plan."))
CONDITION(MEMBER_SILENT, "member_silent", BAD, SERVICE,
    "is listening but does not serve: it has probably had no quorum since its start",
    STEP("Start the other members. If most are permanently lost, run "
         "`orlopctl recover --peer-urls=PEER-URL-OF-A-SURVIVOR`. If they run, read this member's log: it may be "
         "opening its data, lack file descriptors, or be paused.")
    INIT("Run `systemctl start orlop` on the other servers. If they already run, follow "
         "docs/troubleshooting/network.md, and read {log}, because the member may still be opening its data, or lack "
         "file descriptors. Only if most servers are permanently lost, run `orlopctl recover`, which first shows its "
         "plan.")
    CHART("Read the pods' logs. If most volumes are permanently lost, run `orlopctl recover`, which first shows its plan."))

#define CHECK_ADDRESS "Check that a member is running and listens on this address."
#define CHECK_PATH    CHECK_ADDRESS " If one does, follow docs/troubleshooting/network.md."
CONDITION(ADDRESS_UNREACHABLE, "endpoint_down", WARN, SERVICE, "unreachable: {reason}",
    STEP(CHECK_ADDRESS " If it has failed, "
         "`orlopctl doctor --endpoints DATA-DIR` on its host says why.")
    INIT(CHECK_ADDRESS " On that server, run `systemctl start orlop`. If it runs, follow docs/troubleshooting/network.md.")
    CHART(CHECK_PATH) EMBEDDED(CHECK_PATH) ETCD(CHECK_PATH))
#undef CHECK_PATH
#undef CHECK_ADDRESS
CONDITION(ENDPOINT_DOWN, "endpoint_down", WARN, OTHER, "this endpoint does not respond: {reason}",
    STEP("If doctor's table lists a member at this address, start it, or check the network "
         "(docs/troubleshooting/network.md). Otherwise remove the address from --endpoints, and do not start a removed "
         "member on its old data."))
CONDITION(ENDPOINT_UNCHECKED, "endpoint_unchecked", WARN, OTHER,
    "cannot check that this endpoint is the same process as {other}: {reason}",
    STEP("Run `orlopctl doctor` again, or remove this address from --endpoints."))
CONDITION(ENDPOINT_JOINED, "endpoint_unchecked", WARN, OTHER, "not checked: this member joined while doctor was running",
    STEP("Run `orlopctl doctor` again."))
#define COMPARE "`orlopctl endpoint status` shows the member at each address. If an address is wrong, correct "        \
                "--endpoints. If all are right, the cluster has split, and both sides take writes: follow "            \
                "docs/troubleshooting/two-clusters.md now."
CONDITION(ENDPOINT_OF_TWIN, "other_cluster", BAD, SPLIT,
    "this endpoint leads to a different cluster: it is a second process with the IDs of {other}", STEP(COMPARE))
CONDITION(ENDPOINT_OF_STRANGER, "other_cluster", BAD, SPLIT,
    "this endpoint leads to a different cluster: {other}, not {id}", STEP(COMPARE))
CONDITION(ENDPOINT_OF_REMOVED, "other_cluster", BAD, SPLIT,
    "member {id} is not in the member list: it was removed, or this endpoint leads to a different cluster with the same "
    "ID, as after a recovery",
    STEP("If you have removed that member, drop its address from --endpoints. " COMPARE))
CONDITION(TWO_LEADERS, "other_cluster", BAD, SPLIT,
    "both {what} and {other} are leaders: unless an election is under way, they are in different clusters",
    STEP("Run `orlopctl doctor` again, because an election ends within seconds. " COMPARE))
#undef COMPARE

#define CORRECT_URL                                                                                                    \
    STEP("If clients cannot reach that URL either (docs/troubleshooting/network.md), restore the address, or "         \
         "correct --advertise-client-urls and the clients' endpoints.")                                                \
    INIT("Test that address from a client's host, as in docs/troubleshooting/network.md. If it works there, nothing "  \
         "is wrong. If the server has another address now, run `orlopctl join --address ADDRESS` on it, with the new " \
         "address and no token.")
CONDITION(ADVERTISED_URL_GONE, "advertised_url", WARN, OTHER,
    "does not respond at its advertised URL {url}, and its host does not have that address: {reason}", CORRECT_URL)
CONDITION(ADVERTISED_URL_UNREACHABLE, "advertised_url", NOTE, OTHER,
    "does not respond at its advertised URL {url} from this host: {reason}", CORRECT_URL)
#undef CORRECT_URL
#define NO_REPORT_READ "cannot read its report: its disk, settings and backup were not checked"
CONDITION(REPORT_UNREAD, "report_unread", UNKNOWN, OTHER, NO_REPORT_READ,
    STEP("It has answered other requests. Run `orlopctl doctor` again; if this lasts five minutes, check the MTU on "
         "the way to it (docs/troubleshooting/network.md), and read {log}."))
CONDITION(REPORT_ONLY_OVER_HTTP, "report_unread", NOTE, OTHER, NO_REPORT_READ,
    STEP("No action is needed. etcd reports only over HTTP, and this address serves only "
         "gRPC. To get these checks, run orlop on that member (docs/migrate/from-etcd.md)."))
#undef NO_REPORT_READ
CONDITION(MEMBER_JOINING, "member_joining", WARN, SERVICE, "connected to its peers, but has not finished joining",
    STEP("It needs a leader, and time to catch up. If this lasts five minutes, read {log}, and check the network "
         "(docs/troubleshooting/network.md)."))
CONDITION(MEMBER_BEHIND_BALANCER, "member_unchecked", UNKNOWN, SERVICE,
    "not checked: connected to its peers, but {url} leads only to other members",
    STEP("That address is probably a load balancer's. Run `orlopctl doctor` again, with --endpoints and the members' "
         "own addresses, such as https://10.0.0.1:2379,https://10.0.0.2:2379."))
CONDITION(MEMBER_WITHOUT_PORT, "member_unchecked", NOTE, SERVICE,
    "not checked: connected to its peers, but advertises no client port",
    STEP("No action is needed: a member that is embedded in a program usually has no client port. To check it, run "
         "doctor on its host, with its data directory as --endpoints."))
CONDITION(MEMBER_OUT_OF_REACH, "member_unchecked", WARN, SERVICE,
    "not checked: connected to its peers, but unreachable from this host: {reason}",
    STEP("If it has only just stopped responding, run `orlopctl doctor` again in a minute. Otherwise add an address "
         "that reaches it to --endpoints, or correct its --advertise-client-urls. Its log says if it has reached "
         "its connection limit.")
    INIT("If it has only just stopped responding, run `orlopctl doctor` again in a minute. Otherwise allow TCP port "
         "2379 in its firewall (docs/troubleshooting/network.md). Its log says if it has reached its connection "
         "limit."))
CONDITION(READ_TIMES_OUT, "read_times_out", WARN, SERVICE, "cannot serve a linearizable read: {reason}",
    STEP("Check that it and the leader reach each other's peer URLs in both directions "
         "(docs/troubleshooting/network.md), and that its disk responds (docs/concepts/slow-disks.md)."))

CONDITION(CLOCK_DIFFERS, "clock_differs", WARN, OTHER, "its clock is {count} s {what} this host's",
    STEP("Synchronize both hosts with NTP, such as by `timedatectl set-ntp true`. Certificates, tokens, backups and TTLs "
         "depend on the clock."))
#define ISSUE_AGAIN                                                                                                    \
    STEP("Issue a new client certificate (docs/deploy/cluster.md#create-the-certificates). On a kubeadm host: "        \
         "`kubeadm certs renew NAME`.")                                                                                \
    INIT("Issue a new client certificate with `orlopctl cert issue CLIENT --dir NEW-DIR`, on a server. CLIENT is the " \
         "name in the old certificate (docs/operate/security.md#let-a-client-in).")                                    \
    CHART("Replace the certificate in the clients' Secret (docs/deploy/helm.md).")                                     \
    EMBEDDED("Issue a new client certificate (docs/deploy/cluster.md#create-the-certificates).")
CONDITION(OWN_CERTIFICATE_EXPIRES, "certificate_expires", WARN, OTHER, "{what} expires in {duration}", ISSUE_AGAIN)
CONDITION(OWN_CERTIFICATE_EXPIRED, "certificate_expired", BAD, OTHER, "{what} has expired", ISSUE_AGAIN)
#undef ISSUE_AGAIN
CONDITION(NOT_ENCRYPTED, "not_encrypted", NOTE, OTHER, "client traffic is not encrypted",
    STEP("Enable TLS with --cert-file, --key-file, --trusted-ca-file and --client-cert-auth (docs/deploy/cluster.md).")
    INIT("The server has its certificates already. In {flags}, remove any {--listen-client-urls} or "
         "{--advertise-client-urls} that you have added with http, and {restart}. Clients then need a certificate "
         "(docs/operate/security.md#let-a-client-in).")
    CHART("Any pod that reaches the members can read and write all keys. The chart's value tls.enabled prevents that."))

/* {path} is the prefix. */
#define LARGEST "the largest prefix is {what}, with {size} in {count}; the database has {total}"
#define INSPECT "`orlopctl du {path} --depth 1` shows what it holds. "
CONDITION(LARGEST_PREFIX, "largest_prefix", NOTE, OTHER, LARGEST,
    STEP(INSPECT "This note explains another finding about space, so follow that one first. Only if it does not help, "
                 "delete keys that you do not need, as in docs/troubleshooting/nospace.md."))
/* The chart would add its own namespace to a kubectl command, but its store holds another cluster's objects. */
#define WITH_KUBECTL(before, after)                                                                                    \
    STEP(INSPECT before "`kubectl delete RESOURCE OBJECT`" after) CHART(INSPECT before "that cluster's kubectl" after)
CONDITION(LARGEST_RESOURCE, "largest_prefix", NOTE, OTHER, LARGEST,
    WITH_KUBECTL("This note explains another finding about space, so follow that one first. Only if it does not help, "
                 "stop what creates these objects, and delete unneeded ones with ", ". If that is rejected too, follow docs/troubleshooting/nospace.md."))
/* Kubernetes often updates an object before it deletes it, and the alarm rejects that. Only events can go at no risk, so
 * the page has the last resort for other resources. */
CONDITION(LARGEST_EVENTS_AT_ALARM, "largest_prefix", NOTE, OTHER, LARGEST,
    WITH_KUBECTL("These are Kubernetes' events. First follow the finding about the alarm. If that does not help, "
                 "follow docs/troubleshooting/nospace.md: stop what causes the events, and delete the events of each "
                 "namespace with ", ". Only if that is rejected "
         "too, run `orlopctl del --prefix /registry/events/ --in-parts`, which loses all events."))
#undef WITH_KUBECTL
CONDITION(LARGEST_PREFIX_AND_HISTORY, "largest_prefix", NOTE, OTHER, LARGEST,
    STEP("All current keys and values take {other}. The rest is mostly old versions of keys, and "
         "`orlopctl du --history --depth 2` shows who wrote them.[ To free that space, run "
         "`orlopctl compaction {revision}`. Kubernetes does not need old versions.]"))
#undef LARGEST
#undef INSPECT
CONDITION(LARGEST_HISTORY, "largest_prefix", NOTE, OTHER,
    "{what} has the most history, with about {size} in {count}; the database has {total}",
    STEP("Old versions of keys fill the store; `orlopctl du --history --depth 2` lists them.[ To free that space, run "
         "`orlopctl compaction {revision}`. Kubernetes does not need old versions.] If it fills again soon, find the "
         "client that rewrites them so often (docs/operate/clients.md#find-the-keys-that-fill-the-history)."))
