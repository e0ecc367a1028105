/* A client's frames give the same result whether they arrive whole or in pieces, and no message exceeds the limit. */
#include <stdlib.h>

#include "server/net/codec/websocket.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { MESSAGE_BYTES_MAX = 200 };

static void run(struct bytes in, size_t piece, struct buf *seen)
{
    struct websocket w = {.message_bytes_max = MESSAGE_BYTES_MAX};
    enum websocket_event event = WEBSOCKET_WAITS;

    while (in.len > 0 && event != WEBSOCKET_ENDS) {
        size_t n = in.len < piece ? in.len : piece;

        websocket_input(&w, bytes_of(in.data, n));
        in = bytes_of(in.data + n, in.len - n);
        while ((event = websocket_next(&w, seen)) == WEBSOCKET_MESSAGE) {
            if (w.message.len > MESSAGE_BYTES_MAX)
                abort();
            websocket_append_text(seen, buf_bytes(&w.message));
        }
    }
    websocket_deinit(&w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf whole = {0}, pieces = {0};

    if (size < 2)
        return 0;
    run(bytes_of(data + 1, size - 1), size, &whole);
    run(bytes_of(data + 1, size - 1), data[0] % 8 + 1, &pieces);
    if (!bytes_eq(buf_bytes(&whole), buf_bytes(&pieces)))
        abort();
    buf_deinit(&whole);
    buf_deinit(&pieces);
    return 0;
}
