/* What a configuration file, a command line and an environment may hold. The first byte chooses;
 * for the latter two the rest is cut at newlines. Whatever the bytes are, the answer is a checked
 * config or a reason to stop, and what was checked keeps its promises. */
#include <assert.h>
#include <stddef.h>
#include <stdint.h>

#include "base/mem.h"
#include "server/config/config_private.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { WORDS_MAX = 16 };

static void check_promises(const struct config *c)
{
    char report[1024];

    assert(c->heartbeat_interval_ms > 0 && c->heartbeat_interval_ms <= c->election_timeout_ms / 5);
    assert(c->election_timeout_ms <= 50000);
    assert(*c->data_dir != '\0');
    assert(c->quota_backend_bytes != 0);
    assert(c->max_concurrent_streams > 0);
    assert(c->grpc_keepalive_min_time > 0 && c->grpc_keepalive_interval > 0 && c->grpc_keepalive_timeout > 0);
    assert(c->watch_progress_notify_interval >= 100000000);
    assert(c->compaction_batch_limit > 0 && c->compaction_sleep_interval >= 0);
    for (size_t i = 0; i < c->listen_client_urls.count; i++)
        assert(url_is_unix(c->listen_client_urls.items[i]) || config_url_port(c->listen_client_urls.items[i]).len > 0);
    if (config_check_bootstrap(c, report, sizeof report) != OK)
        assert(report[0] != '\0');
}

static void check_refusal(const struct config_exit *e)
{
    assert(e->out != NULL || e->err != NULL || e->log_value != NULL);
    assert(e->out != NULL || e->status != 0);
}

static void load_file(struct bytes text)
{
    struct config *c = config_new();
    struct config_exit e = {0};

    c->config_file = "fuzz.yaml";
    if (config_file_parse(c, text, &e) && config_check(c, &e))
        check_promises(c);
    else
        check_refusal(&e);
    config_free(c);
}

static void load_words(struct bytes text, bool as_environment)
{
    char *copy = mem_zalloc(text.len + 1), *words[WORDS_MAX + 2] = {(char *)(uintptr_t)"orlop"}, *none[] = {NULL};
    struct config *c;
    struct config_exit e;
    int count = 1;

    memcpy(copy, text.data, text.len);
    for (char *p = strtok(copy, "\n"); p != NULL && count <= WORDS_MAX; p = strtok(NULL, "\n"))
        if (strstr(p, "config-file") == NULL && strstr(p, "CONFIG_FILE") == NULL) /* reads no file of this machine */
            words[count++] = p;
    if (config_load(as_environment ? 1 : count, words, as_environment ? words + 1 : none, &c, &e) == CONFIG_OK)
        check_promises(c);
    else
        check_refusal(&e);
    config_free(c);
    mem_free(copy);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes rest;

    if (size == 0)
        return 0;
    rest = bytes_of(data + 1, size - 1);
    switch (data[0]) {
    case 'a':
        load_words(rest, false);
        break;
    case 'e':
        load_words(rest, true);
        break;
    default:
        load_file(rest);
        break;
    }
    return 0;
}
