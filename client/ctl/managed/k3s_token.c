/* k3s's server token. */
#include "client/ctl/managed/local.h"

#include <errno.h>

#include "base/os/whole_file.h"

void k3s_token_take(struct ctl *c, struct managed *m)
{
    const char *path = line_text(&c->line, "k3s-token-file"), *text = whole_file_text(&c->arena, path);
    char **lines = text_split(&c->arena, text ?: "", "\r\n");

    if (lines[0] == NULL || lines[1] != NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "cannot read a token from %s: %s", path,
                 text == NULL ? strerror(errno) : "expected one line");
    shared_set(&m->shared, SHARED_K3S_TOKEN, text_trim(lines[0]));
}
