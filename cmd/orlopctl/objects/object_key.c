#include "cmd/orlopctl/objects/object_key.h"

struct bytes object_key_take_word(struct bytes *key)
{
    const uint8_t *slash = key->len == 0 ? NULL : memrchr(key->data, '/', key->len);
    const struct bytes word = slash == NULL ? *key : bytes_of(slash + 1, (size_t)(key->data + key->len - slash - 1));

    key->len = slash == NULL ? 0 : (size_t)(slash - key->data);
    return word;
}

struct bytes object_key_take_resource(struct bytes *key, bool is_namespaced)
{
    object_key_take_word(key);
    if (is_namespaced)
        object_key_take_word(key);
    return object_key_take_word(key);
}

bool object_key_has_namespace(const struct readable *r)
{
    return tree_text(tree_get(r->tree, "metadata"), "namespace").len > 0;
}

/* Only a group with a dot is ever part of a key. */
static bool is_group_of(const struct readable *r, struct bytes word)
{
    struct bytes group = tree_text(r->tree, "apiVersion");

    object_key_take_word(&group);
    return memchr(word.data, '.', word.len) != NULL && (r->kind != READABLE_OBJECT || bytes_eq(word, group));
}

/* A resource has two words if the first is the object's group, or "services". */
static struct bytes before_resource(struct bytes key, const struct readable *r, bool is_namespaced)
{
    struct bytes shorter, word;

    object_key_take_resource(&key, is_namespaced);
    shorter = key;
    word = object_key_take_word(&shorter);
    return shorter.len > 0 && (is_group_of(r, word) || bytes_eq(word, BYTES_LIT("services"))) ? shorter : key;
}

struct bytes object_key_prefix(struct bytes key, const struct readable *r)
{
    struct bytes shortest;

    if (r->kind == READABLE_OTHER || r->kind == READABLE_JSON)
        return (struct bytes){0};
    if (r->kind == READABLE_OBJECT)
        return before_resource(key, r, object_key_has_namespace(r));
    shortest = before_resource(key, r, true);
    return shortest.len > 0 ? shortest : before_resource(key, r, false);
}
