/* client_account -- what each client connection costs, and the table of all such accounts.
 *
 * A client is its user, or else the name in its certificate, or else its host. A connection belongs to the user of its
 * latest request. The table holds the open connections, whose number is limited, and a bounded number of rows for
 * those that have closed since the previous sample. Any thread may call every function, except where noted. */
#ifndef ORLOP_SERVER_NET_CLIENT_ACCOUNT_H
#define ORLOP_SERVER_NET_CLIENT_ACCOUNT_H

#include "base/arena.h"
#include "base/buf.h"
#include "base/logger.h"
#include "base/memory_account.h"
#include "base/os/peer_address.h"
#include "base/queue/fair_queue.h"

struct client_account;
struct client_accounts;
struct runtime;

enum client_counter {
    /* Reported for the last interval: */
    CLIENT_REQUESTS,
    CLIENT_WORK_US, /* measured for scans, and estimated for the rest */
    CLIENT_RECEIVED_BYTES,
    CLIENT_SENT_BYTES,
    CLIENT_REFUSALS,
    /* Reported as they stand: */
    CLIENT_LEASES, /* granted */
    CLIENT_WATCHES,
    CLIENT_HELD_BYTES, /* by open calls */
    CLIENT_COUNTERS,
    CLIENT_RATES = CLIENT_LEASES
};
enum { CLIENT_NAME_BYTES = 80, CLIENT_EXAMPLE_BYTES = 96 };
enum client_order {
    CLIENT_DISCONNECT = 1,
    CLIENT_SHED = 2,      /* end some of its calls */
    CLIENT_DRAIN = 4,     /* close it gracefully */
    CLIENT_SEND_AWAY = 8, /* see client_accounts_send_away() */
};

struct client_accounts *client_accounts_new(void);
void client_accounts_free(struct client_accounts *all); /* all accounts are closed; NULL is fine */

struct client_account_options {
    const char *address; /* as by peer_address() */
    struct bytes name;   /* empty: its host */
    /* The rest is zero for the clients inside the process. */
    const struct memory_account *calls; /* held on the connection's own loop, and not counted otherwise */
    struct runtime *runtime;
    void (*obey)(void *ctx, unsigned orders); /* on that loop */
    void *ctx;
};
/* Both on the connection's loop. Closing releases the reference that opening returned. */
struct client_account *client_account_open(struct client_accounts *all, const struct client_account_options *o);
void client_account_close(struct client_account *a);
struct client_account *client_account_ref(struct client_account *a); /* NULL is fine */
void client_account_unref(struct client_account *a);                 /* likewise */

/* The connection's unread unary responses. They are here because the main loop needs them for relayed calls. */
struct client_unread {
    struct memory_account queued;  /* changed only on the connection's loop */
    struct memory_account relayed; /* on their way to that loop */
};
struct client_unread *client_account_unread(struct client_account *a);

/* Its grants from the reserve of leases (server/rpc/services/lease_reserve.c). Only the main loop uses them. */
struct client_reserve {
    struct buf grants;
    uint64_t checked_ms;
};
struct client_reserve *client_account_reserve(struct client_account *a);

void client_account_add(struct client_account *a, enum client_counter which, int64_t amount);
int64_t client_account_get(const struct client_account *a, enum client_counter which); /* since it was opened */
void client_account_set_user(struct client_account *a, struct bytes name);
const char *client_account_name(const struct client_account *a, char out[CLIENT_NAME_BYTES]);
const char *client_account_address(const struct client_account *a);
struct fair_key client_account_key(const struct client_account *a);
/* Counts a request that was refused because the member is overloaded, and for no fault of the request. */
void client_account_note_overload(struct client_account *a);
uint64_t client_accounts_overloads(const struct client_accounts *all);
/* A write of this connection has ended without a result. Its next linearizable read waits for that result. */
void client_account_note_open_write(struct client_account *a);
/* 0: there is none. Otherwise a mark of those so far, for client_account_settle_writes(). */
uint64_t client_account_open_writes(const struct client_account *a);
void client_account_settle_writes(struct client_account *a, uint64_t mark);
/* One request of each interval is kept as an example. */
bool client_account_wants_example(const struct client_account *a);
void client_account_set_example(struct client_account *a, const char *text);

/* For when the memory of open calls is short. True: no other client or connection holds much more than this one.
 * Otherwise, with `shed`, the largest holder is told to end some calls. */
bool client_account_holds_most(struct client_account *a, uint64_t now_ms, bool shed);
/* Closes the connections with that name, host or address, except the caller's own. Returns their number. */
size_t client_account_disconnect_others(const struct client_account *caller, const char *which);
/* Drains the connections that come from the caller's host and one of these ports. */
void client_account_drain_ports(const struct client_account *caller, const uint32_t *ports, size_t count);
/* A gateway asks the member not to stop before that time. It replaces its earlier request, and ends with its connection. */
void client_account_delay_stop(struct client_account *a, uint64_t until_ms);
bool client_accounts_delay_stop(struct client_accounts *all, uint64_t now_ms); /* any such request holds */
/* For when connections are short. Drains up to an eighth of them: the newest of those without a call or a recent request. */
void client_accounts_drain_idle(struct client_accounts *all);
/* While it is on, HTTP/2 connections are drained, and new ones are refused, so that gRPC clients use another member. HTTP/1
 * is still served, and so are the clients that announce H2_SETTING_CHANGES_MEMBERS. */
void client_accounts_send_away(struct client_accounts *all, bool on);
bool client_accounts_are_sent_away(const struct client_accounts *all);

struct client_line {
    char name[CLIENT_NAME_BYTES], address[PEER_ADDRESS_BYTES], example[CLIENT_EXAMPLE_BYTES];
    bool is_closed; /* the line sums up closed connections, and the address is their host */
    uint64_t values[CLIENT_COUNTERS];
};
struct client_lines {
    struct client_line *items;
    size_t count;
    uint64_t interval_ms; /* 0: none has ended yet */
};
/* Ends an interval. If the clients have kept the member busy, it logs the busiest connection. */
void client_accounts_sample(struct client_accounts *all, uint64_t now_ms, struct logger *logger);
struct client_lines client_accounts_read(struct client_accounts *all, struct arena *arena);
/* The same for the last minutes, as by client_history_read(). */
struct client_lines client_accounts_read_recent(struct client_accounts *all, struct arena *arena);

#endif
