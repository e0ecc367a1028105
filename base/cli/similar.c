#include "base/cli/similar.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

enum { WORD_MAX = 32, FAR = 3 };

static size_t least(size_t a, size_t b)
{
    return a < b ? a : b;
}

/* How many letters must be put in, left out, changed or swapped with their neighbour to make one of
 * the other. */
static size_t distance(const char *a, const char *b)
{
    size_t a_len = strlen(a), b_len = strlen(b), d[WORD_MAX + 1][WORD_MAX + 1];

    if (a_len > WORD_MAX || b_len > WORD_MAX)
        return SIZE_MAX;
    for (size_t i = 0; i <= a_len; i++) {
        for (size_t j = 0; j <= b_len; j++) {
            if (i == 0 || j == 0) {
                d[i][j] = i + j;
                continue;
            }
            d[i][j] = least(least(d[i - 1][j], d[i][j - 1]) + 1, d[i - 1][j - 1] + (a[i - 1] != b[j - 1]));
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                d[i][j] = least(d[i][j], d[i - 2][j - 2] + 1);
        }
    }
    return d[a_len][b_len];
}

/* A beginning is near, and so is more than the name: `delete` means `del`. In a word of two letters
 * one may be wrong. Unix says `ls` and `rm` for two of our words. */
static bool is_near(const char *typed, const char *word, size_t *away)
{
    size_t typed_len = strlen(typed);
    const char *meant = strcmp(typed, "ls") == 0 ? "list" : strcmp(typed, "rm") == 0 ? "remove" : "";

    *away = strncmp(typed, word, least(typed_len, strlen(word))) == 0 || strcmp(meant, word) == 0
                ? 0
                : distance(typed, word);
    return typed_len > 0 && *away < (typed_len > 2 ? FAR : 2);
}

void similar_offer(struct similar *s, const char *word, const char *name)
{
    size_t away, at = s->count;

    if (!is_near(s->typed, word, &away))
        return;
    while (at > 0 && s->distances[at - 1] > away)
        at--;
    if (at == SIMILAR_MAX)
        return;
    if (s->count < SIMILAR_MAX)
        s->count++;
    memmove(s->names + at + 1, s->names + at, (s->count - at - 1) * sizeof *s->names);
    memmove(s->distances + at + 1, s->distances + at, (s->count - at - 1) * sizeof *s->distances);
    s->names[at] = name;
    s->distances[at] = away;
}

void similar_ask(const struct similar *s, const char *mark, char *why, size_t why_size)
{
    size_t len = strlen(why);

    for (size_t i = 0; i < s->count && len < why_size; i++)
        len += (size_t)snprintf(why + len, why_size - len, "%s\t%s%s\n", i == 0 ? "\n\nDid you mean this?\n" : "", mark,
                                s->names[i]);
}
