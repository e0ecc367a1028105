/* replicated_queue -- a job queue that is highly available without a server: run three copies.
 *
 *     replicated_queue NAME DIR a=http://10.0.0.1:2380,b=http://10.0.0.2:2380,c=http://10.0.0.3:2380 [FLAG...]
 *
 * Each line of standard input is the name of a job. One copy is the leader, and works through the queue. Any one copy
 * may be killed, or lose its directory: start it again with the same command. */
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

#include <orlop.h>

enum { TTL = 3, KEY_BYTES = 256, PAUSE_MS = 100 };
static const struct orlop_bytes none;

/* No retry helps once the member has failed. A supervisor starts the program again. */
static void exit_with(void *ctx, const char *why)
{
    (void)ctx;
    fprintf(stderr, "the store has failed: %s\n", why);
    _exit(1);
}

static bool call(struct orlop_request *r)
{
    struct orlop_reply *reply = orlop_call(r);
    const bool ok = orlop_code(reply) == ORLOP_OK;

    orlop_reply_free(reply);
    return ok;
}

/* A request that failed may have been applied. The comparisons make it safe to send again. */
static void *add_from_input(void *c)
{
    char todo[KEY_BYTES] = "todo/", done[KEY_BYTES];
    struct orlop_request *txn;

    while (scanf("%200s", todo + 5) == 1) {
        snprintf(done, sizeof done, "done/%s", todo + 5);
        do {
            txn = orlop_txn_if(orlop_txn(c), orlop_str(todo), none, ORLOP_VERSION_OF, ORLOP_EQUAL, 0);
            orlop_txn_if(txn, orlop_str(done), none, ORLOP_VERSION_OF, ORLOP_EQUAL, 0);
        } while (!call(orlop_txn_then(txn, orlop_put(c, orlop_str(todo), none))) && usleep(PAUSE_MS * 1000) == 0);
        printf("added %s\n", todo + 5);
    }
    return NULL;
}

/* The comparison fails once another copy can lead, so the result of a job is stored only once. */
static bool do_one_job(struct orlop_client *c, const struct orlop_kv *post, const char *name)
{
    struct orlop_request *r = orlop_with(orlop_get(c, orlop_str("todo/")), ORLOP_PREFIX, 1);
    struct orlop_reply *first = orlop_call(orlop_with(r, ORLOP_LIMIT, 1));
    char done[KEY_BYTES];
    size_t count;
    const struct orlop_kv *job = orlop_kvs(first, &count);

    if (count == 1) { /* the real work goes here */
        snprintf(done, sizeof done, "done/%.*s", (int)job->key.len - 5, (const char *)job->key.data + 5);
        r = orlop_txn_if(orlop_txn(c), post->key, none, ORLOP_CREATE_REVISION_OF, ORLOP_EQUAL, post->create_revision);
        orlop_txn_then(r, orlop_delete(c, job->key));
        call(orlop_txn_then(r, orlop_put(c, orlop_str(done), orlop_str(name))));
    }
    orlop_reply_free(first);
    return count == 1;
}

static void lead(struct orlop_client *c, const char *name)
{
    struct orlop_stream *held = orlop_open(orlop_hold_leadership(c, orlop_str("leader"), TTL, none), NULL, NULL);
    struct orlop_reply *won = orlop_next(held, -1), *lost = NULL;
    size_t count;
    const struct orlop_kv *post = orlop_kvs(won, &count);

    if (orlop_code(won) == ORLOP_OK && printf("%s leads\n", name) > 0)
        while (lost == NULL)
            lost = orlop_next(held, do_one_job(c, post, name) ? 0 : PAUSE_MS);
    orlop_reply_free(lost);
    orlop_reply_free(won);
    orlop_close(held);
}

int main(int argc, char **argv)
{
    char why[1024] = "usage: replicated_queue NAME DIR PEERS [FLAG...]";
    struct orlop_server *server = NULL;
    struct orlop_client *c;
    pthread_t adder;

    if (argc >= 4)
        server = orlop_server_start(
            &(struct orlop_server_options){ORLOP_SERVER_OPTIONS, .name = argv[1], .data_dir = argv[2], .peers = argv[3],
                                           .failed = exit_with, .flags = (const char *const *)argv + 4},
            why, sizeof why);
    if (server == NULL)
        return fprintf(stderr, "%s\n", why), 1;
    setvbuf(stdout, NULL, _IOLBF, 0);
    c = orlop_server_client_with(server, &(struct orlop_options){ORLOP_OPTIONS, .call_timeout_ms = TTL * 1000L});
    pthread_create(&adder, NULL, add_from_input, c);
    for (enum orlop_code state; (state = orlop_server_wait(server, 10000, why, sizeof why)) != ORLOP_UNAVAILABLE;
         sleep(1))
        state == ORLOP_OK ? lead(c, argv[1]) : (void)fprintf(stderr, "%s\n", why);
    return fprintf(stderr, "%s\n", why), 1;
}
