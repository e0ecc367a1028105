#include "server/auth/auth_tokens.h"

#include <openssl/crypto.h>

#include "base/mem.h"

struct auth_token {
    struct list link;
    uint64_t index, revision, until_ms;
    uint64_t good_at;           /* the last auth revision at which it was found valid; 0: none */
    struct bytes letters, user; /* stored consecutively in `text` */
    uint8_t text[];
};

void auth_tokens_init(struct auth_tokens *t, uint64_t ttl_ms)
{
    *t = (struct auth_tokens){.ttl_ms = ttl_ms};
    list_init(&t->by_use);
}

static void drop(struct auth_tokens *t, struct auth_token *token)
{
    t->generation++;
    u64_map_remove(&t->by_index, token->index);
    list_remove(&token->link);
    mem_free(token);
}

static struct auth_token *oldest(const struct auth_tokens *t)
{
    return list_empty(&t->by_use) ? NULL : LIST_ENTRY(t->by_use.next, struct auth_token, link);
}

void auth_tokens_deinit(struct auth_tokens *t)
{
    while (t->by_use.next != NULL && oldest(t) != NULL)
        drop(t, oldest(t));
    u64_map_deinit(&t->by_index);
}

static void drop_expired(struct auth_tokens *t, uint64_t now_ms)
{
    struct auth_token *old;

    while ((old = oldest(t)) != NULL && now_ms >= old->until_ms)
        drop(t, old);
}

void auth_tokens_add(struct auth_tokens *t, const char *letters, uint64_t index, const char *user, uint64_t revision,
                     uint64_t now_ms)
{
    size_t letters_len = strlen(letters), user_len = strlen(user);
    struct auth_token *token = mem_alloc(sizeof *token + letters_len + user_len);

    drop_expired(t, now_ms);
    if (t->by_index.count >= AUTH_TOKENS_MAX)
        drop(t, oldest(t));
    *token = (struct auth_token){.index = index, .revision = revision, .until_ms = now_ms + t->ttl_ms};
    memcpy(token->text, letters, letters_len);
    memcpy(token->text + letters_len, user, user_len);
    token->letters = bytes_of(token->text, letters_len);
    token->user = bytes_of(token->text + letters_len, user_len);
    list_add_tail(&t->by_use, &token->link);
    u64_map_set(&t->by_index, index, token);
}

/* Parses "letters.index", where the index has no leading zeros. Returns the index; 0: malformed. */
static uint64_t split(struct bytes token, struct bytes *letters)
{
    const uint8_t *dot = token.len == 0 ? NULL : memchr(token.data, '.', token.len);
    const uint8_t *at = dot == NULL ? NULL : dot + 1, *end = token.data + token.len;
    uint64_t index = 0;

    if (at == NULL || at == end || *at == '0' || end - at > 19)
        return 0;
    for (; at < end; at++) {
        if (*at < '0' || *at > '9')
            return 0;
        index = 10 * index + (uint64_t)(*at - '0');
    }
    *letters = bytes_of(token.data, (size_t)(dot - token.data));
    return index;
}

/* Every change that invalidates a token advances the auth revision, so most calls need not look up the user. */
static bool is_void(struct auth_token *token, const struct auth_state *s)
{
    const struct auth_user *u;

    if (token->good_at == s->revision)
        return false;
    u = auth_state_user(s, token->user);
    if (u == NULL || u->password_since > token->revision || s->disabled_since > token->revision)
        return true;
    token->good_at = s->revision;
    return false;
}

bool auth_tokens_use(struct auth_tokens *t, struct auth_token *token, uint64_t now_ms)
{
    uint64_t until_ms = now_ms + t->ttl_ms;

    if (now_ms >= token->until_ms)
        return false;
    if (token->until_ms < until_ms) {
        token->until_ms = until_ms;
        list_remove(&token->link);
        list_add_tail(&t->by_use, &token->link);
    }
    return true;
}

struct auth_token *auth_tokens_get(struct auth_tokens *t, struct bytes text, const struct auth_state *s,
                                   uint64_t now_ms)
{
    struct bytes letters = {0};
    uint64_t index = split(text, &letters);
    struct auth_token *token = index == 0 ? NULL : u64_map_get(&t->by_index, index);

    if (token == NULL || token->letters.len != letters.len ||
        CRYPTO_memcmp(token->letters.data, letters.data, letters.len) != 0)
        return NULL;
    if (!is_void(token, s) && auth_tokens_use(t, token, now_ms))
        return token;
    drop(t, token);
    return NULL;
}

struct bytes auth_tokens_find(struct auth_tokens *t, struct bytes text, const struct auth_state *s, uint64_t now_ms)
{
    const struct auth_token *token = auth_tokens_get(t, text, s, now_ms);

    return token == NULL ? (struct bytes){0} : token->user;
}
