/* A DNS response gives either records whose hosts are valid in a URL, or an error. */
#include <ctype.h>
#include <stdlib.h>

#include "base/os/srv.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check(const struct srv_record *r)
{
    if (*r->host == '\0' || r->port == 0)
        abort();
    for (const char *p = r->host; *p != '\0'; p++)
        if (!isalnum((unsigned char)*p) && strchr("-_.", *p) == NULL)
            abort();
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct srv_record *records;
    struct arena arena = {0};
    size_t count;

    if (srv_decode(&arena, bytes_of(data, size), &records, &count) == OK)
        for (size_t i = 0; i < count; i++)
            check(&records[i]);
    arena_deinit(&arena);
    return 0;
}
