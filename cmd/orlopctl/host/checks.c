#include "cmd/orlopctl/host/checks.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "base/json/read.h"
#include "base/os/clock.h"
#include "base/os/folders.h"
#include "base/os/free_space.h"
#include "base/os/whole_file.h"
#include "cmd/orlopctl/host/address.h"
#include "cmd/orlopctl/host/service.h"

enum {
    CLOCK_MIN_S = 1735689600,       /* 2025 */
    FREE_BYTES_MIN = 1 << 30,       /* `doctor` warns below that */
    IMPORT_SPARE_BYTES = 256 << 20, /* a member takes no writes on a disk that has much less */
    IMPORT_COPIES = 4,              /* of the source's size are normally enough */
};

void check_ports(struct setup *s)
{
    for (int port = MANAGED_CLIENT_PORT; port <= DASHBOARD_PORT; port++)
        if ((port <= MANAGED_METRICS_PORT || (port == DASHBOARD_PORT && service_exposes_metrics(s))) &&
            !address_port_is_free(local_binds_all(s->c, s->m.address) ? "0.0.0.0" : s->m.address,
                                  ctl_text(s->c, "%d", port)))
            ctl_fail(CTL_ERROR, "port %d is in use; stop the program that `ss -ltnp 'sport = %d'` shows", port, port);
}

static void note_large_source(struct setup *s, const char *file, uint64_t available)
{
    struct stat source;

    if (stat(file, &source) == 0 && available < FREE_BYTES_MIN + (uint64_t)source.st_size * IMPORT_COPIES)
        setup_note(s,
                   ctl_text(s->c,
                            "The disk of %s has %d MiB free, and %s has %d MiB, of which only the live keys stay. If "
                            "they do not fit, the command stops, and k3s keeps its datastore.",
                            s->m.state_dir, (int)(available >> 20), file, (int)(source.st_size >> 20)));
}

/* The size of a source says little about that of its live keys. So an import or a restore is tried, and fails before the
 * commit if its result does not fit. */
static void check_disk(struct setup *s, const struct check_options *o)
{
    const char *dir = s->m.state_dir, *existing = ctl_text(s->c, "/%.*s", (int)folders_existing_length(dir), dir);
    const uint64_t available = free_space_of(existing).bytes;
    const uint64_t needed = o->restores                                   ? 0
                            : o->import_file != NULL || o->source != NULL ? IMPORT_SPARE_BYTES
                                                                          : FREE_BYTES_MIN;
    struct statvfs disk;

    if (statvfs(existing, &disk) != 0)
        ctl_fail(CTL_IO, "cannot check the disk of %s: %s", dir, strerror(errno));
    if ((disk.f_flag & ST_RDONLY) != 0)
        ctl_fail(CTL_IO, "the disk of %s is read-only", dir);
    if (available < needed)
        ctl_fail(CTL_IO, "the disk of %s has %d MiB free, and needs %d MiB", dir, (int)(available >> 20),
                 (int)(needed >> 20));
    if (o->import_file != NULL)
        note_large_source(s, o->import_file, available);
}

/* The first backup is another copy. */
void check_space_after_import(const struct setup *s, const char *dir)
{
    const uint64_t bytes = strtoull(host_run(WORDS("du", "-sk", dir)), NULL, 10) << 10;
    const uint64_t available = free_space_of(dir).bytes;

    if (available < bytes + IMPORT_SPARE_BYTES)
        ctl_fail(CTL_IO,
                 "the imported data takes %d MiB, and leaves too little space for its backup and for new writes. Free "
                 "%d MiB more on the disk of %s, or choose another disk with --data-dir",
                 (int)(bytes >> 20), (int)((bytes + IMPORT_SPARE_BYTES - available) >> 20) + 1, s->m.state_dir);
}

