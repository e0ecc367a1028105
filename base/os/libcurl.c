#include "base/os/libcurl.h"

#include <dlfcn.h>

bool libcurl_load(struct libcurl *out)
{
    void *library = dlopen(LIBCURL_FILE, RTLD_NOW | RTLD_NODELETE);
    struct libcurl calls;
    bool has_all = true;

    if (library == NULL)
        return false;
#define LOAD(member, function)    *(void **)(void *)&calls.member = dlsym(library, #function);
#define REQUIRE(member, function) has_all &= calls.member != NULL;
    LIBCURL_CALLS(LOAD)
    LIBCURL_URL_CALLS(LOAD)
    LIBCURL_CALLS(REQUIRE)
#undef LOAD
#undef REQUIRE
    dlclose(library);
    if (!has_all || calls.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        return false;
    *out = calls;
    return true;
}
