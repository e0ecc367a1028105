/* orlopctl dashboard: a proxy on loopback that adds the administrator's certificate, so a browser needs none.
 *
 * The printed URL has a secret, which becomes a cookie, and keeps other local users out. A child process serves each
 * connection, for one request. A login token is passed on, and the member prefers it to the certificate.
 * The view "Changes" needs the backup, so the proxy serves its data itself (cmd/orlopctl/changes/). */
#include <errno.h>
#include <netinet/in.h>
#include <openssl/crypto.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "cmd/orlopctl/changes/change_pages.h"
#include "cmd/orlopctl/changes/change_reader.h"
#include "cmd/orlopctl/changes/saved_dashboard.h"
#include "cmd/orlopctl/host/members.h"

enum { SECRET_BYTES = 16, LINE_BYTES_MAX = 16 << 10, BODY_BYTES_MAX = 64 << 10, REQUEST_S = 30, BACKLOG = 32 };

struct proxy {
    struct ctl *c;
    const char *member, *secret, *cookie_name;
    bool logs_in; /* as the user of a saved cluster */
    struct change_index *changes;
};

struct headers {
    bool has_cookie;
    size_t body_bytes;
    const char *token; /* NULL: nobody has logged in */
};

static bool has_secret_after(const struct proxy *p, const char *text, const char *mark)
{
    const char *at = strstr(text, mark);

    return at != NULL && strlen(at) >= strlen(mark) + strlen(p->secret) &&
           CRYPTO_memcmp(at + strlen(mark), p->secret, strlen(p->secret)) == 0;
}

static void respond(int fd, const char *status, const char *headers, const char *text)
{
    dprintf(fd, "HTTP/1.0 %s\r\n%sContent-Type: text/plain\r\n\r\n%s\n", status, headers, text);
}

static const char *token_in(const struct proxy *p, const char *authorization)
{
    return ctl_text(p->c, "%s", text_after(authorization, "Bearer ") ?: authorization);
}

static struct headers read_headers(const struct proxy *p, FILE *in)
{
    char line[LINE_BYTES_MAX];
    struct headers h = {0};

    while (fgets(line, sizeof line, in) != NULL && strchr(line, ':') != NULL) {
        char *value = line;
        const char *name = strsep(&value, ":");

        if (strcasecmp(name, "cookie") == 0)
            h.has_cookie |= has_secret_after(p, value, p->cookie_name);
        else if (strcasecmp(name, "content-length") == 0)
            h.body_bytes = strtoul(value, NULL, 10);
        else if (strcasecmp(name, "authorization") == 0)
            h.token = token_in(p, text_trim(value));
    }
    return h;
}

static void forward(const struct proxy *p, int fd, const char *target, const char *body)
{
    struct buf head = {0}, page = {0};
    struct http_facts facts;
    const char *why;

    if (p->logs_in && p->c->token == NULL)
        http_log_in(p->c);
    why =
        http_send(p->c, p->member, &(struct http_request){.path = target, .body = body, .head = &head}, &page, &facts);
    if (why != NULL)
        respond(fd, "502 Bad Gateway", "", ctl_text(p->c, "cannot reach the member at %s: %s", p->member, why));
    else
        dprintf(fd, "%s\r\nConnection: close\r\n\r\n%s", text_trim(arena_take_text(&p->c->arena, &head)), page.data);
}

/* The process that is asked for a read becomes the reader. */
static void serve_changes(const struct proxy *p, int fd, struct change_request request)
{
    const struct change_response r = change_pages_serve(p->c, p->changes, request);

    signal(SIGPIPE, SIG_IGN);
    dprintf(fd,
            "HTTP/1.0 %s\r\nContent-Type: application/json\r\nX-Content-Type-Options: nosniff\r\nCache-Control: "
            "no-store\r\n\r\n%s",
            r.status, r.json);
    if (!r.starts_reader)
        return;
    shutdown(fd, SHUT_RDWR);
    alarm(0);
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    change_reader_run(p->c, p->changes);
}

static void serve(const struct proxy *p, int fd)
{
    char line[LINE_BYTES_MAX], *body = arena_zalloc(&p->c->arena, BODY_BYTES_MAX + 1);
    FILE *in = fdopen(fd, "r");
    char **words = text_split(&p->c->arena, fgets(line, sizeof line, in) ?: "", " ");
    const struct headers h = read_headers(p, in);

    p->c->token = h.token;
    if (words[0] == NULL || words[1] == NULL || *words[1] != '/' || h.body_bytes > BODY_BYTES_MAX ||
        fread(body, 1, h.body_bytes, in) != h.body_bytes)
        respond(fd, "400 Bad Request", "", "invalid request");
    else if (has_secret_after(p, words[1], "/?key="))
        respond(
            fd, "303 See Other",
            ctl_text(p->c, "Location: /\r\nSet-Cookie: %s%s; HttpOnly; SameSite=Lax\r\n", p->cookie_name, p->secret),
            "");
    else if (!h.has_cookie)
        respond(fd, "403 Forbidden", "", "Open the URL that `orlopctl dashboard` has printed.");
    else if (text_after(words[1], CHANGE_PAGES_PATH) != NULL)
        serve_changes(p, fd,
                      (struct change_request){text_after(words[1], CHANGE_PAGES_PATH), strcmp(words[0], "POST") == 0,
                                              h.token != NULL});
    else
        forward(p, fd, words[1], strcmp(words[0], "POST") == 0 ? body : NULL);
}

