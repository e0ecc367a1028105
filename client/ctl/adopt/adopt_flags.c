/* A member's command line, which /debug/vars shows. Settings from the environment or a file are not visible. */

#include "base/json/read.h"
#include "client/ctl/adopt/adopt.h"

/* The value if the word at `index` sets the flag, as -name or --name; otherwise NULL. */
static const char *value_in(const struct json_object *words, size_t index, const char *name)
{
    const char *word = json_as_text(json_at(words, index)), *next = json_as_text(json_at(words, index + 1));
    const size_t len = strlen(name);

    if (word == NULL || word[0] != '-')
        return NULL;
    word += word[1] == '-' ? 2 : 1;
    if (strncmp(word, name, len) != 0 || (word[len] != '=' && word[len] != '\0'))
        return NULL;
    if (word[len] == '=')
        return word + len + 1;
    return next != NULL ? next : "";
}

const char *adopt_flag(struct ctl *c, const struct patient *p, const char *name)
{
    struct json_object *page = json_read(bytes_str(p->settings));
    const struct json_object *words = json_get(page, "cmdline");
    const char *found = NULL;

    for (size_t i = 1; i < json_count(words); i++) {
        const char *value = value_in(words, i, name);

        if (value != NULL)
            found = ctl_text(c, "%s", value);
    }
    json_read_free(page);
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
