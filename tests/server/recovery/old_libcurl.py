"""A backup to a bucket needs only the functions of libcurl that it calls."""
from testlib import ORLOPUTL, Bucket, expect, preloaded, run, test

WITHOUT_URL_API = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <string.h>

void *dlsym(void *library, const char *name)
{
    void *(*next)(void *, const char *) = dlvsym(RTLD_NEXT, "dlsym", "GLIBC_2.34");

    return strncmp(name, "curl_url", strlen("curl_url")) == 0 ? NULL : next(library, name);
}
"""


@test
def a_bucket_works_with_a_libcurl_before_7_62() -> None:
    bucket = Bucket()
    run(ORLOPUTL, "backup", "init", f"--target={bucket.target}", env=bucket.env | preloaded(WITHOUT_URL_API))
    expect(bucket.counts.total() > 0, "the bucket got no request")
