"""The hardening of the programs and libraries, and what a crash logs."""
import re
import signal
from pathlib import Path

from testlib import BUILD, ORLOP, ORLOPCTL, ORLOPUTL, ROOT, Member, expect, expect_crash, expect_equal, folder, preloaded, run, skip, test
from testlib.hardening import expect_hardened

LIBRARIES = [f"{BUILD}/client/liborlop.so", f"{BUILD}/client/liborlop-server.so"]
# Another thread crashes too, while the first one's stack is being logged.
CRASH_AT_SYNC = """
#define _GNU_SOURCE
#include <dlfcn.h>
#include <pthread.h>
#include <stdlib.h>
#include <unistd.h>
static void *crash(void *unused) { %s; return unused; }
int fdatasync(int fd) { if (access(TRIGGER, F_OK) == 0) crash(NULL); return fsync(fd); }
int _Unwind_Backtrace(void *trace, void *line)
{
    pthread_attr_t unblocked;
    pthread_t thread;

    pthread_attr_init(&unblocked);
    pthread_attr_setsigmask_np(&unblocked, &(sigset_t){0});
    pthread_create(&thread, &unblocked, crash, NULL);
    usleep(100000);
    return ((int (*)(void *, void *))dlsym(RTLD_NEXT, "_Unwind_Backtrace"))(trace, line);
}
"""


def skip_under_asan():
    if "__asan_init" in run("nm", "--dynamic", ORLOP):
        skip("a build with AddressSanitizer is not hardened, and reports crashes itself")


@test
def programs_and_libraries_are_hardened():
    skip_under_asan()
    for file in ORLOP, ORLOPCTL, ORLOPUTL, *LIBRARIES:
        expect_hardened(file)
        if "clang version" in run("readelf", "--string-dump=.comment", file):
            continue  # it does not record its options
        units = re.findall(r"GNU C2[3X] .*-fno-omit-frame-pointer.*", run("readelf", "--string-dump=.debug_str", file))
        for option in "-fstack-clash-protection", "-ftrivial-auto-var-init=zero", "-fcf-protection=full|-mbranch-protection=standard":
            expect(units and all(re.search(option, unit) for unit in units), f"a part of {file} lacks {option}")


@test
def the_libraries_install_no_signal_handler():
    for file in LIBRARIES:
        expect_equal(re.findall(r" (sigaction|signal|sigaltstack)\b", run("nm", "--dynamic", "--undefined-only", file)), [], file)


@test
def a_crash_logs_a_stack_that_the_debug_symbols_resolve():
    skip_under_asan()
    run(f"{ROOT}/deploy/package/lib/debug-symbols", "objcopy", symbols := folder(), ORLOP)
    for code, number in ("*(volatile int *)8 = 1", signal.SIGSEGV), ("abort()", signal.SIGABRT):
        expect_crash(number)
        trigger = Path(folder(), "trigger")
        member = Member(env=preloaded(CRASH_AT_SYNC % code, TRIGGER=str(trigger))).start(wrap=("prlimit", "--core=0"))
        member.put("hidden", "hidden")
        trigger.touch()
        member.attempt("--dial-timeout=5s", "--command-timeout=5s", "put", "hidden", "hidden")
        expect_equal(member.server.wait_exit(), -number, "the exit status")
        line = next(line for line in member.server.lines() if "build-id" in line)
        expect(line["signal"] == number.name and line["version"] in run(ORLOP, "--version") and "hidden" not in str(line), line)
        file = f"{symbols}/.build-id/{line['build-id'][:2]}/{line['build-id'][2:]}.debug"
        places = run("addr2line", "-e", file, *re.findall(r"program\+(\w+)", line["stacktrace"]))
        expect("preloaded.so+" in line["stacktrace"] and re.search(r"storage/\S+\.c:\d+", places), f"{line}: {places}")
