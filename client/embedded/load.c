/* load -- orlop_server_*, as the host sees them. */
#include <dlfcn.h>
#include <stdio.h>

#include "base/thread.h"
#include "base/version.h"
#include "client/embedded/embedded.h"
#include "client/grpc/client_private.h"
#include "client/orlop_private.h"

static const struct embedded_host host = {handle_over, handle_enter, handle_leave, thread_start};

/* First where this library is, so that it works before it is installed, then where the system
 * looks. It stays open: its storage engine keeps threads. */
static void *open_library(void)
{
    char path[4096] = "";
    Dl_info here;
    void *library = NULL;

    if (dladdr(&host, &here) != 0 && strchr(here.dli_fname, '/') != NULL) {
        int folder = (int)(strrchr(here.dli_fname, '/') - here.dli_fname);
        if (snprintf(path, sizeof path, "%.*s/%s", folder, here.dli_fname, EMBEDDED_LIBRARY) < (int)sizeof path)
            library = dlopen(path, RTLD_LAZY | RTLD_LOCAL | RTLD_NODELETE);
    }
    return library != NULL ? library : dlopen(EMBEDDED_LIBRARY, RTLD_LAZY | RTLD_LOCAL | RTLD_NODELETE);
}

struct orlop_server *orlop_server_start(const struct orlop_server_options *options, char *why, size_t why_size)
{
    struct orlop_server_options o = {0};
    struct buf wrong = {0};
    const struct embedded *embedded;
    void *library;

    options_read(&o, sizeof o, options, "ORLOP_SERVER_OPTIONS", &wrong);
    if (wrong.len > 0) {
        if (why != NULL)
            snprintf(why, why_size, "%.*s", (int)wrong.len, (const char *)wrong.data);
        buf_deinit(&wrong);
        return NULL;
    }
    library = open_library();
    embedded = library == NULL ? NULL : dlsym(library, EMBEDDED_SYMBOL);
    if (embedded == NULL) {
        if (why != NULL)
            snprintf(why, why_size, "the server's part of liborlop cannot be opened: %s", dlerror());
        return NULL;
    }
    if (strcmp(embedded->version, ORLOP_VERSION) != 0) {
        if (why != NULL)
            snprintf(why, why_size, "%s is of version %s, liborlop of %s: install them together", EMBEDDED_LIBRARY,
                     embedded->version, ORLOP_VERSION);
        return NULL;
    }
    return embedded->start(&host, &o, why, why_size);
}

static const struct embedded *embedded_of(const struct orlop_server *s)
{
    return *(const struct embedded *const *)(const void *)s;
}

struct orlop_client *orlop_server_client(struct orlop_server *s)
{
    return embedded_of(s)->client(s, &(const struct orlop_options){ORLOP_OPTIONS});
}

static void check_options(const struct orlop_options *o, struct buf *wrong)
{
    if (o->endpoints != NULL || o->ca_file != NULL || o->cert_file != NULL || o->key_file != NULL ||
        o->server_name != NULL || o->insecure_skip_verify || o->connect_timeout_ms != 0 || o->keepalive_ms != 0 ||
        o->keepalive_timeout_ms != 0)
        buf_append_str(wrong, "a client of the member in this process has no endpoints and no connections");
    else if (o->user == NULL && o->token == NULL)
        buf_append_str(wrong, "neither `user` nor `token` says as whom orlop_server_client_as() is meant");
    else if (o->token != NULL && !options_fit_header(o->token))
        buf_append_str(wrong, OPTIONS_NO_TOKEN);
}

struct orlop_client *orlop_server_client_as(struct orlop_server *s, const struct orlop_options *options)
{
    struct orlop_options o = {0};
    struct buf wrong = {0};
    struct orlop_client *c;

    options_read(&o, sizeof o, options, "ORLOP_OPTIONS", &wrong);
    if (wrong.len == 0)
        check_options(&o, &wrong);
    c = embedded_of(s)->client(s, &o);
    options_refuse(c, &wrong);
    return c;
}

void orlop_server_stop(struct orlop_server *s)
{
    if (s != NULL)
        embedded_of(s)->stop(s);
}
