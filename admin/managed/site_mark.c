#include "admin/managed/site_mark.h"

#include <string.h>

#include "base/encoding/text.h"
#include "base/os/whole_file.h"

#define FORMAT "1 "

const char *site_mark_text(struct arena *a, const char *cluster_token)
{
    return text_printf(a, FORMAT "%s\n", text_sha256(a, bytes_str(cluster_token)));
}

enum site_mark site_mark_read(struct arena *a, const char *member, const char *cluster_token)
{
    const char *ours = site_mark_text(a, cluster_token);
    const char *found = whole_file_text(a, text_printf(a, "%s/" SITE_MARK_NAME, member));

    if (found == NULL || text_after(found, FORMAT) == NULL || strlen(found) != strlen(ours))
        return SITE_MARK_NONE;
    return strcmp(found, ours) == 0 ? SITE_MARK_OURS : SITE_MARK_FOREIGN;
}
