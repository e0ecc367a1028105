/* strings -- a put and a get for programs whose keys and values are strings. */
#include "base/mem.h"
#include "client/orlop_private.h"

enum orlop_code orlop_put_str(struct orlop_client *c, const char *key, const char *value)
{
    struct orlop_reply *r = orlop_call(orlop_put(c, orlop_str(key), orlop_str(value)));
    enum orlop_code code = orlop_code(r);

    orlop_reply_free(r);
    return code;
}

static enum orlop_code copy(struct orlop_bytes from, char **out)
{
    if (from.len > 0 && memchr(from.data, 0, from.len) != NULL)
        return ORLOP_FAILED_PRECONDITION;
    *out = mem_alloc(from.len + 1);
    if (from.len > 0)
        memcpy(*out, from.data, from.len);
    (*out)[from.len] = 0;
    return ORLOP_OK;
}

enum orlop_code orlop_get_str(struct orlop_client *c, const char *key, char **value)
{
    MEMORY_OF(c);
    struct orlop_reply *r = orlop_call(orlop_get(c, orlop_str(key)));
    enum orlop_code code = orlop_code(r);

    *value = NULL;
    if (code == ORLOP_OK)
        code = r->kv_count == 0 ? ORLOP_NOT_FOUND : copy(r->kvs[0].value, value);
    orlop_reply_free(r);
    return code;
}

void orlop_str_free(char *value)
{
    mem_free(value);
}
