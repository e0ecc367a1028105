#include "cmd/orlopctl/changes/change_undo.h"

#include <inttypes.h>

#include "base/os/shell.h"

enum { DELETION_MS = 60000 }; /* from the first step to the last, for most finalizers and grace periods */

void change_undoer_init(struct change_undoer *u, struct ctl *c, const struct change_index *x)
{
    *u = (struct change_undoer){.c = c, .index = x};
    for (const struct change *one = NULL; (one = change_index_next(x, one)) != NULL;)
        if (one->step == CHANGE_BEGINS_DELETION && change_index_is_complete(x, one))
            buf_append(&u->beginnings, &one, sizeof one);
}

void change_undoer_deinit(struct change_undoer *u)
{
    buf_deinit(&u->beginnings);
}

/* The revision before that change, or before the deletion that it continues. 0: its beginning has not been read. */
static int64_t revision_before(const struct change_undoer *u, const struct change *c)
{
    const struct change *const *all = (const void *)u->beginnings.data;
    int64_t revision = 0;

    if (c->step != CHANGE_CONTINUES_DELETION)
        return c->revision - 1;
    for (size_t i = 0; i < u->beginnings.len / sizeof *all; i++)
        if (all[i]->revision > revision && all[i]->revision < c->revision && bytes_eq(all[i]->key, c->key))
            revision = all[i]->revision - 1;
    return revision;
}

/* Whether the key was updated shortly before, or may have been in a time that has not been read. */
static bool follows_update(const struct change_index *x, const struct change *c)
{
    if (c->update_revision == 0)
        return false;
    for (const struct change *other = NULL; (other = change_index_next(x, other)) != NULL;)
        if (other->revision == c->update_revision)
            return c->unix_ms <= other->unix_ms + DELETION_MS;
    return !change_index_is_complete(x, c) || c->unix_ms <= x->from_ms + DELETION_MS;
}

static bool has_deletion_ended(const struct change_index *x, const struct change *c)
{
    for (const struct change *other = NULL; (other = change_index_next(x, other)) != NULL;)
        if (other->type == CHANGE_DELETED && other->revision >= c->revision && bytes_eq(other->key, c->key))
            return true;
    return false;
}

/* The flag that restores a namespace or CRD with its objects. NULL for any other key. */
static const char *container_flag(struct ctl *c, const struct change *change)
{
    const struct object_name n = change_object_name(change);

    if (!object_is(&n, OBJECT_NAMESPACES, OBJECT_CRDS))
        return NULL;
    return ctl_text(c, "--%s %s", object_is(&n, OBJECT_CRDS) ? "crd" : "namespace",
                    shell_word(&c->arena, ctl_text(c, "%.*s", (int)n.name.len, (const char *)n.name.data)));
}

static const char *cluster_flag(struct ctl *c)
{
    if (c->saved.name != NULL)
        return ctl_text(c, " -c %s", shell_word(&c->arena, c->saved.name));
    return line_given(&c->line, "root") ? ctl_text(c, " --root %s", shell_word(&c->arena, line_text(&c->line, "root")))
                                        : "";
}

/* `revision` 0: the command finds the beginning of the deletion itself, as it can for a namespace or CRD. */
static const char *command(struct ctl *c, int64_t revision, const char *what)
{
    return ctl_text(c, "orlopctl%s restore%s %s", cluster_flag(c),
                    revision == 0 ? "" : ctl_text(c, " --rev %" PRId64, revision), what);
}

static struct change_undo undo_unknown_step(const struct change_undoer *u, const struct change *c, const char *key,
                                            const char *container)
{
    const char *plain = command(u->c, c->revision - 1, key);

    if (container != NULL && c->type == CHANGE_DELETED)
        return (struct change_undo){.command = command(u->c, 0, container)};
    if (container != NULL)
        return (struct change_undo){
            plain, "The object cannot be read. If this change is part of its deletion, restore it with its objects:",
            command(u->c, 0, container)};
    if (c->type == CHANGE_DELETED && follows_update(u->index, c))
        return (struct change_undo){plain,
                                    "The object cannot be read, and its last update may have begun this deletion. It "
                                    "would then return terminating, and be deleted again. To undo that update too:",
                                    command(u->c, c->update_revision - 1, key)};
    return (struct change_undo){.command = plain};
}

struct change_undo change_undo_of(const struct change_undoer *u, const struct change *c)
{
    const char *text = ctl_text(u->c, "%.*s", (int)c->key.len, (const char *)c->key.data);
    const char *key = shell_operand(&u->c->arena, text);
    const char *container = c->step == CHANGE_STEP_NONE ? NULL : container_flag(u->c, c);
    const int64_t revision = revision_before(u, c);

    if (strlen(text) < c->key.len)
        return (struct change_undo){.note = "No command can name this key, because it has a zero byte."};
    if (c->is_expiry)
        return (struct change_undo){.command = command(u->c, c->revision - 1, ctl_text(u->c, "--keep-leased %s", key)),
                                    .note = "Its lease has ended, so the key may return without a TTL."};
    if (c->step == CHANGE_STEP_UNKNOWN)
        return undo_unknown_step(u, c, key, container);
    if (revision == 0 && container == NULL)
        return (struct change_undo){.note = "This deletion began before the changes that have been read. To undo it, "
                                            "choose a longer time range."};
    if (container != NULL && !has_deletion_ended(u->index, c))
        return (struct change_undo){command(u->c, revision, container),
                                    "That command refuses while the deletion is running. To cancel the deletion, and "
                                    "overwrite the objects that remain:",
                                    command(u->c, revision, ctl_text(u->c, "%s --overwrite", container))};
    return (struct change_undo){.command = command(u->c, revision, container ?: key)};
}
