// Package orlop is a client for etcd v3 clusters, and an embedded server.
//
//	etcd := orlop.Connect(orlop.Options{Endpoints: "127.0.0.1:2379"})
//	_, err := etcd.Put("greeting", "hello")
//
//	store, err := orlop.Start("--data-dir=store.data")
//	_, err = store.Put("greeting", "hello")
//
// A request without a context has a twin with one, such as ListContext. When a context ends, the call returns ctx.Err(); a write may
// still be applied. The context of a scan, watch or observer is its lifetime, and that of a session, lock or campaign limits only the
// wait. Options.Timeout, not the context, decides how long a request is retried.
//
// With any TLS option, every endpoint must use TLS. Otherwise each request returns an Error named INVALID_ARGUMENT.
//
// Anything may be closed from any goroutine, in any order and more than once. Later use returns an Error named CANCELLED.
//
// etcd's own client, go.etcd.io/etcd/client/v3, also works with both, and needs no cgo:
//
//	client, err := clientv3.New(clientv3.Config{Endpoints: []string{store.Endpoint()}})
package orlop
