#include "cmd/orlopctl/host/sandbox.h"

#include <fnmatch.h>
#include <limits.h>
#include <unistd.h>

#include "base/os/mounts.h"

#define READ_ONLY_LINK "?(/)@(usr|etc|boot|efi)/*" /* by ProtectSystem=full */
#define SHARE_TYPES    "@(nfs*|cifs|smb*|fuse*|autofs|ceph|glusterfs|lustre|afs|9p|virtiofs)"
#define VISIBLE_HOME   "ProtectHome=no\nInaccessiblePaths=-/root -/run/user\n"

/* The manual puts data and targets below these, so they stay writable even as links into a read-only directory. */
static const char *links_to_keep_writable(struct ctl *c)
{
    static const char *const places[] = {"/mnt", "/media", "/srv"};
    const char *links = "";

    for (size_t i = 0; i < ARRAY_LEN(places); i++) {
        char target[PATH_MAX] = "";

        if (readlink(places[i], target, sizeof target - 1) > 0 && fnmatch(READ_ONLY_LINK, target, FNM_EXTMATCH) == 0)
            links = ctl_text(c, "%s -%s", links, places[i]);
    }
    return links;
}

/* Both ProtectHome= and ProtectSystem=strict name /home. Mounts below that do no harm. */
static bool has_shared_home(struct ctl *c)
{
    static const char *const tables[] = {MOUNTS_PRESENT, "/etc/fstab"};

    for (size_t i = 0; i < ARRAY_LEN(tables); i++)
        for (const struct mounts_entry *m = mounts_read_table(&c->arena, tables[i]); m->path != NULL; m++)
            if (fnmatch("/home?(/)", m->path, FNM_EXTMATCH) == 0 && fnmatch(SHARE_TYPES, m->type, FNM_EXTMATCH) == 0)
                return true;
    return false;
}

const char *sandbox_of_member(struct ctl *c)
{
    return ctl_text(c, "ProtectSystem=full\nReadWritePaths=-" MANAGED_DIR "%s\n%s", links_to_keep_writable(c),
                    has_shared_home(c) ? VISIBLE_HOME : "");
}

const char *sandbox_of_gateway(struct ctl *c)
{
    return has_shared_home(c) ? "\n[Service]\nProtectSystem=full\n" VISIBLE_HOME : "";
}
