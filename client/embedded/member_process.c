#include "client/embedded/member_process.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <gnu/lib-names.h>
#include <link.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/close_on_fork.h"
#include "client/embedded/sharing.h"

/* Set when the library is loaded. The descriptor still works after an upgrade has replaced the file, or the user has changed. */
static struct {
    const char *loader, *path;
    int fd;
    struct stat identity;
} program = {.fd = -1};

static int find_loader(struct dl_phdr_info *object, size_t size, void *unused)
{
    (void)size, (void)unused;
    if (strcmp(basename(object->dlpi_name), LD_SO) == 0)
        program.loader = object->dlpi_name;
    return 0;
}

/* Keeps it clear of the descriptors that the child gets. */
static int move_up(int fd)
{
    const int moved = fcntl(fd, F_DUPFD_CLOEXEC, MEMBER_PROGRAM_FD + 1);

    close(fd);
    return moved;
}

__attribute__((constructor)) static void open_program(void)
{
    Dl_info here;
    int fd;

    if (dladdr(&program, &here) == 0 ||
        (uintptr_t)here.dli_fbase + ((const ElfW(Ehdr) *)here.dli_fbase)->e_entry != (uintptr_t)member_main)
        return;
    dl_iterate_phdr(find_loader, NULL);
    program.path = here.dli_fname;
    fd = open(program.path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0 && fstat(fd, &program.identity) == 0)
        program.fd = move_up(fd);
}

/* A daemon may close all its descriptors, or lack /proc. */
static bool program_is_open(void)
{
    char path[sizeof "/proc/self/fd/-2147483648"];
    struct stat st;

    snprintf(path, sizeof path, "/proc/self/fd/%d", program.fd);
    return stat(path, &st) == 0 && st.st_dev == program.identity.st_dev && st.st_ino == program.identity.st_ino;
}

bool member_process_is_available(void)
{
    return program.loader != NULL;
}

static void add_message(struct buf *out, enum member_message kind, const char *text)
{
    buf_printf(out, "%c%s", kind, text);
    buf_append_byte(out, '\0');
}

void member_process_prepare(struct orlop_server *s, const char *const *flags)
{
    if (s->o.log != NULL)
        add_message(&s->child.options, MEMBER_LOG, "");
    add_message(&s->child.options, MEMBER_WORKING_DIR, s->working_dir);
    for (; *flags != NULL; flags++)
        add_message(&s->child.options, MEMBER_FLAG, *flags);
    add_message(&s->child.options, MEMBER_DIRECTORY, sharing_directory(s->sharing));
}

/* Returns an error number. The child inherits this thread's blocked signals. The last arguments are only for `ps`. */
static int spawn(const struct orlop_server *s, int channel, pid_t *pid)
{
    static_assert(MEMBER_PROGRAM_FD == 4, "it is in the path below");
    const bool is_open = program_is_open();
    const char *const argv[] = {program.loader, is_open ? "/proc/self/fd/4" : program.path, MEMBER_PROCESS_NAME,
                                sharing_directory(s->sharing), NULL};
    posix_spawn_file_actions_t actions;
    int error;

    posix_spawn_file_actions_init(&actions);
    error = posix_spawn_file_actions_adddup2(&actions, channel, MEMBER_CHANNEL_FD);
    if (error == 0 && is_open)
        error = posix_spawn_file_actions_adddup2(&actions, program.fd, MEMBER_PROGRAM_FD);
    if (error == 0)
        error = posix_spawn(pid, program.loader, &actions, NULL, (char *const *)(uintptr_t)argv, environ);
    posix_spawn_file_actions_destroy(&actions);
    return error;
}

/* Returns an error number. */
static int start_child(struct orlop_server *s, pid_t *pid)
{
    int ends[2], error;

    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) != 0)
        return errno;
    close_on_fork(ends[0]);
    ends[1] = move_up(ends[1]);
    close_on_fork(ends[1]);
    error = ends[1] < 0 ? EMFILE : spawn(s, ends[1], pid);
    if (ends[1] >= 0)
        close(ends[1]);
    if (error != 0) {
        close(ends[0]);
        return error;
    }
    s->child.channel = ends[0];
    send(ends[0], s->child.options.data, s->child.options.len, MSG_NOSIGNAL); /* a failure shows as the child's end */
    return 0;
}

/* Returns false after the last message. */
static bool handle_message(void *ctx, const char *message)
{
    struct orlop_server *s = ctx;

    if (message[0] == MEMBER_LOG) {
        embedded_log_line(s->log, (enum orlop_level)(message[1] - '0'), message + 2);
        return true;
    }
    pthread_mutex_lock(&s->lock);
    if (message[0] == MEMBER_UP) {
        s->child.end = OWNERSHIP_YIELDED; /* if it is killed */
        sharing_end_spawn(s->sharing);
        shared_note_owner(s);
    } else {
        s->child.end = (enum ownership_end)(message[1] - '0');
        snprintf(s->why, sizeof s->why, "%s", message + 2);
    }
    pthread_mutex_unlock(&s->lock);
    return message[0] != MEMBER_END;
}

void member_process_read(int channel, bool (*each)(void *ctx, const char *message), void *ctx)
{
    enum { READ_BYTES = 4096 };
    struct buf message = {0};
    uint8_t bytes[READ_BYTES];
    bool more = true;

    for (ssize_t len; more && (len = TEMP_FAILURE_RETRY(read(channel, bytes, sizeof bytes))) > 0;) {
        for (ssize_t i = 0; more && i < len; i++) {
            buf_append_byte(&message, bytes[i]);
            if (bytes[i] == '\0') {
                more = each(ctx, (const char *)message.data);
                buf_clear(&message);
            }
        }
    }
    buf_deinit(&message);
}

enum ownership_end member_process_run(struct orlop_server *s)
{
    pid_t pid = 0;
    const int error = start_child(s, &pid);

    snprintf(s->why, sizeof s->why, "cannot start the process " MEMBER_PROCESS_NAME " from %s: %s", program.path,
             error != 0 ? strerror(error) : "it ended early; see the standard error output");
    if (error != 0)
        return OWNERSHIP_REFUSED;
    s->child.end = OWNERSHIP_REFUSED;
    pthread_mutex_unlock(&s->lock);
    member_process_read(s->child.channel, handle_message, s);
    TEMP_FAILURE_RETRY(waitpid(pid, NULL, 0)); /* the host may reap it first */
    pthread_mutex_lock(&s->lock);
    close(s->child.channel);
    s->child.channel = -1;
    return s->child.end;
}

void member_process_stop(struct orlop_server *s)
{
    if (s->child.channel >= 0)
        shutdown(s->child.channel, SHUT_WR);
}
