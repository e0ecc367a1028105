/* ls -- lists keys like files: one level at a time, with the number of keys in each directory.
 *
 * The keys are read in pages and counted here. The next page begins behind the directory in which the last one has ended.
 * Each response says how many keys are left, which gives the number of those that were skipped. So small directories share
 * a request, and a large one costs a short page. Of a backup or a snapshot, all keys below the path are read. */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/cli/terminal.h"
#include "base/json/write.h"
#include "base/min.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/extra/difference.h"
#include "cmd/orlopctl/past/past.h"
#include "cmd/orlopctl/print/print.h"

enum {
    PAGE_MIN = 32,
    PAGE_FIRST = 512,
    PAGE_MAX = 16384,
    REQUEST_COST_KEYS = 256, /* a request takes about as long as reading this many keys */
    NAMES_MAX = 200,
};

struct ls {
    struct ctl *c;
    struct bytes separator, path; /* the common prefix, which is not printed */
    int64_t revision;             /* 0 until the first response */
    uint64_t printed;
    struct buf folder;                                 /* the directory that is being counted; empty: none */
    int64_t folder_keys;                               /* so far */
    void (*each)(const char *begun, const char *name); /* receives the names; NULL: they are printed */
};

static struct orlop_reply *read_page(struct ls *ls, struct bytes from, struct bytes end, size_t limit)
{
    struct orlop_request *r = orlop_get(ctl_client(ls->c), ctl_bytes(from));
    struct orlop_reply *reply;

    r = end.len == 0 ? orlop_with(r, ORLOP_FROM_KEY, 1) : orlop_until(r, ctl_bytes(end));
    orlop_with(orlop_with(r, ORLOP_KEYS_ONLY, 1), ORLOP_LIMIT, (int64_t)limit);
    reply =
        orlop_call(orlop_with(orlop_with(r, ORLOP_REVISION, ls->revision), ORLOP_TIMEOUT_MS, ctl_timeout_ms(ls->c)));
    if (orlop_code(reply) != ORLOP_OK)
        ctl_fail(CTL_ERROR, "%s", orlop_text(reply));
    if (ls->revision == 0)
        ls->revision = orlop_number(reply, ORLOP_HEADER_REVISION);
    return reply;
}

/* Whether the key is in a directory below the path. *name is the directory's name with its separator, or the key's.
 * A leading separator, as in Kubernetes' keys, does not end a directory. */
static bool is_in_folder(const struct ls *ls, struct bytes key, struct bytes *name)
{
    size_t at = ls->path.len;
    const uint8_t *end;

    if (at == 0 && key.len > ls->separator.len && memcmp(key.data, ls->separator.data, ls->separator.len) == 0)
        at = ls->separator.len;
    end = memmem(key.data + at, key.len - at, ls->separator.data, ls->separator.len);
    *name = end == NULL ? key : bytes_of(key.data, (size_t)(end - key.data) + ls->separator.len);
    return end != NULL;
}

static void print_entry(struct ls *ls, struct bytes name, bool is_folder, int64_t keys)
{
    struct bytes shown = bytes_of(name.data + ls->path.len, name.len - ls->path.len);
    bool coloured = is_folder && ls->c->at_terminal && terminal_has_colours(STDOUT_FILENO);
    struct buf out = {0};

    ls->printed++;
    if (ls->each != NULL) {
        if (memchr(name.data, 0, name.len) == NULL)
            ls->each((const char *)ls->path.data, ctl_text(ls->c, "%.*s", (int)name.len, (const char *)name.data));
        return;
    }
    if (ls->c->format != CTL_SIMPLE) {
        json_begin_object(&out, NULL);
        jsonl_bytes(&out, is_folder ? "folder" : "key", name);
        if (is_folder)
            json_write_int(&out, "keys", keys);
        jsonl_print(&out);
        return;
    }
    printf(is_folder ? "%10" PRId64 "  %s" : "%10.0" PRId64 "  %s", is_folder ? keys : 0, coloured ? "\033[34m" : "");
    print_short(shown.len == 0 ? orlop_str(".") : ctl_bytes(shown));
    puts(coloured ? "\033[0m" : "");
}

static void end_folder(struct ls *ls)
{
    if (ls->folder.len > 0)
        print_entry(ls, buf_bytes(&ls->folder), true, ls->folder_keys);
    buf_clear(&ls->folder);
}

