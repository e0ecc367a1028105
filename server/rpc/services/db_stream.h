/* db_stream -- the state as etcd's backend file (etcd_db.h), made on the pool while it is sent from the loop.
 *
 * Pages are made and hashed a few hundred KiB at a time, the next ones while those before are taken: so a file of any size costs two
 * such pieces, and is made as fast as it is taken. Nothing waits for it: neither writes nor the removal of what is compacted
 * meanwhile (kv_view_copy()).
 *
 *   pool   make() ......... make() .........
 *   loop             \-> made()       db_stream_pages(), db_stream_took() ...
 *
 * All functions are for the loop's thread; when there is something new, runtime_wake() has everybody look again. */
#ifndef ORLOP_SERVER_RPC_DB_STREAM_H
#define ORLOP_SERVER_RPC_DB_STREAM_H

#include "server/net/loop/runtime.h"
#include "storage/kv/kv_store.h"

struct db_stream;

enum { DB_STREAM_UNIT = 32768, DB_STREAM_HASH_BYTES = 32 };

enum db_stream_content { DB_STREAM_ALL, DB_STREAM_WITHOUT_KEYS };

/* Begins at once. The view is the caller's. */
struct db_stream *db_stream_new(struct runtime *r, struct kv_view *view, enum db_stream_content content);
void db_stream_free(struct db_stream *s);            /* work that is still going on ends by itself; NULL is fine */
uint64_t db_stream_bytes(const struct db_stream *s); /* of the whole file; 0: not known yet */
/* The next pages: a multiple of DB_STREAM_UNIT, except at the end; borrowed until db_stream_took(). ERR_BUSY: not made yet.
 * ERR_NOT_FOUND: that was all. */
MUST_CHECK err_t db_stream_pages(struct db_stream *s, struct bytes *pages);
void db_stream_took(struct db_stream *s, size_t bytes);
/* SHA-256 of everything, once, at the end. */
void db_stream_hash(struct db_stream *s, uint8_t out[DB_STREAM_HASH_BYTES]);

#endif
