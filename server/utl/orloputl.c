/* orloputl as an executable of its own. In a static build, server/main/main.c takes this file's place. */
#include "server/utl/utl.h"

struct program program;

int main(int argc, char **argv)
{
    return utl_main(argc, argv);
}
