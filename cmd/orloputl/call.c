/* `orloputl call FD`: serves one request of orlopctl (proto/orloputl.proto). No help shows it. */
#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/os/thread.h"
#include "base/version.h"
#include "cmd/orloputl/restore_access.h"

#define OPERATION(name) [ORLOPUTL__OPERATION__##name]

enum { RESULTS_BUFFER_BYTES = 256 << 10, LOCK_TIMEOUT_S = 10 };

static const struct operation {
    err_t (*run)(struct utl *u);
    int lock_timeout_s; /* a member that is stopping gets a moment to release its lock; 0: LOCK_TIMEOUT_S */
} operations[] = {
    OPERATION(COVER) = {utl_backup_cover},
    OPERATION(FIND) = {utl_backup_find},
    OPERATION(READ_STATES) = {utl_backup_dump},
    OPERATION(READ_CHANGES) = {utl_backup_log},
    OPERATION(PREVIEW_ACCESS) = {restore_access_preview},
    OPERATION(RESTORE_BACKUP) = {utl_backup_restore},
    OPERATION(READ_SOURCE) = {utl_read_source, 1},
    OPERATION(DESCRIBE_SNAPSHOT) = {utl_status},
    OPERATION(RESTORE_SNAPSHOT) = {utl_restore},
    OPERATION(DESCRIBE_DIR) = {utl_describe, 1},
    OPERATION(EXPORT) = {utl_export},
    OPERATION(RECOVER) = {utl_recover, 30},
    OPERATION(COMPARE_ACCESS) = {restore_access_of_member},
    OPERATION(CREATE) = {utl_create},
    OPERATION(IMPORT) = {utl_import},
};

/* orlopctl holds a lock on the request for as long as it waits. SIGTERM lets the operation remove its partial output,
 * but one that is blocked or loops never looks for it. */
static void *end_with_caller(void *request_fd)
{
    enum { GRACE_S = 5 };

    if (lockf((int)(intptr_t)request_fd, F_LOCK, 0) == 0) {
        kill(getpid(), SIGTERM);
        sleep(GRACE_S);
        kill(getpid(), SIGKILL);
    }
    return NULL;
}

static err_t follow_caller(struct utl *u, int request_fd)
{
    pthread_t thread;
    const err_t err = thread_start(&thread, end_with_caller, (void *)(intptr_t)request_fd);

    if (err != OK)
        return utl_fail(u, err, "cannot start a thread: " THREAD_SHORTAGE);
    pthread_detach(thread);
    return OK;
}

err_t utl_call_read(struct utl *u, const char *descriptor)
{
    static const struct command call = {.name = "call"};
    const int request_fd = atoi(descriptor);
    FILE *in = fdopen(dup(request_fd), "r");
    const Orloputl__Request *q =
        in == NULL ? NULL : call_frame_read(in, &orloputl__request__descriptor, &u->task.arena);

    if (in != NULL)
        fclose(in);
    if (q == NULL || strcmp(q->release, ORLOP_VERSION) != 0 || (size_t)q->operation >= ARRAY_LEN(operations) ||
        operations[q->operation].run == NULL || (u->results = fdopen(q->results_fd, "w")) == NULL)
        return utl_misused(u, "`call` is only for orlopctl " ORLOP_VERSION);
    setvbuf(u->results, arena_alloc(&u->task.arena, RESULTS_BUFFER_BYTES), _IOFBF, RESULTS_BUFFER_BYTES);
    u->line = (struct line){.command = &call};
    u->request = q;
    u->backup = q->backup != NULL ? *q->backup : (Orloputl__Backup){};
    u->options = options_of_request(&u->task.arena, q);
    u->run = operations[q->operation].run;
    u->task.lock_timeout_ms = 1000 * (operations[q->operation].lock_timeout_s ?: LOCK_TIMEOUT_S);
    return follow_caller(u, request_fd);
}

err_t utl_send(struct utl *u, Orloputl__Result result)
{
    struct buf frame = {0};
    bool is_written;

    call_frame_append(&frame, &orloputl__result__descriptor, &result);
    is_written = fwrite(frame.data, frame.len, 1, u->results) == 1;
    buf_deinit(&frame);
    return is_written ? OK : err_of_errno(errno);
}

err_t utl_send_facts(struct utl *u, Orloputl__Facts f)
{
    f.clusters = f.clusters ?: f.cluster;
    f.relatives = f.relatives ?: f.cluster;
    f.revision_min = f.revision_min ?: f.revision;
    f.highest_revision = f.highest_revision ?: f.revision;
    return utl_send(u, (Orloputl__Result){.facts = &f});
}

Orloputl__Pair utl_pair(const struct kv_pair *p, bool has_value)
{
    return (Orloputl__Pair){.moments = CALL_FIRST_MOMENT,
                            .key = pb_binary(p->key),
                            .has_value = has_value,
                            .value = pb_binary(p->value),
                            .value_len = (uint32_t)p->value.len,
                            .create_revision = p->create_rev,
                            .mod_revision = p->mod_rev,
                            .version = p->version,
                            .lease = p->lease};
}
