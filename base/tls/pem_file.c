#include "base/tls/pem_file.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/mem.h"
#include "base/os/input.h"
#include "base/out_of_memory.h"

#define BEGIN  "-----BEGIN "
#define END    "-----END "
#define DASHES "-----"

enum { LINE_CHARACTERS = 64, LABEL_BYTES_MAX = 64 };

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

/* False: there is none. A zero byte follows the text. */
static bool put_blocks(struct pem_file *f, struct bytes content)
{
    const char *const text = (const char *)content.data, *const end = text + content.len;
    const char *done = text, *begin = find(text, end, BEGIN);
    bool is_commented = false;

    if (begin == NULL)
        return false;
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
    return true;
}

/* False: the content is not exactly one certificate in DER. */
static bool put_der_certificate(struct pem_file *f, struct bytes content)
{
    const unsigned char *end = content.data;
    X509 *certificate;
    bool is_whole;

    ERR_set_mark();
    certificate = d2i_X509(NULL, &end, (long)content.len);
    ERR_pop_to_mark();
    is_whole = certificate != NULL && end == content.data + content.len;
    if (is_whole && PEM_write_bio_X509(f->blocks, certificate) != 1)
        out_of_memory();
    X509_free(certificate);
    return is_whole;
}

/* False: the content is not exactly one private key in DER. */
static bool put_der_key(struct pem_file *f, struct bytes content)
{
    const unsigned char *end = content.data;
    EVP_PKEY *key;
    bool is_whole;

    ERR_set_mark();
    key = d2i_AutoPrivateKey(NULL, &end, (long)content.len);
    is_whole = key != NULL && end == content.data + content.len &&
               PEM_write_bio_PrivateKey(f->blocks, key, NULL, NULL, 0, NULL, NULL) == 1;
    ERR_pop_to_mark();
    EVP_PKEY_free(key);
    return is_whole;
}

static bool put_pem_or_der(struct pem_file *f, struct bytes content)
{
    return put_blocks(f, content) || put_der_certificate(f, content) || put_der_key(f, content);
}

/* False: the content is not the base64 of one of those forms. */
static bool put_decoded(struct pem_file *f, struct bytes content)
{
    uint8_t *data = mem_zalloc(content.len + 1);
    size_t len = 0;
    bool is_known;

    for (size_t i = 0; i < content.len; i++) /* base64_decode() would count line ends towards the padding */
        if (!isspace(content.data[i]))
            data[len++] = content.data[i];
    is_known = base64_decode(bytes_of(data, len), data, &len);
    data[len] = '\0';
    is_known = is_known && put_pem_or_der(f, bytes_of(data, len));
    OPENSSL_cleanse(data, content.len);
    mem_free(data);
    return is_known;
}

static bool is_pipe(int fd)
{
    struct stat file;

    return fstat(fd, &file) == 0 && S_ISFIFO(file.st_mode);
}

static const char *read_blocks(struct input *in, struct pem_file *out)
{
    struct bytes content;

    if (!input_rest(in, PEM_FILE_BYTES_MAX, &content))
        return errno == EFBIG ? "the file is larger than 32 MiB" : strerror(errno);
    if (content.len == 0 && is_pipe(in->fd))
        return "the pipe is empty; it can be read only once, so use a regular file";
    if (bytes_start_with(content, BYTES_LIT("\xff\xfe")) || bytes_start_with(content, BYTES_LIT("\xfe\xff")))
        return "the file is in UTF-16; save it as UTF-8";
    *out = (struct pem_file){.blocks = BIO_new(BIO_s_mem())};
    if (out->blocks == NULL)
        out_of_memory();
    BIO_set_mem_eof_return(out->blocks, 0);
    if (!put_pem_or_der(out, content) && !put_decoded(out, content))
        put(out->blocks, content.data, content.len);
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
