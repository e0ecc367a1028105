#include "cmd/orlopctl/objects/tree.h"

#include <assert.h>

#include "base/json/scan.h"
#include "base/json/write.h"

struct tree *tree_new(struct arena *arena, enum tree_kind kind, struct bytes text)
{
    struct tree *t = arena_alloc(arena, sizeof *t);

    *t = (struct tree){.kind = kind, .text = text};
    return t;
}

void tree_add(struct tree *parent, struct bytes name, struct tree *child)
{
    child->name = name;
    child->next = NULL;
    *(parent->last == NULL ? &parent->first : &parent->last->next) = child;
    parent->last = child;
}

struct tree *tree_get(const struct tree *object, const char *name)
{
    struct tree *member = object == NULL ? NULL : object->first;

    while (member != NULL && !bytes_eq(member->name, bytes_str(name)))
        member = member->next;
    return member;
}

struct bytes tree_text(const struct tree *object, const char *name)
{
    const struct tree *member = tree_get(object, name);

    return member != NULL && member->kind == TREE_STRING ? member->text : (struct bytes){0};
}

struct tree *tree_take(struct tree *object, const char *name)
{
    struct tree *taken = NULL, *rest;

    if (object == NULL)
        return NULL;
    rest = object->first;
    object->first = object->last = NULL;
    while (rest != NULL) {
        struct tree *member = rest;

        rest = member->next;
        if (bytes_eq(member->name, bytes_str(name)))
            taken = member;
        else
            tree_add(object, member->name, member);
    }
    return taken;
}

size_t tree_count(const struct tree *parent)
{
    size_t count = 0;

    for (const struct tree *child = parent->first; child != NULL; child = child->next)
        count++;
    return count;
}

void tree_mask(struct arena *arena, struct tree *t)
{
    struct buf json = {0};

    tree_write(&json, t);
    *t = (struct tree){
        .kind = TREE_MASKED, .name = t->name, .text = arena_copy(arena, buf_bytes(&json)), .next = t->next};
    buf_deinit(&json);
}

/* --- reading ---------------------------------------------------------------------------------- */

static struct tree *node_of(struct arena *arena, const struct json_token *token)
{
    switch (token->kind) {
    case JSON_OBJECT:
        return tree_new(arena, TREE_OBJECT, (struct bytes){0});
    case JSON_ARRAY:
        return tree_new(arena, TREE_ARRAY, (struct bytes){0});
    case JSON_STRING:
        return tree_new(arena, TREE_STRING, arena_copy(arena, token->text));
    default:
        return tree_new(arena, TREE_LITERAL, token->source);
    }
}

struct tree *tree_parse(struct arena *arena, struct bytes text, size_t depth_max)
{
    struct tree holder = {0}, *open[TREE_DEPTH_MAX + 1] = {&holder};
    struct json_scanner s;
    struct json_token token;
    struct bytes name = {0};
    bool is_valid = true;

    assert(depth_max <= TREE_DEPTH_MAX);
    json_scan_init(&s, text);
    for (size_t depth = 0; is_valid && json_scan_next(&s, &token); depth = s.depth) {
        is_valid = token.flaw == JSON_FLAW_NONE && s.depth <= depth_max && arena->bytes <= TREE_BYTES_MAX;
        if (token.kind == JSON_NAME) {
            name = arena_copy(arena, token.text);
        } else if (is_valid && s.depth >= depth) {
            struct tree *node = node_of(arena, &token);

            tree_add(open[depth], name, node);
            name = (struct bytes){0};
            if (s.depth > depth)
                open[s.depth] = node;
        }
    }
    is_valid = is_valid && json_scan_is_whole(&s);
    json_scan_deinit(&s);
    return is_valid ? holder.first : NULL;
}

/* --- writing ---------------------------------------------------------------------------------- */

static void write_break(struct buf *out, bool indents, int depth)
{
    if (indents)
        buf_printf(out, "\n%*s", 2 * depth, "");
}

static void write_value(struct buf *out, const struct tree *t, bool indents, int depth)
{
    if (t->kind == TREE_LITERAL) {
        buf_append_bytes(out, t->text);
        return;
    }
    if (t->kind == TREE_STRING || t->kind == TREE_MASKED) {
        json_write_styled(out, NULL, t->kind == TREE_STRING ? t->text : BYTES_LIT(TREE_MASK), JSON_STYLE_TERMINAL);
        return;
    }
    buf_append_byte(out, t->kind == TREE_OBJECT ? '{' : '[');
    for (const struct tree *child = t->first; child != NULL; child = child->next) {
        write_break(out, indents, depth + 1);
        if (t->kind == TREE_OBJECT) {
            json_write_styled(out, NULL, child->name, JSON_STYLE_TERMINAL);
            buf_append_str(out, indents ? ": " : ":");
        }
        write_value(out, child, indents, depth + 1);
        if (child->next != NULL)
            buf_append_byte(out, ',');
        else
            write_break(out, indents, depth);
    }
    buf_append_byte(out, t->kind == TREE_OBJECT ? '}' : ']');
}

void tree_write(struct buf *out, const struct tree *t)
{
    write_value(out, t, false, 0);
}

void tree_write_indented(struct buf *out, const struct tree *t)
{
    write_value(out, t, true, 0);
}
