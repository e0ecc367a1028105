/* orloputl as an executable of its own. In a static build, cmd/orlop/main.c takes this file's place. */
#include "base/cli/crash_log.h"
#include "cmd/orloputl/utl.h"

struct program program;

int main(int argc, char **argv)
{
    crash_log_install(NULL);
    return utl_main(argc, argv);
}
