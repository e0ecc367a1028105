/* pem_file -- the one reader of files with certificates, keys and CRLs.
 *
 * Templates, editors and `cat` leave empty lines, indentation, byte-order marks and missing line ends in such files.
 * OpenSSL rejects or skips those blocks, so each block is written again in its plain form. A block whose first line is
 * commented out with '#' is left out, like all text between blocks. */
#ifndef ORLOP_BASE_TLS_PEM_FILE_H
#define ORLOP_BASE_TLS_PEM_FILE_H

#include <openssl/bio.h>

#include "base/err.h"

struct pem_file {
    BIO *blocks;    /* in memory; the caller frees it. A file without any block, as in DER, is there unchanged */
    char flaw[128]; /* names the first block that had to be left out; or empty */
};

/* Returns why the file cannot be read, or NULL. */
MUST_CHECK const char *pem_file_read(const char *path, struct pem_file *out);

#endif
