/* logging -- connects an embedded server's log to the program's logger, or else to --log-outputs. */
#include "base/mem.h"
#include "client/embedded/server_private.h"
#include "client/orlop_private.h"

struct program_logger {
    orlop_log_fn *log;
    void *ctx;
};

static void call_program(void *ctx, enum log_level level, const char *line)
{
    static const enum orlop_level levels[] = {[LOG_DEBUG] = ORLOP_DEBUG, [LOG_INFO] = ORLOP_INFO,
                                              [LOG_WARN] = ORLOP_WARN,   [LOG_ERROR] = ORLOP_ERROR,
                                              [LOG_PANIC] = ORLOP_FATAL, [LOG_FATAL] = ORLOP_FATAL};
    const struct program_logger *logger = ctx;

    logger->log(logger->ctx, levels[level], line);
}

bool embedded_open_log(struct orlop_server *s)
{
    /* With malloc, because the thread of a stuck output may outlive the program's allocator. */
    const struct orlop_allocator before = mem_use((struct orlop_allocator){0});
    struct log_options o = config_log_options(s->config);
    err_t err;

    if (s->o.log != NULL) {
        struct program_logger *logger = mem_alloc(sizeof *logger);

        *logger = (struct program_logger){s->o.log, s->o.ctx};
        o = (struct log_options){.level = o.level, .sink = {call_program, mem_free, logger}};
    }
    err = log_open(&o, s->why, sizeof s->why, &s->log);
    mem_use(before);
    return err == OK;
}

void embedded_log_line(void *log, enum orlop_level level, const char *line)
{
    static const enum log_level levels[] = {[ORLOP_DEBUG] = LOG_DEBUG,
                                            [ORLOP_INFO] = LOG_INFO,
                                            [ORLOP_WARN] = LOG_WARN,
                                            [ORLOP_ERROR] = LOG_ERROR,
                                            [ORLOP_FATAL] = LOG_FATAL};

    log_add_formatted(log, levels[level], line);
}
