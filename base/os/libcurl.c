#include "base/os/libcurl.h"

#include <dlfcn.h>

bool libcurl_load(struct libcurl *out)
{
    void *library = dlopen(LIBCURL_FILE, RTLD_NOW | RTLD_NODELETE);
    struct libcurl calls;
    bool has_all = true;

    if (library == NULL)
        return false;
#define LOAD(member, function) has_all &= (*(void **)(void *)&calls.member = dlsym(library, #function)) != NULL;
    LIBCURL_CALLS(LOAD)
#undef LOAD
    dlclose(library);
    if (!has_all || calls.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        return false;
    *out = calls;
    return true;
}
