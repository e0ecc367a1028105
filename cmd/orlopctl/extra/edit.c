/* edit -- edits a value in the user's editor.
 *
 * The result is written only if the key has not changed meanwhile. Otherwise it stays in its temporary file, so the
 * edit is not lost. */
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/shell.h"
#include "base/os/whole_file.h"
#include "cmd/orlopctl/commands.h"
#include "cmd/orlopctl/input.h"
#include "cmd/orlopctl/print/print.h"

static const char *editor(void)
{
    static const char *const names[] = {"ORLOPCTL_EDITOR", "VISUAL", "EDITOR"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        const char *value = getenv(names[i]);

        if (value != NULL && *value != '\0')
            return value;
    }
    return "vi";
}

/* The file is readable only by its owner. */
static char *write_file(struct ctl *c, struct bytes value)
{
    const char *folder = getenv("TMPDIR");
    struct buf path = {0};
    char *copy;
    int fd;

    buf_printf(&path, "%s/orlopctl-XXXXXX", folder == NULL || *folder == '\0' ? "/tmp" : folder);
    copy = arena_take_text(&c->arena, &path);
    fd = mkostemp(copy, O_CLOEXEC);
    if (fd < 0 || !whole_file_write_all(fd, value) || close(fd) != 0)
        ctl_fail(CTL_IO, "cannot write %s: %s", copy, strerror(errno));
    return copy;
}

/* Opens the file by name, because many editors replace it. */
static struct bytes read_file(struct ctl *c, const char *path)
{
    const struct bytes all = whole_file_read(&c->arena, path, CTL_INPUT_BYTES_MAX);

    if (all.data == NULL)
        ctl_fail_value(path);
    return all;
}

/* Editors add a final newline, which is removed if the value had none. */
static struct bytes without_added_end(struct bytes before, struct bytes after)
{
    bool had = before.len > 0 && before.data[before.len - 1] == '\n';

    if (!had && after.len > 0 && after.data[after.len - 1] == '\n')
        after.len--;
    return after;
}

/* Ctrl-C and Ctrl-\ belong to the editor: neither this process nor the shell in between may end with them. */
static void run_editor(struct ctl *c, char *path, struct bytes before)
{
    /* An editor may be several words, and quoted: "code --wait". */
    char *words[] = {(char *)(uintptr_t)"sh", (char *)(uintptr_t)"-c",
                     (char *)(uintptr_t)"trap : INT QUIT; eval \"$ORLOPCTL_EDIT \\\"\\$0\\\"\"", path, NULL};
    char *variables[] = {(char *)(uintptr_t)ctl_text(c, "ORLOPCTL_EDIT=%s", editor()), NULL};
    sigset_t quit;
    int status;

    ctl_catch_signals(c);
    sigemptyset(&quit);
    sigaddset(&quit, SIGQUIT);
    sigprocmask(SIG_BLOCK, &quit, NULL);
    status = ctl_run(c, NULL, words, variables);
    if (status == 0)
        return;
    /* After a signal to the shell the editor may still be running, and save later. */
    if (status > 128 || !bytes_eq(read_file(c, path), before))
        ctl_fail(CTL_ERROR, "the key was not changed: the editor `%s` exited with status %d; your text is in %s",
                 editor(), status, path);
    unlink(path);
    ctl_fail(CTL_ERROR,
             "the key was not changed: the editor `%s` exited with status %d; set $EDITOR to use another one", editor(),
             status);
}

static void save(struct ctl *c, struct orlop_bytes key, struct bytes value, const struct orlop_kv *before,
                 const char *path)
{
    struct orlop_client *client = ctl_client(c);
    struct orlop_request *txn = orlop_txn(client), *put = orlop_put(client, key, ctl_bytes(value));
    struct orlop_bytes none = {0};
    struct orlop_reply *reply;

    if (before != NULL)
        orlop_with(put, ORLOP_IGNORE_LEASE, 1); /* the key keeps its lease */
    orlop_txn_if(txn, key, none, ORLOP_MOD_REVISION_OF, ORLOP_EQUAL, before == NULL ? 0 : before->mod_revision);
    reply = orlop_call(orlop_with(orlop_txn_then(txn, put), ORLOP_TIMEOUT_MS, ctl_timeout_ms(c)));
    if (orlop_code(reply) != ORLOP_OK)
        ctl_fail(CTL_ERROR, "%s; your text is in %s", orlop_text(reply), path);
    if (!orlop_succeeded(reply))
        ctl_fail(CTL_ERROR, "not saved: another client changed the key while you edited it; your text is in %s", path);
    orlop_reply_free(reply);
    unlink(path);
    puts("OK");
}

/* `get` ends the value with a newline, as etcdctl does. */
static _Noreturn void refuse_binary(const char *key)
{
    ctl_fail(CTL_ERROR,
             "cannot edit a binary value; save it with `orlopctl get --print-value-only -- %s | head -c -1 > FILE`, "
             "and write it back with `orlopctl put -- %s < FILE`",
             key, key);
}

void ctl_edit(struct ctl *c)
{
    struct orlop_bytes key;
    struct orlop_reply *reply;
    const struct orlop_kv *before;
    struct bytes value, edited;
    size_t count;
    char *path;

    if (c->line.arg_count != 1)
        ctl_fail(CTL_BAD_ARGUMENTS, "edit takes one KEY");
    key = orlop_str(c->line.args[0]);
    reply = orlop_call(orlop_with(orlop_get(ctl_client(c), key), ORLOP_TIMEOUT_MS, ctl_timeout_ms(c)));
    if (orlop_code(reply) != ORLOP_OK)
        ctl_fail(CTL_ERROR, "%s", orlop_text(reply));
    before = orlop_kvs(reply, &count);
    before = count == 0 ? NULL : before;
    value = before == NULL ? bytes_of(NULL, 0) : ctl_from(before->value);
    if (!print_is_text(value))
        refuse_binary(shell_word(&c->arena, c->line.args[0]));
    path = write_file(c, value);
    run_editor(c, path, value);
    orlop_client_free(c->client); /* the connection was not serviced while the editor ran */
    c->client = NULL;
    edited = without_added_end(value, read_file(c, path));
    if (bytes_eq(edited, value)) {
        unlink(path);
        puts("nothing was changed");
    } else {
        save(c, key, edited, before, path);
    }
    orlop_reply_free(reply);
}
