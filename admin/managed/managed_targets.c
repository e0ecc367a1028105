/* The test of a backup target and a witness. It runs in its own process, because S3 settings are in the environment. */
#include "admin/managed/managed_dir.h"

#include <errno.h>
#include <stdlib.h>
#include <unistd.h>

#include "admin/managed/orloputl.h"
#include "admin/managed/outbound.h"

const char *const managed_s3_variables[] = {"AWS_ACCESS_KEY_ID",
                                            "AWS_SECRET_ACCESS_KEY",
                                            "AWS_SESSION_TOKEN",
                                            "AWS_REGION",
                                            "AWS_DEFAULT_REGION",
                                            "AWS_ENDPOINT_URL",
                                            "AWS_ENDPOINT_URL_S3",
                                            "AWS_CA_BUNDLE",
                                            "AWS_REQUEST_CHECKSUM_CALCULATION",
                                            NULL};

static struct variables outbound(struct arena *a, struct variables settings)
{
    return outbound_choose(a, settings, variables_of_process(a));
}

const char *const *managed_s3_environment(const struct shared_state *s, struct variables settings)
{
    struct variables all = outbound(s->arena, settings);

    for (const char *const *name = managed_s3_variables; *name != NULL; name++)
        variables_set(&all, *name, shared_get(s, text_printf(s->arena, SHARED_SETTING "%s", *name)));
    variables_set(&all, "HOME", "/nonexistent");
    if (getenv("TMPDIR") != NULL) /* a restore may need room for a copy of the database there */
        variables_set(&all, "TMPDIR", getenv("TMPDIR"));
    return (const char *const *)variables_as_environment(&all);
}

static const char *advice(struct arena *a, struct variables settings, bool is_directory)
{
    if (is_directory)
        return "The directory must exist on every server, and be empty or belong to the user orlop";
    return outbound_has_proxy(outbound(a, settings))
               ? "A proxy is set for buckets; NO_PROXY lists its exceptions"
               : "No proxy is set for buckets; see docs/operate/settings.md#a-web-proxy";
}

static const char *test(const struct shared_state *s, struct variables settings, const char *url,
                        const char *cluster_token, const atomic_bool *stop)
{
    struct orloputl u = {.arena = s->arena,
                         .environment = managed_s3_environment(s, settings),
                         .timeout_ms = MANAGED_TEST_MS,
                         .stop = stop};
    const char *dir = text_after(url, "file://");
    const char *words[] = {
        "backup", "test", text_printf(s->arena, "--target=%s", url),
        cluster_token == NULL ? "--witness" : text_printf(s->arena, "--initial-cluster-token=%s", cluster_token), NULL};

    if (*url != '\0' && orloputl_run(&u, words) != ORLOPUTL_OK)
        return text_printf(s->arena, "cannot use %s: %s. %s", url, u.message, advice(s->arena, settings, dir != NULL));
    if (dir != NULL && access(text_printf(s->arena, "%s/%s", dir, shared_get(s, SHARED_MARKER)), F_OK) != 0 &&
        errno == ENOENT)
        return text_printf(
            s->arena, "its %s is not the directory that this server sees; mount the same share on all servers", dir);
    return NULL;
}

const char *managed_test_targets(const struct shared_state *s, struct variables settings, const atomic_bool *stop)
{
    return test(s, settings, s->backup_target, s->cluster_token, stop) ?: test(s, settings, s->witness, NULL, stop);
}
