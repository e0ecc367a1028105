/* A load generator for the JSON gateway: HTTP/1.1, with one request at a time on each connection.
 *
 * usage: gateway_load put|get|watch PORT CLIENTS SECONDS
 *
 * `watch`: every client watches one key, which is written again once all have received the last event; each event
 * counts as an operation. `hold`: keeps that many idle watches open until stdin ends. Prints one line of JSON, as
 * loadgen does. */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/base64.h"
#include "bench/latency.h"

enum { CLIENTS_MAX = 4096, BUFFER_BYTES = 8192, KEY_BYTES = 48, VALUE_BYTES = 256, TEXT_BYTES = 1024 };

struct client {
    int fd;
    uint64_t sent_ns;
    size_t have;
    char in[BUFFER_BYTES];
};

static struct client clients[CLIENTS_MAX + 1]; /* the last one writes the watched key */
static struct pollfd polls[CLIENTS_MAX + 1];
static struct latency latency;
static uint64_t done;

static void die(const char *what)
{
    perror(what);
    exit(1);
}

static void dial(struct client *c, uint16_t port)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int on = 1;

    c->fd = socket(AF_INET, SOCK_STREAM, 0);
    if (c->fd < 0 || connect(c->fd, (struct sockaddr *)&to, sizeof to) != 0)
        die("connect");
    setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

static void append_base64(char *text, const char *name, size_t len, unsigned seed)
{
    char bytes[VALUE_BYTES + 1];
    char *at = text + strlen(text);

    snprintf(bytes, sizeof bytes, "%0*u", (int)len, seed);
    at += sprintf(at, "\"%s\":\"", name);
    at = (char *)base64_encode(bytes_of(bytes, len), (uint8_t *)at);
    strcpy(at, "\"");
}

static void post(struct client *c, const char *path, const char *body)
{
    char text[2 * TEXT_BYTES];
    int len = snprintf(text, sizeof text, "POST %s HTTP/1.1\r\nHost: x\r\nContent-Length: %zu\r\n\r\n%s", path,
                       strlen(body), body);

    c->sent_ns = now_ns();
    if (write(c->fd, text, (size_t)len) != len)
        die("write");
}

static void ask(struct client *c, const char *what, unsigned key)
{
    char body[TEXT_BYTES] = "{";

    append_base64(body, "key", KEY_BYTES, key);
    if (strcmp(what, "put") == 0) {
        strcat(body, ",");
        append_base64(body, "value", VALUE_BYTES, key);
    }
    strcat(body, "}");
    post(c, strcmp(what, "put") == 0 ? "/v3/kv/put" : "/v3/kv/range", body);
}

static void watch(struct client *c)
{
    char body[TEXT_BYTES] = "{\"create_request\":{";

    append_base64(body, "key", KEY_BYTES, 0);
    strcat(body, "}}");
    post(c, "/v3/watch", body);
}

static void receive(struct client *c)
{
    ssize_t n = read(c->fd, c->in + c->have, BUFFER_BYTES - 1 - c->have);

    if (n <= 0)
        die("read");
    c->have += (size_t)n;
    c->in[c->have] = '\0';
}

/* True: a complete response was consumed. */
static bool take_answer(struct client *c)
{
    const char *end = strstr(c->in, "\r\n\r\n"), *length = strstr(c->in, "Content-Length: ");
    size_t whole;

    if (c->have == 0 || end == NULL || length == NULL)
        return false;
    whole = (size_t)(end + 4 - c->in) + strtoul(length + 16, NULL, 10);
    if (c->have < whole)
        return false;
    if (strncmp(c->in + 9, "200", 3) != 0) {
        fprintf(stderr, "%s\n", c->in);
        exit(1);
    }
    c->have = 0;
    return true;
}

static void note(uint64_t since_ns)
{
    latency_add(&latency, now_ns() - since_ns);
    done++;
}

static void answer_all(const char *what, unsigned count, uint64_t until_ns)
{
    for (unsigned i = 0; i < count; i++)
        ask(&clients[i], what, i);
    while (now_ns() < until_ns) {
        poll(polls, count, 100);
        for (unsigned i = 0; i < count; i++) {
            if ((polls[i].revents & POLLIN) == 0)
                continue;
            receive(&clients[i]);
            if (!take_answer(&clients[i]))
                continue;
            note(clients[i].sent_ns);
            ask(&clients[i], what, i);
        }
    }
}

/* A JSON line ends with LF, and the CR LF that ends its HTTP chunk follows. */
static bool take_line(struct client *c, const char *with)
{
    const char *found = strstr(c->in, with), *end = found == NULL ? NULL : strstr(found, "}\n\r\n");

    if (c->have == 0 || end == NULL)
        return false;
    c->have -= (size_t)(end + 4 - c->in);
    memmove(c->in, end + 4, c->have + 1);
    return true;
}

static void wait_for_lines(unsigned count, const char *with, uint64_t since_ns)
{
    unsigned missing = count;

    for (unsigned i = 0; i < count; i++)
        polls[i].fd = clients[i].fd;
    while (missing > 0) {
        poll(polls, count, 1000);
        for (unsigned i = 0; i < count; i++) {
            if ((polls[i].revents & POLLIN) == 0)
                continue;
            receive(&clients[i]);
            if (!take_line(&clients[i], with))
                continue;
            polls[i].fd = -1; /* this client has received the line */
            missing--;
            if (since_ns != 0)
                note(since_ns);
        }
    }
}

static void open_watches(unsigned count)
{
    for (unsigned i = 0; i < count; i++)
        watch(&clients[i]);
    wait_for_lines(count, "\"created\":true", 0);
}

static void write_to_watchers(unsigned count, uint16_t port, uint64_t until_ns)
{
    struct client *writer = &clients[count];

    dial(writer, port);
    while (now_ns() < until_ns) {
        ask(writer, "put", 0);
        wait_for_lines(count, "\"events\":", writer->sent_ns);
        do
            receive(writer);
        while (!take_answer(writer));
    }
}

int main(int argc, char **argv)
{
    uint16_t port = argc > 2 ? (uint16_t)atoi(argv[2]) : 0;
    unsigned count = argc > 3 ? (unsigned)atoi(argv[3]) : 0;
    double seconds = argc > 4 ? atof(argv[4]) : 0;
    uint64_t began = now_ns(), until = began + (uint64_t)(seconds * 1e9);

    if (seconds <= 0 || count == 0 || count > CLIENTS_MAX) {
        fputs("usage: gateway_load put|get|watch|hold PORT CLIENTS SECONDS\n", stderr);
        return 2;
    }
    for (unsigned i = 0; i < count; i++) {
        dial(&clients[i], port);
        polls[i] = (struct pollfd){.fd = clients[i].fd, .events = POLLIN};
    }
    if (argv[1][0] == 'w' || argv[1][0] == 'h')
        open_watches(count);
    if (argv[1][0] == 'h') {
        puts("{}");
        fflush(stdout);
        return getchar() == EOF ? 0 : 1;
    }
    if (argv[1][0] == 'w')
        write_to_watchers(count, port, until);
    else
        answer_all(argv[1], count, until);
    seconds = (double)(now_ns() - began) / 1e9;
    printf("{\"ops\":%llu,\"per_second\":%.1f,\"p50_us\":%.1f,\"p99_us\":%.1f}\n", (unsigned long long)done,
           (double)done / seconds, (double)latency_percentile(&latency, 50) / 1e3,
           (double)latency_percentile(&latency, 99) / 1e3);
    return 0;
}
