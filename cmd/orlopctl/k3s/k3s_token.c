#include "cmd/orlopctl/k3s/k3s_token.h"

#include <errno.h>

#include "base/os/whole_file.h"
#include "cmd/orlopctl/host/store.h"

/* A full token is K10HASH::USER:PASSWORD. */
const char *k3s_token_password(const char *token)
{
    const char *user = text_after(token, "K10") == NULL ? NULL : strstr(token, "::");
    const char *colon = user == NULL ? NULL : strchr(user + 2, ':');

    return colon == NULL ? token : colon + 1;
}

bool k3s_same_password(const char *token, const char *other)
{
    return strcmp(k3s_token_password(token), k3s_token_password(other)) == 0;
}

bool k3s_token_is_overridden(const struct k3s *k, const char *token)
{
    return *k->given_token != '\0' && !k->keeps_token_file && !k3s_same_password(k->given_token, token);
}

static const char *hash_of(struct arena *a, const char *token)
{
    return text_printf(a, "%.*s", K3S_TOKEN_HASH_LEN, text_sha256(a, bytes_str(k3s_token_password(token))));
}

const char *k3s_token_key(struct arena *a, const char *token)
{
    return text_printf(a, K3S_BOOTSTRAP "%s", hash_of(a, token));
}

static bool opens(struct arena *a, const char *token, const char *keys)
{
    return *token != '\0' && strstr(keys, k3s_token_key(a, token)) != NULL;
}

/* The cluster may never have learnt of a token that a restore has displaced. */
static const char *token_set_aside(struct arena *a, const struct k3s *k, const char *keys)
{
    for (char **path = local_glob_in(a, k->server_dir, "/token.aside-*"); *path != NULL; path++) {
        const char *token = text_trim(text_printf(a, "%s", whole_file_text(a, *path) ?: ""));

        if (opens(a, token, keys))
            return token;
    }
    return NULL;
}

const char *k3s_token_for(const struct managed *m, const struct k3s *k, const char *keys)
{
    const char *const present[] = {m->shared.k3s_token, k->used_token, k->given_token};

    for (size_t i = 0; i < ARRAY_LEN(present); i++)
        if (opens(m->arena, present[i], keys))
            return present[i];
    SHARED_EACH(e, &m->shared, SHARED_K3S_OLD_TOKEN)
        if (opens(m->arena, e->value, keys))
            return e->value;
    return token_set_aside(m->arena, k, keys);
}

/* A backup from before a rotation needs the old token. */
bool k3s_token_replace(struct shared_state *s, const char *token)
{
    const char *old = s->k3s_token;

    if (!k3s_same_password(old, token))
        shared_set(s, text_printf(s->arena, SHARED_K3S_OLD_TOKEN "%s", hash_of(s->arena, old)), old);
    shared_set(s, SHARED_K3S_TOKEN, token);
    return !k3s_same_password(old, token);
}

void k3s_token_take(struct ctl *c, struct managed *m)
{
    const char *path = line_text(&c->line, "k3s-token-file"), *text = whole_file_text(&c->arena, path), *keys, *why;
    const char *token = text_trim(text_printf(&c->arena, "%s", text ?: ""));

    if (*token == '\0' || strpbrk(token, "\r\n") != NULL)
        ctl_fail(CTL_BAD_ARGUMENTS, "cannot read a token from %s: %s", path,
                 text == NULL ? strerror(errno) : "expected one line");
    keys = store_keys(c, m, K3S_BOOTSTRAP, &why);
    if (keys == NULL)
        ctl_fail(CTL_ERROR, "nothing was changed: cannot check the token against k3s's data: %s", why);
    if (*keys != '\0' && !opens(&c->arena, token, keys))
        ctl_fail(CTL_ERROR,
                 "nothing was changed: the token in %s does not open k3s's data. Use the file server/token of the "
                 "server on which `k3s token rotate` has run",
                 path);
    k3s_token_replace(&m->shared, token);
}

/* A recovery goes on without the token, because the operator may still find it. */
void k3s_token_match(struct setup *s, const struct k3s *k, const char *keys)
{
    const char *token = k3s_token_for(&s->m, k, keys);

    if (token != NULL)
        k3s_token_replace(&s->m.shared, token);
    else if (*keys == '\0' && k->external != NULL)
        ctl_fail(CTL_ERROR, "%s has no key below " K3S_BOOTSTRAP ", so k3s has never used that store", k->external);
    else if (k->external != NULL)
        ctl_fail(CTL_ERROR,
                 "k3s's token does not open the data in %s. Check that this k3s has used that store, and put the token "
                 "of that data into %s/token",
                 k->external, k->server_dir);
    else if (*keys != '\0' && k->db != NULL)
        ctl_fail(CTL_ERROR,
                 "%s/token does not open k3s's data; copy it from the server on which `k3s token rotate` has run",
                 k->server_dir);
    else if (*keys != '\0')
        fputs("Warning: no known server token opens k3s's data, so k3s cannot start. Pass the token of that time to "
              "`orlopctl settings set --k3s-token-file`.\n",
              stderr);
}
