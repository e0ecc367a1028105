#include "server/rpc/io/io_loop_tokens.h"

void io_loop_tokens_init(struct io_loop_tokens *t, uint64_t ttl_ms)
{
    *t = (struct io_loop_tokens){.tell_ms = UINT64_MAX};
    auth_tokens_init(&t->known, ttl_ms < IO_LOOP_TOKEN_TTL_MIN_MS ? 0 : ttl_ms / 2);
}

void io_loop_tokens_deinit(struct io_loop_tokens *t)
{
    auth_tokens_deinit(&t->known);
    u64_map_deinit(&t->used_once);
    buf_deinit(&t->used);
}

/* The offset of the log index in a token. The main loop has validated the token, so it has one. */
static size_t index_at(struct bytes token)
{
    size_t at = token.len;

    while (at > 0 && token.data[at - 1] != '.')
        at--;
    return at;
}

static uint64_t index_of(struct bytes token)
{
    uint64_t index = 0;

    for (size_t i = index_at(token); i < token.len; i++)
        index = 10 * index + (uint64_t)(token.data[i] - '0');
    return index;
}

void io_loop_tokens_learn(struct io_loop_tokens *t, struct bytes token, struct bytes user, uint64_t revision,
                          const struct auth_state *s, uint64_t now_ms)
{
    size_t letters_len = index_at(token) - 1; /* without the dot */
    struct buf texts = {0};

    if (t->known.ttl_ms == 0 || auth_tokens_find(&t->known, token, s, now_ms).len > 0)
        return;
    buf_append(&texts, token.data, letters_len);
    buf_append_byte(&texts, 0);
    buf_append_bytes(&texts, user);
    buf_append_byte(&texts, 0);
    auth_tokens_add(&t->known, (const char *)texts.data, index_of(token), (const char *)texts.data + letters_len + 1,
                    revision, now_ms);
    buf_deinit(&texts);
}

static void note_use(struct io_loop_tokens *t, struct bytes token, uint64_t now_ms)
{
    uint64_t index = index_of(token);

    if (u64_map_get(&t->used_once, index) != NULL)
        return;
    u64_map_set(&t->used_once, index, t);
    buf_append_bytes(&t->used, token);
    buf_append_byte(&t->used, ' ');
    if (t->tell_ms == UINT64_MAX)
        t->tell_ms = now_ms + IO_LOOP_TOKEN_REPORT_MS;
}

struct bytes io_loop_tokens_find(struct io_loop_tokens *t, struct bytes token, const struct auth_state *s,
                                 uint64_t now_ms)
{
    struct bytes user = auth_tokens_find(&t->known, token, s, now_ms);

    if (user.len > 0)
        note_use(t, token, now_ms);
    return user;
}

struct buf io_loop_tokens_take_used(struct io_loop_tokens *t, uint64_t now_ms)
{
    if (now_ms < t->tell_ms)
        return (struct buf){0};
    t->tell_ms = UINT64_MAX;
    t->known.generation++; /* invalidates cached callers, so each next use passes io_loop_tokens_find() */
    u64_map_deinit(&t->used_once);
    return buf_take(&t->used);
}

bool io_loop_tokens_next(struct bytes *used, struct bytes *token)
{
    const uint8_t *end = used->len == 0 ? NULL : memchr(used->data, ' ', used->len);

    if (end == NULL)
        return false;
    *token = bytes_of(used->data, (size_t)(end - used->data));
    *used = bytes_of(end + 1, used->len - token->len - 1);
    return true;
}
