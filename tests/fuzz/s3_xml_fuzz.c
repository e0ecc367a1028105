/* The XML of an S3 server. Every element that is reported has a path, and a document that was accepted is refused when
 * it is cut off inside its root element: a part of a listing must never pass for the whole. */
#include <stdlib.h>

#include "server/backup/s3/s3_private.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

struct seen {
    size_t document_bytes, elements;
};

static void take_element(void *ctx, const char *path, const char *text)
{
    struct seen *s = ctx;

    if (*path == '\0' || strlen(text) > s->document_bytes)
        abort();
    s->elements++;
}

/* A prefix may be a document only if all that is missing comes after the root element. */
static void check_prefix(struct bytes prefix, size_t elements)
{
    struct seen part = {prefix.len, 0};

    if (s3_xml_read(prefix, take_element, &part) == OK && part.elements != elements)
        abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct seen whole = {size, 0};

    if (s3_xml_read(bytes_of(data, size), take_element, &whole) != OK)
        return 0;
    if (whole.elements == 0)
        abort();
    for (size_t len = 0; len < size; len += size / 8 + 1)
        check_prefix(bytes_of(data, len), whole.elements);
    return 0;
}
