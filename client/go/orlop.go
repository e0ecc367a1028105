// Package orlop is a client of etcd v3 clusters, and runs a member of one inside a Go program: no server to install, and no port.
//
//	etcd := orlop.Connect(orlop.Options{Endpoints: "127.0.0.1:2379"})
//	_, err := etcd.Put("greeting", "hello")
//
//	store, err := orlop.Start("--data-dir=store.data")
//	_, err = store.Put("greeting", "hello")
//
// When a context ends, the call returns ctx.Err(); a write may still be applied. The context of a watch or observer is its lifetime,
// and that of a session, lock or campaign limits only the wait. Options.Timeout, not the context, decides how long a request is retried.
//
// TLS options for a plaintext endpoint cause a warning in the standard logger, and WithServerName is rejected if an endpoint
// without a scheme would use plaintext.
//
// Anything may be closed from any goroutine, in any order and more than once. Later use returns an Error named CANCELLED.
//
// etcd's own client, go.etcd.io/etcd/client/v3, speaks to both as well, and needs no C:
//
//	client, err := clientv3.New(clientv3.Config{Endpoints: []string{store.Endpoint()}})
package orlop

/*
#include <stdlib.h>
#include <orlop.h>
*/
import "C"

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"unsafe"
)

// Store is a member and a client of it. Any goroutine may use it.
type Store struct {
	Client
	server   *serverHandle
	folder   string // of the socket
	endpoint string
}

// Start takes etcd's flags. Without --data-dir the data is temporary.
func Start(flags ...string) (*Store, error) {
	if strings.Contains(strings.Join(flags, ""), "\x00") {
		return nil, invalid("a flag contains a zero byte")
	}
	folder, err := os.MkdirTemp("", "orlop-socket-")
	if err != nil {
		return nil, err
	}
	s := &Store{folder: folder, endpoint: "unix://" + filepath.Join(folder, "socket")}
	flags = append([]string{"--log-level=error", "--listen-client-urls=" + s.Endpoint(), "--advertise-client-urls=" + s.Endpoint()}, flags...)
	s.endpoint = firstClientURL(flags)
	list := C.malloc(C.size_t(len(flags)+1) * C.size_t(unsafe.Sizeof(uintptr(0))))
	texts := unsafe.Slice((**C.char)(list), len(flags)+1)
	for i, flag := range flags {
		texts[i] = C.CString(flag)
	}
	texts[len(flags)] = nil

	var why [512]C.char
	options := C.struct_orlop_server_options{flags: (**C.char)(list)}
	options.struct_size = C.size_t(unsafe.Sizeof(options))
	server := C.orlop_server_start(&options, &why[0], C.size_t(len(why)))
	for _, text := range texts {
		C.free(unsafe.Pointer(text))
	}
	C.free(list)
	if server == nil {
		os.RemoveAll(folder)
		return nil, errors.New(C.GoString(&why[0]))
	}
	s.server = ownServer(server)
	s.h = ownClient(C.orlop_server_client(server))
	return s, nil
}

// firstClientURL reads the last --listen-client-urls, which overrides earlier ones.
func firstClientURL(flags []string) (url string) {
	for i, flag := range flags {
		name, urls, hasValue := strings.Cut(strings.TrimLeft(flag, "-"), "=")
		if !hasValue && i+1 < len(flags) {
			urls = flags[i+1]
		}
		if name == "listen-client-urls" {
			url, _, _ = strings.Cut(urls, ",")
		}
	}
	return url
}

// Endpoint returns a private Unix socket, for etcd's Go client in a process of the same user, or the first of --listen-client-urls.
func (s *Store) Endpoint() string {
	return s.endpoint
}

// TCPEndpoint returns a URL for any etcd client. Unless the flags configure a TCP listener, the first call opens a free port on
// 127.0.0.1, which every local user can reach.
func (s *Store) TCPEndpoint() (string, error) {
	defer runtime.KeepAlive(s.server)
	var why [512]C.char
	url := C.orlop_server_endpoint(s.server.s, &why[0], C.size_t(len(why)))
	if url == nil {
		return "", errors.New(C.GoString(&why[0]))
	}
	return C.GoString(url), nil
}

// Close ends the member; everything that was put is on the disk already.
func (s *Store) Close() error {
	s.Client.Close()
	C.orlop_server_shutdown(s.server.s)
	pinned.Delete(s.server)
	return os.RemoveAll(s.folder)
}
