// Package orlop is a client of etcd v3 clusters, and runs a member of one inside a Go program: no server to install, and no port.
//
//	etcd := orlop.Connect(orlop.Options{Endpoints: "127.0.0.1:2379"})
//	_, err := etcd.Put("greeting", "hello")
//
//	store, err := orlop.Start("--data-dir=store.data")
//	_, err = store.Put("greeting", "hello")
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
	"unsafe"
)

// Store is a member and a client of it. Any goroutine may use it.
type Store struct {
	Client
	server *serverHandle
	folder string // of the socket
}

// Start takes etcd's flags. Without --data-dir the data is temporary.
func Start(flags ...string) (*Store, error) {
	folder, err := os.MkdirTemp("", "orlop-socket-")
	if err != nil {
		return nil, err
	}
	s := &Store{folder: folder}
	flags = append([]string{"--log-level=error", "--listen-client-urls=" + s.Endpoint(), "--advertise-client-urls=" + s.Endpoint()}, flags...)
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

// Endpoint is for etcd's client, in this process or another one of the same user.
func (s *Store) Endpoint() string {
	return "unix://" + filepath.Join(s.folder, "socket")
}

// Close ends the member; everything that was put is on the disk already.
func (s *Store) Close() error {
	s.Client.Close()
	C.orlop_server_shutdown(s.server.s)
	pinned.Delete(s.server)
	return os.RemoveAll(s.folder)
}
