#include "server/config/redact.h"

#include <strings.h>

#include "base/buf.h"

static const char hidden[] = "******";

static bool mentions(struct bytes name, const char *word)
{
    const size_t len = strlen(word);

    for (size_t i = 0; i + len <= name.len; i++)
        if (strncasecmp((const char *)name.data + i, word, len) == 0)
            return true;
    return false;
}

/* scheme://user:password@host. A password may hold any character, so it ends at the last '@' before the next URL. */
static void append_urls(struct buf *out, const char *text)
{
    for (const char *scheme; (scheme = strstr(text, "://")) != NULL;) {
        const char *user = scheme + 3, *next = strstr(user, "://");
        const char *at = memrchr(user, '@', next == NULL ? strlen(user) : (size_t)(next - user));
        const char *colon = user + strcspn(user, ":/@");
        const bool has_password = at != NULL && *colon == ':' && colon < at;

        buf_append(out, text, (size_t)((has_password ? colon + 1 : user) - text));
        buf_append_str(out, has_password ? hidden : "");
        text = has_password ? at : user;
    }
    buf_append_str(out, text);
}

const char *redact_value(struct arena *arena, struct bytes name, const char *value)
{
    const char *colon = strchr(value, ':');
    struct buf b = {0};

    if (*value == '\0')
        return value;
    if (mentions(name, "passw") || mentions(name, "secret"))
        return hidden;
    if (mentions(name, "user") && colon != NULL)
        buf_printf(&b, "%.*s:%s", (int)(colon - value), value, hidden);
    else
        append_urls(&b, value);
    return arena_take_text(arena, &b);
}

const char *redact_assignment(struct arena *arena, const char *text)
{
    const size_t len = strcspn(text, "=");
    struct buf b = {0};

    if (text[len] == '\0')
        return text;
    buf_printf(&b, "%.*s=%s", (int)len, text, redact_value(arena, bytes_of(text, len), text + len + 1));
    return arena_take_text(arena, &b);
}

static bool may_take_next_argument(const char *argument)
{
    return argument[0] == '-' && strchr(argument, '=') == NULL;
}

const char *const *redact_arguments(struct arena *arena, const char *const *arguments, size_t count)
{
    const char **shown = arena_alloc(arena, (count + 1) * sizeof *shown);

    for (size_t i = 0; i < count; i++) {
        const char *flag = i > 0 && may_take_next_argument(arguments[i - 1]) ? arguments[i - 1] : "";

        shown[i] = redact_value(arena, bytes_str(flag), arguments[i]);
        if (shown[i][0] == '-')
            shown[i] = redact_assignment(arena, shown[i]);
    }
    return shown;
}
