/* A member's command line, which /debug/vars shows. Settings from the environment or a file are not visible. */
#include <yajl/yajl_tree.h>

#include "client/ctl/adopt/adopt.h"

/* The value if words[0] sets the flag, as -name or --name; otherwise NULL. */
static const char *value_in(const yajl_val *words, size_t count, const char *name)
{
    const char *word = YAJL_GET_STRING(words[0]);
    const size_t len = strlen(name);

    if (word == NULL || word[0] != '-')
        return NULL;
    word += word[1] == '-' ? 2 : 1;
    if (strncmp(word, name, len) != 0 || (word[len] != '=' && word[len] != '\0'))
        return NULL;
    if (word[len] == '=')
        return word + len + 1;
    return count > 1 && YAJL_IS_STRING(words[1]) ? words[1]->u.string : "";
}

const char *adopt_flag(struct ctl *c, const struct patient *p, const char *name)
{
    const char *path[] = {"cmdline", NULL}, *found = NULL;
    yajl_val page = yajl_tree_parse(p->settings, NULL, 0);
    yajl_val words = page == NULL ? NULL : yajl_tree_get(page, path, yajl_t_array);

    for (size_t i = 1; words != NULL && i < words->u.array.len; i++) {
        const char *value = value_in(words->u.array.values + i, words->u.array.len - i, name);

        if (value != NULL)
            found = ctl_text(c, "%s", value);
    }
    yajl_tree_free(page);
    return found;
}

const char *adopt_refused_flags(struct ctl *c, const struct patient *p)
{
    static const char *const removed[] = {"discovery",
                                          "discovery-proxy",
                                          "enable-v2",
                                          "experimental-enable-v2v3",
                                          "proxy",
                                          "proxy-dial-timeout",
                                          "proxy-failure-wait",
                                          "proxy-read-timeout",
                                          "proxy-refresh-interval",
                                          "proxy-write-timeout"};
    const char *all = "";

    for (size_t i = 0; i < ARRAY_LEN(removed); i++) {
        if (adopt_flag(c, p, removed[i]) != NULL)
            all = ctl_text(c, "%s%s--%s", all, *all == '\0' ? "" : ", ", removed[i]);
    }
    return all;
}
