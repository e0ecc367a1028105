/* The resource attributes, which describe the process that sends the traces. */
#include <ctype.h>
#include <stdlib.h>

#include "base/url.h"
#include "server/tracing/tracing_private.h"

static void set_attribute(Otlp__Resource *r, struct arena *arena, struct bytes key, struct bytes value)
{
    Otlp__Attribute *a = arena_alloc(arena, sizeof *a);
    size_t at = 0;

    otlp__attribute__init(a);
    a->key = (char *)tracing_utf8(arena, key).data;
    a->value = arena_alloc(arena, sizeof *a->value);
    otlp__value__init(a->value);
    a->value->value_case = OTLP__VALUE__VALUE_TEXT;
    a->value->text = tracing_utf8(arena, value);
    while (at < r->n_attributes && strcmp(r->attributes[at]->key, a->key) != 0)
        at++;
    r->attributes[at] = a;
    r->n_attributes += at == r->n_attributes;
}

static struct bytes trimmed(const char *from, const char *to)
{
    while (from < to && isspace((unsigned char)*from))
        from++;
    while (to > from && isspace((unsigned char)to[-1]))
        to--;
    return bytes_of(from, (size_t)(to - from));
}

static struct bytes percent_decoded(struct arena *arena, struct bytes text)
{
    uint8_t *out = arena_alloc(arena, text.len + 1);

    return bytes_of(out, url_unescape(text, out));
}

/* "key=value,key=value" */
static void set_attributes(Otlp__Resource *r, struct arena *arena, const char *list, struct logger *logger)
{
    while (*list != '\0') {
        const char *end = list + strcspn(list, ","), *equals = list + strcspn(list, "=,");

        if (equals < end && trimmed(list, equals).len > 0)
            set_attribute(r, arena, trimmed(list, equals), percent_decoded(arena, trimmed(equals + 1, end)));
        else if (trimmed(list, end).len > 0)
            log_warn(logger, "ignoring an entry of OTEL_RESOURCE_ATTRIBUTES that is not key=value",
                     F_STR("entry", (const char *)tracing_utf8(arena, trimmed(list, end)).data));
        list = end + (*end == ',');
    }
}

Otlp__Resource *tracing_resource(const struct config *c, struct logger *logger, struct arena *arena)
{
    const char *variable = getenv("OTEL_RESOURCE_ATTRIBUTES"), *list = variable == NULL ? "" : variable;
    Otlp__Resource *r = arena_alloc(arena, sizeof *r);
    size_t count_max = 3; /* the first entry, and the two flags */

    for (const char *at = list; *at != '\0'; at++)
        count_max += *at == ',';
    otlp__resource__init(r);
    r->attributes = arena_alloc(arena, count_max * sizeof(Otlp__Attribute *));
    set_attributes(r, arena, list, logger);
    set_attribute(r, arena, BYTES_LIT("service.name"), bytes_str(c->distributed_tracing_service_name));
    if (*c->distributed_tracing_instance_id != '\0')
        set_attribute(r, arena, BYTES_LIT("service.instance.id"), bytes_str(c->distributed_tracing_instance_id));
    return r;
}
