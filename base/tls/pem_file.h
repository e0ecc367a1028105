/* pem_file -- the one reader of files with certificates, keys and CRLs.
 *
 * Templates, editors and `cat` leave empty lines, indentation, byte-order marks and missing line ends in such files.
 * OpenSSL rejects or skips those blocks, so each block is written again in its plain form. A block whose first line is
 * commented out with '#' is left out, like all text between blocks.
 *
 * A certificate or a key may also be in DER, and a whole file in base64, as a kubeconfig or a Secret holds it. */
#ifndef ORLOP_BASE_TLS_PEM_FILE_H
#define ORLOP_BASE_TLS_PEM_FILE_H

#include <openssl/bio.h>

#include "base/err.h"

enum { PEM_FILE_BYTES_MAX = 32 << 20 }; /* holds a CRL with half a million entries */

struct pem_file {
    BIO *blocks;    /* in memory; the caller frees it. Any other file, such as a CRL in DER, is there unchanged */
    char flaw[128]; /* names the first block that had to be left out; or empty */
};

/* Returns why the file cannot be read, or NULL. */
MUST_CHECK const char *pem_file_read(const char *path, struct pem_file *out);

#endif
