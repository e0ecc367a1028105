/* replay -- the main() of a fuzz target without libFuzzer: TARGET MUTATIONS [FILE...].
 *
 * It runs the empty input and each file, and then that many mutations of them, from a fixed seed. */
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/os/whole_file.h"
#include "base/prng.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { FILE_BYTES_MAX = 16 << 20, APPENDED_BYTES_MAX = 256, CHANGED_BYTES_MAX = 4 };

/* The input gets an allocation of exactly its size, so that AddressSanitizer sees a read beyond its end. */
static void run_mutation(struct bytes from, size_t len, size_t changes, struct prng *random)
{
    uint8_t *input = mem_alloc(len);

    for (size_t i = 0; i < len; i++)
        input[i] = i < from.len ? from.data[i] : (uint8_t)prng_next(random);
    for (size_t i = 0; i < changes && len > 0; i++)
        input[prng_below(random, len)] = (uint8_t)prng_next(random);
    LLVMFuzzerTestOneInput(input, len);
    mem_free(input);
}

/* A third of the mutations are shorter than the original, and a third longer. */
static size_t mutated_len(size_t len, struct prng *random)
{
    switch (prng_below(random, 3)) {
    case 0:
        return (size_t)prng_below(random, len);
    case 1:
        return len + (size_t)prng_below(random, APPENDED_BYTES_MAX);
    default:
        return len;
    }
}

int main(int argc, char **argv)
{
    struct arena arena = {0};
    struct prng random;
    struct bytes *inputs;
    size_t count = 1;

    if (argc < 2) {
        fprintf(stderr, "usage: %s MUTATIONS [FILE...]\n", argv[0]);
        return 2;
    }
    inputs = arena_alloc(&arena, (size_t)argc * sizeof *inputs);
    inputs[0] = (struct bytes){0};
    for (int i = 2; i < argc; i++) {
        inputs[count] = whole_file_read(&arena, argv[i], FILE_BYTES_MAX);
        if (inputs[count++].data == NULL) {
            perror(argv[i]);
            arena_deinit(&arena);
            return 2;
        }
    }
    prng_init(&random, 1);
    for (size_t i = 0; i < count; i++)
        run_mutation(inputs[i], inputs[i].len, 0, &random);
    for (unsigned long left = strtoul(argv[1], NULL, 10); left > 0; left--) {
        const struct bytes from = inputs[left % count];
        const size_t len = mutated_len(from.len, &random);

        run_mutation(from, len, 1 + (size_t)prng_below(&random, CHANGED_BYTES_MAX), &random);
    }
    arena_deinit(&arena);
    return 0;
}
