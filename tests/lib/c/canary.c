/* canary overflow|freed|leak|race -- commits that fault, to prove that a sanitizer's report fails a test part. */
#include <limits.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

static volatile int number = INT_MAX;
static char *volatile block;
static void (*volatile release)(void *) = free; /* or the compiler would warn */

static void *lose_blocks(void *unused)
{
    for (int i = 0; i < 100; i++)
        block = malloc(1);
    return unused;
}

int main(int argc, char **argv)
{
    const char *fault = argv[argc - 1];
    pthread_t threads[4];

    if (strcmp(fault, "overflow") == 0) {
        number += argc;
    } else if (strcmp(fault, "freed") == 0) {
        block = malloc(1);
        release(block);
        block[0] = 1;
    } else if (strcmp(fault, "leak") == 0) {
        lose_blocks(NULL);
    } else {
        for (size_t i = 0; i < 4; i++)
            pthread_create(&threads[i], NULL, lose_blocks, NULL);
        for (size_t i = 0; i < 4; i++)
            pthread_join(threads[i], NULL);
    }
    return 0;
}