static int listen_on_loopback(int64_t *port)
{
    struct sockaddr_in address = {AF_INET, htons((uint16_t)*port), {htonl(INADDR_LOOPBACK)}, {0}};
    const int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), on = 1;
    socklen_t len = sizeof address;

    if (*port < 0 || *port > UINT16_MAX)
        ctl_fail(CTL_BAD_ARGUMENTS, "--port must be from 0 to 65535");
    setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(fd, (struct sockaddr *)&address, len) != 0 || listen(fd, BACKLOG) != 0 ||
        getsockname(fd, (struct sockaddr *)&address, &len) != 0)
        ctl_fail(CTL_IO, "cannot listen on port %d: %s; choose another with --port", (int)*port, strerror(errno));
    *port = ntohs(address.sin_port);
    return fd;
}

/* The operator may have changed the metrics URLs. One with TLS is preferred, because it shows the keys. */
static const char *dashboard_url(struct ctl *c, const struct managed *m)
{
    const char *urls = variables_get(&m->settings, "ETCD_LISTEN_METRICS_URLS"), *url, *host;

    url = *text_split(&c->arena, strstr(urls, "https://") ?: strstr(urls, "http://") ?: "", ",");
    if (url == NULL)
        ctl_fail(CTL_ERROR,
                 "the member has no metrics URL; `orlopctl join --expose-metrics=false` restores the default");
    host = strstr(url, "${ORLOP_ADDRESS}:") ?: strstr(url, "//0.0.0.0:") ?: strstr(url, "//[::]:");
    return host == NULL ? url
                        : ctl_text(c, "%.*s://%s%s", (int)strcspn(url, ":"), url, managed_host(&c->arena, m->address),
                                   strrchr(url, ':'));
}

/* These return where another machine reaches this one. */
static const char *choose_own_member(struct proxy *p)
{
    const struct managed *m;

    local_expect_arguments(p->c, 0, 0);
    m = local_load(p->c);
    members_authenticate(p->c, m, false);
    p->member = dashboard_url(p->c, m);
    return m->address;
}

static const char *choose_saved_cluster(struct proxy *p)
{
    struct saved_dashboard found;

    if (p->c->saved.backup_target == NULL)
        ctl_fail(
            CTL_ERROR,
            "this command needs a server that `orlopctl init` has set up, or a cluster that `orlopctl cluster add` "
            "has saved with its --backup-target. Without either, start a member with `--enable-dashboard "
            "--listen-metrics-urls http://127.0.0.1:2381`, and open that URL");
    found = saved_dashboard_find(p->c);
    p->member = found.url;
    p->logs_in = found.may_log_in;
    return "THIS-HOST";
}

void ctl_dashboard(struct ctl *c)
{
    struct proxy p = {.c = c, .secret = issue_secret(&c->arena, SECRET_BYTES)};
    int64_t port = line_int(&c->line, "port");
    const char *address;
    int listener;

    if (c->line.arg_count > 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "dashboard takes no arguments");
    address = c->saved.name == NULL && local_is_member(c) ? choose_own_member(&p) : choose_saved_cluster(&p);
    listener = listen_on_loopback(&port);
    p.changes = change_index_new(CHANGE_INDEX_BYTES);
    if (p.changes == NULL)
        ctl_fail(CTL_IO, "cannot reserve memory for the view of changes: %s", strerror(errno));
    p.cookie_name = ctl_text(c, "orlop%d=", (int)port);
    printf("Open http://127.0.0.1:%d/?key=%s\nFrom another machine, first run: ssh -L %d:127.0.0.1:%d %s\nCtrl-C ends "
           "the access.\n",
           (int)port, p.secret, (int)port, (int)port, address);
    fflush(stdout);
    signal(SIGCHLD, SIG_IGN);
    for (int fd; (fd = accept(listener, NULL, NULL)) >= 0; close(fd)) {
        if (fork() == 0) {
            close(listener);
            alarm(REQUEST_S);
            serve(&p, fd);
            _exit(0);
        }
    }
    ctl_fail(CTL_IO, "cannot accept a connection: %s", strerror(errno));
}
