/* A static program cannot load libcurl, so it links this replacement for dlopen(), which libcurl_load() calls. It resolves
 * only libcurl's symbols, so OpenSSL loads no modules either. */
#include <dlfcn.h>
#include <stdint.h>
#include <string.h>

#include "base/err.h"
#include "base/os/libcurl.h"

static const struct {
    const char *name;
    void (*function)(void);
} functions[] = {
#define LINKED(member, name) {#name, (void (*)(void))(name)},
    LIBCURL_CALLS(LINKED) LIBCURL_URL_CALLS(LINKED)
#undef LINKED
};

void *dlopen(const char *file, int mode)
{
    (void)mode;
    return file != NULL && strcmp(file, LIBCURL_FILE) == 0 ? (void *)(uintptr_t)functions : NULL;
}

void *dlsym(void *restrict library, const char *restrict name)
{
    (void)library;
    for (size_t i = 0; i < ARRAY_LEN(functions); i++)
        if (strcmp(functions[i].name, name) == 0)
            return (void *)functions[i].function;
    return NULL;
}

int dlclose(void *library)
{
    (void)library;
    return 0;
}

char *dlerror(void)
{
    static char text[] = "a statically linked program cannot load libraries";
    return text;
}
