#include "base/cli/crash_log.h"

#include <ctype.h>
#include <link.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <string.h>
#include <unistd.h>
#include <unwind.h>

#include "base/err.h"
#include "base/version.h"

enum { FRAMES_MAX = 48, NAME_BYTES_MAX = 40, LIMIT_S = 5 };

static const struct {
    int number;
    const char *name;
} faults[] = {{SIGSEGV, "SIGSEGV"}, {SIGBUS, "SIGBUS"}, {SIGILL, "SIGILL"}, {SIGFPE, "SIGFPE"}, {SIGABRT, "SIGABRT"}};

static void (*flush_log)(void);

/* The heap may be damaged, so nothing here allocates or uses stdio. */
struct crash_line {
    char text[4096];
    size_t len, frames;
    uintptr_t address; /* of the current frame */
};

static void add_char(struct crash_line *l, char c)
{
    if (l->len < sizeof l->text)
        l->text[l->len++] = c;
}

static void add_text(struct crash_line *l, const char *text)
{
    while (*text != '\0')
        add_char(l, *text++);
}

static void add_hex(struct crash_line *l, uint64_t value, int digits)
{
    while (digits-- > 0)
        add_char(l, "0123456789abcdef"[(value >> (4 * digits)) & 15]);
}

/* Of the first object, which is the program. */
static int add_build_id(struct dl_phdr_info *object, size_t size, void *line)
{
    (void)size;
    for (const ElfW(Phdr) *p = object->dlpi_phdr; p < object->dlpi_phdr + object->dlpi_phnum; p++) {
        for (size_t at = 0; p->p_type == PT_NOTE && at + sizeof(ElfW(Nhdr)) <= p->p_memsz;) {
            const ElfW(Nhdr) *note = (const ElfW(Nhdr) *)(object->dlpi_addr + p->p_vaddr + at);
            const size_t head = sizeof *note + (note->n_namesz + 3) / 4 * (size_t)4;

            for (size_t i = 0; note->n_type == NT_GNU_BUILD_ID && i < note->n_descsz; i++)
                add_hex(line, ((const uint8_t *)note)[head + i], 2);
            at += head + (note->n_descsz + 3) / 4 * (size_t)4;
        }
    }
    return 1;
}

/* Adds the frame if this object contains it. */
static int add_location(struct dl_phdr_info *object, size_t size, void *line)
{
    struct crash_line *l = line;
    const uintptr_t offset = l->address - object->dlpi_addr;
    const char *name = object->dlpi_name[0] == '\0' ? "program" : basename(object->dlpi_name);

    (void)size;
    for (const ElfW(Phdr) *p = object->dlpi_phdr; p < object->dlpi_phdr + object->dlpi_phnum; p++) {
        if (p->p_type != PT_LOAD || offset - p->p_vaddr >= p->p_memsz)
            continue;
        for (size_t i = 0; name[i] != '\0' && i < NAME_BYTES_MAX; i++)
            if (isalnum((unsigned char)name[i]) || strchr(".-_+", name[i]) != NULL)
                add_char(l, name[i]);
        add_text(l, "+0x");
        add_hex(l, offset, 8);
        return 1;
    }
    return 0;
}

/* An address outside every object may be overwritten data, so it is not shown. */
static _Unwind_Reason_Code add_frame(struct _Unwind_Context *context, void *line)
{
    struct crash_line *l = line;
    int is_exact = 0; /* else a return address, which follows its call */

    l->address = _Unwind_GetIPInfo(context, &is_exact);
    l->address -= !is_exact;
    if (l->frames++ > 0)
        add_char(l, ' ');
    if (dl_iterate_phdr(add_location, l) == 0)
        add_char(l, '?');
    return l->frames < FRAMES_MAX ? _URC_NO_REASON : _URC_END_OF_STACK;
}

static void give_up(int number)
{
    (void)number;
    _exit(128 + SIGABRT);
}

/* stderr may be on a disk that hangs, and the other threads must not keep serving. */
static void limit_time(void)
{
    sigset_t set;

    sigemptyset(&set);
    sigaddset(&set, SIGALRM);
    sigaction(SIGALRM, &(struct sigaction){.sa_handler = give_up}, NULL);
    pthread_sigmask(SIG_UNBLOCK, &set, NULL);
    alarm(LIMIT_S);
}

static void on_fault(int number)
{
    static atomic_flag is_reporting = ATOMIC_FLAG_INIT;
    struct crash_line l = {0};
    ssize_t written;

    while (atomic_flag_test_and_set(&is_reporting))
        pause(); /* a second thread's fault must not end the process before the line is written */
    limit_time();
    if (flush_log != NULL)
        flush_log();
    add_text(&l, "{\"level\":\"fatal\",\"msg\":\"orlop crashed; please report this line\",\"signal\":\"");
    for (size_t i = 0; i < ARRAY_LEN(faults); i++)
        add_text(&l, faults[i].number == number ? faults[i].name : "");
    add_text(&l, "\",\"version\":\"" ORLOP_VERSION "\",\"build-id\":\"");
    dl_iterate_phdr(add_build_id, &l);
    add_text(&l, "\",\"stacktrace\":\"");
    _Unwind_Backtrace(add_frame, &l);
    add_text(&l, "\"}\n");
    written = write(STDERR_FILENO, l.text, l.len);
    (void)written; /* there is nowhere else to report to */
    sigaction(number, &(struct sigaction){.sa_handler = SIG_DFL}, NULL);
    raise(number);
}

void crash_log_install(void (*flush)(void))
{
    static char stack[64 << 10];
    const struct sigaction action = {.sa_handler = on_fault, .sa_flags = SA_ONSTACK};
    struct sigaction before;

    if (sigaction(SIGSEGV, NULL, &before) != 0 || (before.sa_flags & SA_SIGINFO)) /* a sanitizer's */
        return;
    flush_log = flush;
    sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof stack}, NULL);
    for (size_t i = 0; i < ARRAY_LEN(faults); i++)
        sigaction(faults[i].number, &action, NULL);
}
