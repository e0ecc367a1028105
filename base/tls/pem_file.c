#include "base/tls/pem_file.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <unistd.h>

#include "base/os/input.h"
#include "base/out_of_memory.h"

#define BEGIN  "-----BEGIN "
#define END    "-----END "
#define DASHES "-----"

enum {
    FILE_BYTES_MAX = 32 << 20 /* holds a CRL with half a million entries */,
    LINE_CHARACTERS = 64,
    LABEL_BYTES_MAX = 64
};

static void put(BIO *out, const void *data, size_t len)
{
    if (len > 0 && BIO_write(out, data, (int)len) != (int)len)
        out_of_memory();
}

static const char *find(const char *from, const char *end, const char *wanted)
{
    return memmem(from, (size_t)(end - from), wanted, strlen(wanted));
}

/* Only a key with a passphrase has headers. They are copied, so that OpenSSL recognises it. */
static void put_body(BIO *out, const char *at, const char *end)
{
    size_t column = 0;

    if (memchr(at, ':', (size_t)(end - at)) != NULL) {
        put(out, at, (size_t)(end - at));
        return;
    }
    for (; at < end; at++) {
        if (isspace((unsigned char)*at))
            continue;
        if (column++ % LINE_CHARACTERS == 0)
            put(out, "\n", 1);
        put(out, at, 1);
    }
    put(out, "\n", 1);
}

/* Copies the block at `begin`, which must end before `end`. Returns where it ends, or NULL if it does not. */
static const char *put_block(BIO *out, const char *begin, const char *end)
{
    const char *const label = begin + strlen(BEGIN), *const label_end = find(label, end, DASHES), *last;
    char last_line[sizeof END DASHES + LABEL_BYTES_MAX];

    if (label_end == NULL || label_end - label > LABEL_BYTES_MAX)
        return NULL;
    snprintf(last_line, sizeof last_line, END "%.*s" DASHES, (int)(label_end - label), label);
    last = find(label_end + strlen(DASHES), end, last_line);
    if (last == NULL)
        return NULL;
    put(out, begin, (size_t)(label_end - begin) + strlen(DASHES));
    put_body(out, label_end + strlen(DASHES), last);
    put(out, last_line, strlen(last_line));
    put(out, "\n", 1);
    return last + strlen(last_line);
}

/* The first character before `begin` on its line, other than blanks and a byte-order mark; or `begin` itself. */
static const char *first_on_line(const char *from, const char *begin)
{
    const char *const newline = memrchr(from, '\n', (size_t)(begin - from)), *const line =
                                                                                 newline == NULL ? from : newline + 1;

    return line + strspn(line, " \t\r\xef\xbb\xbf");
}

static void note_flaw(struct pem_file *f, const char *text, const char *at, const char *what)
{
    size_t line = 1;

    if (f->flaw[0] != '\0')
        return;
    for (; text < at; text++)
        line += *text == '\n';
    snprintf(f->flaw, sizeof f->flaw, "the PEM block in line %zu %s", line, what);
}

/* A zero byte follows the text. */
static void put_blocks(struct pem_file *f, struct bytes content)
{
    const char *const text = (const char *)content.data, *const end = text + content.len;
    const char *done = text, *begin = find(text, end, BEGIN);
    bool is_commented = false;

    if (begin == NULL)
        put(f->blocks, text, content.len);
    while (begin != NULL) {
        const char *const next = find(begin + strlen(BEGIN), end, BEGIN), *const first = first_on_line(done, begin);
        const char *last = NULL;

        is_commented = *first == '#' || (is_commented && memchr(done, '\n', (size_t)(begin - done)) == NULL);
        if (!is_commented && first != begin)
            note_flaw(f, text, begin, "has other text before its BEGIN");
        else if (!is_commented && (last = put_block(f->blocks, begin, next ?: end)) == NULL)
            note_flaw(f, text, begin, "has no matching END line");
        done = last ?: begin + strlen(BEGIN);
        begin = next;
    }
}

static const char *read_blocks(struct input *in, struct pem_file *out)
{
    struct bytes content;

    if (!input_rest(in, FILE_BYTES_MAX, &content))
        return errno == EFBIG ? "the file is larger than 32 MiB" : strerror(errno);
    if (bytes_start_with(content, BYTES_LIT("\xff\xfe")) || bytes_start_with(content, BYTES_LIT("\xfe\xff")))
        return "the file is in UTF-16; save it as UTF-8";
    *out = (struct pem_file){.blocks = BIO_new(BIO_s_mem())};
    if (out->blocks == NULL)
        out_of_memory();
    BIO_set_mem_eof_return(out->blocks, 0);
    put_blocks(out, content);
    return NULL;
}

const char *pem_file_read(const char *path, struct pem_file *out)
{
    struct input in = {.fd = open(path, O_RDONLY | O_CLOEXEC)};
    const char *why;

    if (in.fd < 0)
        return strerror(errno);
    why = read_blocks(&in, out);
    if (in.len > 0)
        OPENSSL_cleanse(in.data, in.len);
    input_deinit(&in);
    close(in.fd);
    return why;
}