/* The keys come in order. */
static void add_key(struct ls *ls, struct bytes key)
{
    struct bytes name;

    if (ls->folder.len > 0 && bytes_start_with(key, buf_bytes(&ls->folder))) {
        ls->folder_keys++;
        return;
    }
    end_folder(ls);
    ls->folder_keys = 1;
    if (is_in_folder(ls, key, &name))
        buf_append_bytes(&ls->folder, name);
    else
        print_entry(ls, key, false, 1);
}

/* Where the page after the one with this last key begins. Empty: no key can follow. */
static struct bytes next_start(struct ls *ls, struct bytes last)
{
    struct arena *arena = &ls->c->arena;

    return ls->folder.len > 0 ? ctl_prefix_end(arena, buf_bytes(&ls->folder)) : key_range_after(arena, last);
}

/* Long pages pay off unless the last one has passed over large directories. */
static size_t next_limit(size_t limit, int64_t keys, uint64_t entries)
{
    return (uint64_t)keys > entries * REQUEST_COST_KEYS ? PAGE_MIN : min_size(4 * limit, PAGE_MAX);
}

static void list(struct ls *ls)
{
    const struct bytes end = ctl_prefix_end(&ls->c->arena, ls->path);
    struct bytes from = ls->path.len > 0 ? ls->path : BYTES_LIT("\0"); /* the lowest possible key */
    size_t limit = PAGE_FIRST;
    int64_t unread = 0; /* keys after the last page */

    while (from.len > 0 && (ls->each == NULL || ls->printed < NAMES_MAX)) {
        struct orlop_reply *reply = read_page(ls, from, end, limit);
        const int64_t skipped = unread > 0 ? unread - orlop_count(reply) : 0;
        const uint64_t printed = ls->printed;
        size_t count;
        const struct orlop_kv *kvs = orlop_kvs(reply, &count);

        ls->folder_keys += skipped;
        for (size_t i = 0; i < count; i++)
            add_key(ls, ctl_from(kvs[i].key));
        unread = orlop_count(reply) - (int64_t)count;
        from = orlop_more(reply) && count > 0 ? next_start(ls, ctl_from(kvs[count - 1].key)) : (struct bytes){0};
        limit = next_limit(limit, skipped + (int64_t)count, ls->printed - printed);
        orlop_reply_free(reply);
    }
    ls->folder_keys += unread;
    end_folder(ls);
    buf_deinit(&ls->folder);
}

static void list_past(struct ls *ls, struct past *past)
{
    const struct orlop_kv *kv;
    struct pieces pieces;

    past_open(past, &pieces);
    while ((kv = pieces_next(&pieces)) != NULL)
        add_key(ls, ctl_from(kv->key));
    pieces_close(&pieces);
    end_folder(ls);
    buf_deinit(&ls->folder);
}

/* "/registry" lists the contents of that directory. */
static struct bytes path_of(struct ctl *c, struct bytes typed, struct bytes separator)
{
    struct buf path = {0};
    struct bytes copy;

    buf_append_bytes(&path, typed);
    if (typed.len > 0 && (typed.len < separator.len ||
                          memcmp(typed.data + typed.len - separator.len, separator.data, separator.len) != 0))
        buf_append_bytes(&path, separator);
    copy = arena_copy(&c->arena, buf_bytes(&path));
    buf_deinit(&path);
    return copy;
}

void ctl_ls(struct ctl *c)
{
    const struct line *l = &c->line;
    struct bytes typed = bytes_str(l->arg_count > 0 ? l->args[0] : "");
    struct ls ls = {.c = c, .separator = bytes_str(line_text(l, "separator"))};
    struct past past = {.c = c, .omits_values = true};

    if (l->arg_count > 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "ls takes one PATH");
    if (ls.separator.len == 0)
        ctl_fail(CTL_BAD_ARGUMENTS, "--separator must not be empty");
    ls.path = path_of(c, typed, ls.separator);
    past.range = key_range_of_prefix(c, ls.path);
    past_name_by_flags(&past);
    past_read(&past);
    ls.revision = past.revision;
    if (past_is_live(&past))
        list(&ls);
    else
        list_past(&ls, &past);
    past_close(&past);
    if (ls.printed == 0 && typed.len > 0)
        ctl_fail(CTL_ERROR, "no keys under %s; `orlopctl ls` lists the top level", (const char *)typed.data);
}

void ctl_ls_names(struct ctl *c, const char *begun, void (*each)(const char *begun, const char *name))
{
    struct ls ls = {.c = c, .separator = BYTES_LIT("/"), .path = bytes_str(begun), .each = each};

    list(&ls);
}
