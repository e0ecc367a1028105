/* `orloputl recover`: the offline form of `orlopctl recover`, for one stopped member. */
#include <inttypes.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "base/os/resolve.h"
#include "base/url.h"
#include "server/builder/stored_member.h"
#include "server/node/catch_up.h"
#include "server/node/health/node_survivor.h"
#include "server/utl/utl.h"

enum { CONNECT_TIMEOUT_S = 2 };

static bool connects(const struct addrinfo *a)
{
    const struct timeval timeout = {.tv_sec = CONNECT_TIMEOUT_S};
    const int fd = socket(a->ai_family, a->ai_socktype | SOCK_CLOEXEC, a->ai_protocol);
    const bool connected = fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout) == 0 &&
                           connect(fd, a->ai_addr, a->ai_addrlen) == 0;

    if (fd >= 0)
        close(fd);
    return connected;
}

static bool listens(const char *peer_url)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    char host_text[256], port_text[16];
    struct addrinfo *addresses;
    struct bytes host, port;
    struct url url;
    bool found = false;

    if (!url_parse(peer_url, &url) || url.is_unix || !url_split(bytes_str(url.rest), &host, &port))
        return false;
    snprintf(host_text, sizeof host_text, "%.*s", (int)host.len, (const char *)host.data);
    snprintf(port_text, sizeof port_text, "%.*s", (int)port.len, (const char *)port.data);
    if (resolve(host_text, port_text, &hints, &addresses) != 0)
        return false;
    for (const struct addrinfo *a = addresses; a != NULL && !found; a = a->ai_next)
        found = connects(a);
    freeaddrinfo(addresses);
    return found;
}

/* Without the member's certificates, an open peer port is all that can be seen of another member. */
static err_t check_quorum_is_lost(struct utl *u, const struct survivor *s)
{
    size_t voters = 0, running = 0;

    for (const struct known_member *m = s->members; m < s->members + s->member_count; m++) {
        const bool listening = m->id != s->id && listens(m->peer_url);

        if (m->id != s->id)
            printf("Other member: %s at %s, %s\n", m->name, m->peer_url, listening ? "running" : "unreachable");
        voters += !m->is_learner;
        running += !m->is_learner && (listening || m->id == s->id);
    }
    fflush(stdout);
    if (running <= voters / 2)
        return OK;
    if (voters == 1 && s->member_count == 1)
        return utl_fail(u, ERR_CONFIG, "%s is a cluster of one already: start it", s->name);
    return utl_fail(u, ERR_CONFIG,
                    "with this member, %zu of %zu voters would run, which is a quorum. Start it, and run `orlopctl "
                    "recover` if there is still no leader. To recover offline anyway, stop the others first",
                    running, voters);
}

static err_t show_plan(struct utl *u, const struct survivor *s)
{
    err_t err;

    printf("Member %s of cluster %" PRIx64 ": term %" PRIu64 ", index %" PRIu64 ", revision %" PRId64 "\n", s->name,
           s->cluster_id, s->end.term, s->end.index, s->end.revision);
    if (*s->unusable != '\0')
        return utl_fail(u, ERR_CONFIG, "cannot recover from this member: %s. Use another survivor, or a backup",
                        s->unusable);
    err = check_quorum_is_lost(u, s);
    if (err == OK)
        printf("The plan: %s removes all other members, and becomes a cluster of one. Its revision grows by\n"
               "1,000,000,000 and its history is compacted, so that watchers resync.\n"
               "Lost: writes that only other members or the backup have. `orlopctl recover` would compare them.\n",
               s->name);
    return err;
}

err_t utl_recover(struct utl *u)
{
    const char *path = u->line.args[0];
    struct stored_member m;
    struct survivor s;
    err_t err = task_assume_owner(&u->task, path);

    if (err == OK)
        err = stored_member_open(&u->task, path, line_text(&u->line, "wal-dir"), &m);
    if (err != OK)
        return err;
    s = booted_survivor(&m.booted, &u->task.arena);
    err = dir_decide(data_dir_state(m.dir), DIR_START, u->task.report) == DIR_USE ? show_plan(u, &s) : ERR_CONFIG;
    if (err == OK && !line_has(&u->line, "yes")) {
        printf("Nothing was changed. To recover, run this again with --yes.\n");
    } else if (err == OK) {
        err =
            stored_member_recover(&u->task, &m, &(struct recovery){.last_term = s.end.term, .last_index = s.end.index});
        if (err == OK)
            printf("Recovered: the member is a cluster of one, at revision %" PRId64 ". Start it as usual.\n",
                   kv_view_revision(m.booted.first->view));
    }
    stored_member_close(&m);
    return err;
}
