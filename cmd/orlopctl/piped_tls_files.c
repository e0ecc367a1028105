#include "cmd/orlopctl/piped_tls_files.h"

#include <errno.h>
#include <sys/mman.h>
#include <sys/stat.h>

#include "base/os/whole_file.h"
#include "base/tls/pem_file.h"

static bool is_pipe(const char *path)
{
    struct stat file;

    return stat(path, &file) == 0 && S_ISFIFO(file.st_mode);
}

/* Returns the copy's path. Programs that orlopctl starts do not inherit it. */
static const char *copy_to_memory(struct ctl *c, const char *flag, const char *path)
{
    const struct bytes content = whole_file_read(&c->arena, path, PEM_FILE_BYTES_MAX);
    const int copy = content.data == NULL ? -1 : memfd_create(flag, MFD_CLOEXEC);

    if (copy < 0 || !whole_file_write_all(copy, content))
        ctl_fail(CTL_BAD_ARGUMENTS, "cannot read --%s %s: %s", flag, path, strerror(errno));
    if (content.len == 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "cannot read --%s %s: nothing was written to this pipe", flag, path);
    return ctl_text(c, "/proc/self/fd/%d", copy);
}

void piped_tls_files_keep(struct ctl *c)
{
    static const char *const flags[] = {"cacert", "cert", "key"};

    for (size_t i = 0; i < ARRAY_LEN(flags); i++) {
        const char *path = line_text(&c->line, flags[i]), *copy;

        if (!is_pipe(path))
            continue;
        copy = copy_to_memory(c, flags[i], path);
        for (size_t k = i; k < ARRAY_LEN(flags); k++) /* one pipe may hold a certificate and its key */
            if (strcmp(line_text(&c->line, flags[k]), path) == 0)
                line_set(&c->line, flags[k], copy);
    }
}
