/* server_peers -- one member among the others: its node on the peer transport.
 *
 * Messages of raft, questions between members (node.h) and the pages of the peer port: /version,
 * /members, /members/hashkv, /members/promote/<id>, /leases, /leases/internal, /downgrade/enabled
 * (docs/etcd/raft-wire.md 8.8). */
#ifndef ORLOP_SERVER_DRIVERS_PEERS_SERVER_PEERS_H
#define ORLOP_SERVER_DRIVERS_PEERS_SERVER_PEERS_H

#include "server/config/config.h"
#include "server/drivers/server_boot.h"
#include "server/drivers/server_ports.h"
#include "server/metrics/snapshot_stats.h"
#include "server/net/http/route_table.h"
#include "server/peers/peers.h"

struct rpc_server;
struct server_auto_join;
struct server_backup;
struct server_peers;
struct server_recover;

struct server_peers_options { /* all borrowed */
    const struct config *config;
    const struct server_tls *tls;
    const struct server_ports *ports; /* NULL: it only dials */
    struct runtime *runtime;
    struct logger *logger;
    struct snapshot_stats *snapshots;
    /* a peer says that this member was removed from the cluster */
    void (*removed)(void *ctx);
    void (*refused)(void *ctx, const char *error); /* this process is a copy of the member, and must exit */
    void *ctx;
};

/* Opens the peer listeners; nobody is served before server_peers_start(). */
MUST_CHECK err_t server_peers_open(const struct server_peers_options *o, char *report, size_t report_size,
                                   struct server_peers **out);
/* For a transport without a member; the caller adds the callbacks. */
struct peers_options server_peers_transport_options(const struct server_peers_options *o);
/* Borrows all three. */
void server_peers_start(struct server_peers *p, struct node *node, struct rpc_server *rpc,
                        const struct server_store *store);
void server_peers_attach_auto_join(struct server_peers *p, struct server_auto_join *a); /* borrowed, or NULL */
struct server_managed;
void server_peers_attach_managed(struct server_peers *p, struct server_managed *m);       /* borrowed; may be NULL */
void server_peers_attach_backup(struct server_peers *p, struct server_backup *backup);    /* borrowed, or NULL */
void server_peers_attach_recover(struct server_peers *p, const struct server_recover *r); /* borrowed */
/* `page` appends the JSON response to a member's POST of that path, or returns false. Attach it before the loop runs. */
void server_peers_attach_pages(struct server_peers *p, bool (*page)(void *ctx, enum route_id route, struct buf *out),
                               void *ctx);
/* Both accept NULL. */
void server_peers_stop(struct server_peers *p); /* drops every connection and request */
void server_peers_free(struct server_peers *p);

/* For node_options. */
void server_peers_send(struct server_peers *p, struct raft_messages *messages);
void server_peers_ask(struct server_peers *p, uint64_t to, uint64_t ask_id, enum node_question kind, struct bytes body,
                      uint64_t timeout_ms);
void server_peers_members(struct server_peers *p, const struct cluster_info *c);
void server_peers_send_db(struct server_peers *p, uint64_t to, uint64_t ask_id, struct kv_view *view,
                          struct bytes message);
uint64_t server_peers_connected_ms(const struct server_peers *p, uint64_t peer);
bool server_peers_clock(const struct server_peers *p, uint64_t peer, struct peer_clock *out); /* false: not measured */
bool server_peers_knows(const struct server_peers *p, uint64_t peer, const char *capability);

void server_peers_turn(struct server_peers *p); /* once a turn of the loop */
/* Another member has accepted this one's incarnation, on a connection of either direction. */
bool server_peers_accept_us(const struct server_peers *p);
/* This data directory was refused as a copy, and no member has accepted it since. */
bool server_peers_refuse_us(const struct server_peers *p);
/* Another process runs as this member. Records that, and calls `refused` a moment later. */
void server_peers_found_original(struct server_peers *p);

struct peers *server_peers_transport(struct server_peers *p);

#endif
