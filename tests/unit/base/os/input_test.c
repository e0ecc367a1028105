#include "base/os/input.h"

#include <criterion/criterion.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/prng.h"
#include "tests/unit/support/leak_check.h"

TestSuite(input, .fini = leak_check);

static struct input input_of(struct bytes content)
{
    const int fd = memfd_create("input", MFD_CLOEXEC);

    cr_assert_eq(pwrite(fd, content.data, content.len, 0), (ssize_t)content.len);
    return (struct input){.fd = fd};
}

static void close_input(struct input *in)
{
    input_deinit(in);
    close(in->fd);
}

static void append_random_line(struct prng *random, struct buf *text)
{
    const uint64_t len = prng_below(random, prng_below(random, 20) == 0 ? 200000 : 50);

    for (uint64_t i = 0; i < len; i++)
        buf_append_byte(text, (uint8_t)"ab \0\t\xff"[prng_below(random, 6)]);
}

Test(input, random_lines_read_back_with_any_line_end)
{
    enum { LINES = 200 };
    struct buf text = {0};
    size_t starts[LINES], ends[LINES];
    struct prng random;
    struct input in;
    struct bytes line;

    prng_init(&random, 1);
    buf_append_str(&text, "\xef\xbb\xbf");
    for (size_t i = 0; i < LINES; i++) {
        starts[i] = text.len;
        append_random_line(&random, &text);
        ends[i] = text.len;
        buf_append_str(&text, prng_below(&random, 2) == 0 ? "\n" : "\r\n");
    }
    buf_append_str(&text, "last");
    in = input_of(buf_bytes(&text));
    for (size_t i = 0; i < LINES; i++) {
        cr_assert_eq(input_line(&in, 1 << 20, &line), INPUT_LINE);
        cr_assert(bytes_eq(line, bytes_of(text.data + starts[i], ends[i] - starts[i])), "line %zu", i + 1);
        cr_assert_eq(line.data[line.len], 0);
    }
    cr_assert_eq(input_line(&in, 1 << 20, &line), INPUT_LINE);
    cr_expect(bytes_eq(line, BYTES_LIT("last")));
    cr_expect_eq(input_line(&in, 1 << 20, &line), INPUT_END);
    cr_expect_eq(in.taken, text.len);
    cr_expect_eq(in.lines, LINES + 1);
    close_input(&in);
    buf_deinit(&text);
}

Test(input, the_limit_is_exact)
{
    struct input in = input_of(BYTES_LIT("1234\n12345\r\n"));
    struct bytes got;

    cr_expect_eq(input_line(&in, 4, &got), INPUT_LINE);
    cr_expect_eq(input_line(&in, 4, &got), INPUT_FAILED);
    cr_expect_eq(errno, EFBIG);
    cr_expect_not(input_rest(&in, 6, &got));
    cr_expect_eq(errno, EFBIG);
    cr_assert(input_rest(&in, 7, &got));
    cr_expect(bytes_eq(got, BYTES_LIT("12345\r\n")));
    close_input(&in);
}

Test(input, endless_input_takes_no_more_memory_than_the_limit)
{
    enum { LIMIT = 3 << 20 };
    struct input in = {.fd = open("/dev/zero", O_RDONLY | O_CLOEXEC)};
    struct bytes got;

    cr_expect_eq(input_line(&in, LIMIT, &got), INPUT_FAILED);
    cr_expect_not(input_rest(&in, LIMIT, &got));
    cr_expect_lt(in.cap, LIMIT + LIMIT / 10);
    close_input(&in);
}

Test(input, a_read_error_is_not_the_end)
{
    struct input in = {.fd = open("/", O_RDONLY | O_CLOEXEC)};
    struct bytes got;

    cr_expect_eq(input_line(&in, 100, &got), INPUT_FAILED);
    cr_expect_eq(errno, EISDIR);
    cr_expect_not(input_rest(&in, 100, &got));
    close_input(&in);
}

Test(input, half_a_line_does_not_block_a_reader_that_never_waits)
{
    struct input in = {.never_waits = true};
    struct bytes got;
    int ends[2];

    cr_assert_eq(pipe(ends), 0);
    in.fd = ends[0];
    cr_assert_eq(write(ends[1], "a", 1), 1);
    cr_expect_eq(input_line(&in, 100, &got), INPUT_LATER);
    cr_assert_eq(write(ends[1], "b\n", 2), 2);
    cr_assert_eq(input_line(&in, 100, &got), INPUT_LINE);
    cr_expect(bytes_eq(got, BYTES_LIT("ab")));
    close(ends[1]);
    cr_expect_eq(input_line(&in, 100, &got), INPUT_END);
    close_input(&in);
}
