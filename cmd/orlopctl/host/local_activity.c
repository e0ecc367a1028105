#include "cmd/orlopctl/host/local_activity.h"

#include <ctype.h>
#include <dirent.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/encoding/text.h"
#include "base/err.h"
#include "base/url.h"
#include "server/dir/layout.h"

#define RECORD_SUFFIX "/" DIR_ACTIVITY_PATH

static bool is_this_host(struct bytes host)
{
    static const char *const names[] = {"localhost", "127.0.0.1", "0.0.0.0", "::1", "[::1]", "::", "[::]"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (bytes_eq(host, bytes_str(names[i])))
            return true;
    return false;
}

static struct bytes address_of(const char *url)
{
    const char *mark = strstr(url, "://");

    return bytes_str(mark == NULL ? url : mark + strlen("://"));
}

static bool leads_to(const char *endpoint, const char *url)
{
    struct bytes host, port, its_host, its_port;

    if (bytes_eq(address_of(endpoint), address_of(url)))
        return true;
    return url_split(address_of(endpoint), &host, &port) && url_split(address_of(url), &its_host, &its_port) &&
           bytes_eq(port, its_port) && is_this_host(host) && is_this_host(its_host);
}

/* In another container, the same address is another member. */
static bool shares_network(const char *pid)
{
    char path[PATH_MAX];
    struct stat its, own;

    snprintf(path, sizeof path, "/proc/%s/ns/net", pid);
    return stat(path, &its) == 0 && stat("/proc/self/ns/net", &own) == 0 && its.st_ino == own.st_ino;
}

/* The process may have other mounts than this one. */
static struct local_activity read_if_at(struct arena *a, const char *pid, const char *data_dir, const char *endpoint)
{
    const struct activity found = activity_read_data_dir(a, text_printf(a, "/proc/%s/root%s", pid, data_dir));

    for (char **url = text_split(a, found.member.urls, " "); *url != NULL && found.id != CONDITION_NONE; url++)
        if (leads_to(endpoint, *url))
            return (struct local_activity){text_printf(a, "%s", data_dir), found};
    return (struct local_activity){0};
}

static struct local_activity find_in_process(struct arena *a, const char *pid, const char *endpoint)
{
    DIR *files = opendir(text_printf(a, "/proc/%s/fd", pid));
    struct local_activity found = {0};

    if (files == NULL)
        return found;
    for (const struct dirent *e; found.data_dir == NULL && (e = readdir(files)) != NULL;) {
        char path[PATH_MAX] = "";
        const ssize_t dir_len =
            readlinkat(dirfd(files), e->d_name, path, sizeof path - 1) - (ssize_t)strlen(RECORD_SUFFIX);

        if (dir_len <= 0 || strcmp(path + dir_len, RECORD_SUFFIX) != 0)
            continue;
        path[dir_len] = '\0';
        found = read_if_at(a, pid, path, endpoint);
    }
    closedir(files);
    return found;
}

static struct local_activity find_by_url(struct arena *a, const char *endpoint)
{
    DIR *processes = opendir("/proc");
    struct local_activity found = {0};

    if (processes == NULL)
        return found;
    for (const struct dirent *e; found.data_dir == NULL && (e = readdir(processes)) != NULL;)
        if (isdigit((unsigned char)*e->d_name) && shares_network(e->d_name))
            found = find_in_process(a, e->d_name, endpoint);
    closedir(processes);
    return found;
}

struct local_activity local_activity_find(struct arena *a, const char *endpoint)
{
    struct activity found;

    if (endpoint[strcspn(endpoint, ":/")] == ':')
        return find_by_url(a, endpoint);
    found = activity_read_data_dir(a, endpoint);
    return (struct local_activity){activity_explains_silence(&found) ? endpoint : NULL, found};
}
