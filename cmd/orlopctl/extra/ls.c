/* ls -- lists keys like files: one level at a time, with the number of keys in each directory.
 *
 * The server counts a directory, and the listing then skips it, so the time depends on the output and not on the
 * number of keys. Of a backup or a snapshot, all keys below the path are read. */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "base/cli/terminal.h"
#include "base/json/write.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/extra/difference.h"
#include "cmd/orlopctl/past/past.h"
#include "cmd/orlopctl/print/print.h"

enum { PAGE = 1000, NAMES_MAX = 200 };

struct ls {
    struct ctl *c;
    struct bytes separator, path; /* the common prefix, which is not printed */
    int64_t revision;             /* 0 until the first response */
    uint64_t printed;
    void (*each)(const char *begun, const char *name); /* receives the names; NULL: they are printed */
};

/* Reads the keys from `from` on, or counts them up to `end`. */
static struct orlop_reply *ask(struct ls *ls, struct bytes from, struct bytes end, bool count)
{
    struct orlop_request *r = orlop_get(ctl_client(ls->c), ctl_bytes(from));
    struct orlop_reply *reply;

    r = end.len == 0 ? orlop_with(r, ORLOP_FROM_KEY, 1) : orlop_until(r, ctl_bytes(end));
    orlop_with(r, count ? ORLOP_COUNT_ONLY : ORLOP_KEYS_ONLY, 1);
    if (!count)
        orlop_with(r, ORLOP_LIMIT, PAGE);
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
    bool coloured = is_folder && terminal_has_colours(STDOUT_FILENO);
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

/* Prints the entries for one page of keys; `folder` is the last directory that was printed. */
static void print_page(struct ls *ls, const struct orlop_kv *kvs, size_t count, struct buf *folder)
{
    for (size_t i = 0; i < count; i++) {
        struct bytes key = ctl_from(kvs[i].key), name;
        struct arena arena = {0};
        struct orlop_reply *inside;

        if (folder->len > 0 && bytes_start_with(key, buf_bytes(folder)))
            continue;
        buf_clear(folder);
        if (!is_in_folder(ls, key, &name)) {
            print_entry(ls, key, false, 1);
            continue;
        }
        buf_append_bytes(folder, name);
        if (ls->each != NULL) {
            print_entry(ls, name, true, 0);
            continue;
        }
        inside = ask(ls, name, ctl_prefix_end(&arena, name), true);
        print_entry(ls, name, true, orlop_count(inside));
        orlop_reply_free(inside);
        arena_deinit(&arena);
    }
}

static void list(struct ls *ls)
{
    struct bytes end = ctl_prefix_end(&ls->c->arena, ls->path);
    struct buf from = {0}, folder = {0};
    bool more = true;

    buf_append_bytes(&from, ls->path);
    if (from.len == 0)
        buf_append_byte(&from, 0); /* the lowest possible key */
    while (more) {
        struct orlop_reply *reply = ask(ls, buf_bytes(&from), end, false);
        size_t count;
        const struct orlop_kv *kvs = orlop_kvs(reply, &count);

        print_page(ls, kvs, count, &folder);
        more = orlop_more(reply) && (ls->each == NULL || ls->printed < NAMES_MAX);
        buf_clear(&from);
        if (more && folder.len > 0) {
            buf_append_bytes(&from, ctl_prefix_end(&ls->c->arena, buf_bytes(&folder)));
            more = from.len > 0;
        } else if (more) {
            buf_append_bytes(&from, ctl_from(kvs[count - 1].key));
            buf_append_byte(&from, 0);
        }
        orlop_reply_free(reply);
    }
    buf_deinit(&from);
    buf_deinit(&folder);
}

static void list_past(struct ls *ls, struct past *past)
{
    struct buf folder = {0};
    struct pieces pieces;
    int64_t keys = 0; /* in that directory so far */

    past_open(past, &pieces);
    for (;;) {
        const struct orlop_kv *kv = pieces_next(&pieces);
        struct bytes name;

        if (keys > 0 && (kv == NULL || !bytes_start_with(ctl_from(kv->key), buf_bytes(&folder)))) {
            print_entry(ls, buf_bytes(&folder), true, keys);
            buf_clear(&folder);
            keys = 0;
        }
        if (kv == NULL)
            break;
        if (!is_in_folder(ls, ctl_from(kv->key), &name))
            print_entry(ls, name, false, 1);
        else if (keys++ == 0)
            buf_append_bytes(&folder, name);
    }
    pieces_close(&pieces);
    buf_deinit(&folder);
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
    difference_check_format(c);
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