/* They would override member.env. */
static void check_own_settings(const struct setup *s)
{
    static const char *const parts[] = {"_NAME",    "_DIR",       "_URLS",      "_FILE",         "_TLS",    "_CERT_",
                                        "_CLUSTER", "_DISCOVERY", "_AUTO_JOIN", "_AUTO_RESTORE", "_TARGET", "_WITNESS"};
    const char *path = local_path(s->c, MANAGED_OVERRIDES);
    struct variables own = {&s->c->arena, NULL};

    (void)variables_parse(whole_file_text(&s->c->arena, path) ?: "", &own);
    VARIABLES_EACH(e, &own, "ETCD_")
        for (size_t i = 0; i < ARRAY_LEN(parts); i++)
            if (strstr(e->key, parts[i]) != NULL)
                ctl_fail(CTL_ERROR, "%s sets %s, so orlop was configured by hand here; move that file away first", path,
                         e->key);
}

/* Of the member that the package starts. 0: unknown. */
static int64_t revision_of_plain_store(const struct setup *s, const char *dir)
{
    struct ctl *c = s->c;
    struct orloputl u = {.arena = &c->arena};
    const bool is_read =
        orloputl_run(&u, WORDS("hashkv", "--timeout=1ms", "--write-out=json", "--", dir)) == ORLOPUTL_OK;
    struct json_object *result = json_read(bytes_str(u.out));
    int64_t revision = 0;

    (void)json_as_int(json_get(result, "hashRevision"), &revision);
    json_read_free(result);
    if (!is_read && s->has_systemd) {
        struct orlop_client *client = ctl_client_of(c, "http://127.0.0.1:2379");
        const char *why;
        const Etcdserverpb__StatusResponse *status =
            ctl_try(c, orlop_status(client), &etcdserverpb__status_response__descriptor, &why);

        revision = status == NULL || status->header == NULL ? 0 : status->header->revision;
        orlop_client_free(client);
    }
    return revision;
}

/* With --data-dir, the service would stop serving the store in the default place. */
const char *check_other_store(const struct setup *s)
{
    const char *const dirs[] = {s->m.data_dir, local_path(s->c, STATE_DIR "/data")};

    for (size_t i = 0; i < ARRAY_LEN(dirs); i++)
        if (local_exists(ctl_text(s->c, "%s/member", dirs[i])) && revision_of_plain_store(s, dirs[i]) != 1)
            return dirs[i];
    return NULL;
}

static void check_other_data(const struct setup *s, const struct check_options *o)
{
    const char *dir = s->old == NULL ? check_other_store(s) : NULL;

    if (dir != NULL && !folders_are_same(dir, o->source ?: ""))
        ctl_fail(
            CTL_ERROR, "%s holds the data of another store. If no program needs it, stop orlop and move it away%s", dir,
            o->source != NULL ? ". If it has k3s's newest data, pass it to --from instead"
            : o->restores
                ? ". If it is this cluster's, only stop orlop, and repeat the command"
                : ". To go on with that data, run `orlopctl init --recover FILE` instead. Without a recovery "
                  "file, move it away, run `orlopctl init`, and load it with `orlopctl restore --whole-cluster DIR`");
}

/* The service may not be allowed to create it, and this command must not: its disk may only be unmounted. */
static void check_moved_data(const struct setup *s)
{
    const char *dir = s->m.data_dir;

    if (strcmp(dir, managed_state_path(&s->m, "data")) != 0 && !local_exists(dir))
        ctl_fail(CTL_ERROR, "the data directory %s is missing; mount its disk, or run `install -d -m 700 -o orlop %s`",
                 dir, dir);
}

void checks_before_changes(struct setup *s, const struct check_options *o)
{
    if (!address_can_bind(s->m.address))
        ctl_fail(CTL_ERROR,
                 "%s is not an address of this host; pass one that `ip address` shows as --address. The other servers "
                 "must reach it without NAT, so use a private network or a VPN",
                 s->m.address);
    persistence_check(s, o->client_dir);
    if (!s->is_new)
        return;
    if (clock_unix_s() < CLOCK_MIN_S)
        ctl_fail(CTL_ERROR, "this host's clock says %s; set it first", local_time(s->c, clock_unix_s()));
    if (s->old == NULL)
        check_own_settings(s);
    if (!o->owns_data)
        check_other_data(s, o);
    if (s->has_systemd)
        check_moved_data(s);
    check_disk(s, o);
    if (!s->has_systemd ||
        !(host_is_active(s->c, "orlop") || (o->port_holder != NULL && host_is_active(s->c, o->port_holder))))
        check_ports(s);
}
