#include "base/xxh3.h"

#define XXH_INLINE_ALL /* only its header is needed */
#include <assert.h>
#include <xxhash.h>

/* struct xxh3 is an opaque alias for the library's state. */
static XXH3_state_t *state(struct xxh3 *x)
{
    return (XXH3_state_t *)x;
}

struct xxh3 *xxh3_new(void)
{
    XXH3_state_t *s = XXH3_createState();

    assert(s != NULL);
    XXH3_128bits_reset(s);
    return (struct xxh3 *)s;
}

void xxh3_add(struct xxh3 *x, struct bytes in)
{
    XXH3_128bits_update(state(x), in.data, in.len);
}

void xxh3_finish(struct xxh3 *x, uint8_t out[16])
{
    XXH128_canonical_t bytes;

    XXH128_canonicalFromHash(&bytes, XXH3_128bits_digest(state(x)));
    memcpy(out, bytes.digest, sizeof bytes.digest);
    xxh3_free(x);
}

void xxh3_free(struct xxh3 *x)
{
    XXH3_freeState(state(x));
}
