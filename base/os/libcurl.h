/* libcurl -- loads libcurl when it is first needed. Linking it would load some twenty more libraries at every start, which
 * takes longer than most commands. A static program has base/platform/static_libcurl.c for dlopen(). */
#ifndef ORLOP_BASE_OS_LIBCURL_H
#define ORLOP_BASE_OS_LIBCURL_H

#include <curl/curl.h>
#include <stdbool.h>

#define LIBCURL_FILE "libcurl.so.4"

/* the member, and the function in libcurl */
#define LIBCURL_CALLS(X)                                                                                               \
    X(global_init, curl_global_init)                                                                                   \
    X(version_info, curl_version_info)                                                                                 \
    X(init, curl_easy_init)                                                                                            \
    X(reset, curl_easy_reset)                                                                                          \
    X(setopt, curl_easy_setopt)                                                                                        \
    X(perform, curl_easy_perform)                                                                                      \
    X(getinfo, curl_easy_getinfo)                                                                                      \
    X(cleanup, curl_easy_cleanup)                                                                                      \
    X(strerror, curl_easy_strerror)                                                                                    \
    X(slist_append, curl_slist_append)                                                                                 \
    X(slist_free_all, curl_slist_free_all)

/* These are NULL with a libcurl before 7.62, such as RHEL 8's. Only orlopctl calls them. */
#define LIBCURL_URL_CALLS(X)                                                                                           \
    X(url, curl_url)                                                                                                   \
    X(url_set, curl_url_set)                                                                                           \
    X(url_get, curl_url_get)                                                                                           \
    X(url_cleanup, curl_url_cleanup)                                                                                   \
    X(free_text, curl_free)

struct libcurl {
#define LIBCURL_MEMBER(member, function) __typeof__(&(function)) member;
    LIBCURL_CALLS(LIBCURL_MEMBER)
    LIBCURL_URL_CALLS(LIBCURL_MEMBER)
#undef LIBCURL_MEMBER
};

/* It stays loaded. False: it is not installed, or cannot be initialized. */
bool libcurl_load(struct libcurl *out);

#endif
