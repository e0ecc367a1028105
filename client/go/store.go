package orlop

/*
#include <stdlib.h>
#include <orlop.h>
*/
import "C"

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"sort"
	"strings"
	"time"
	"unsafe"
)

// Store is an embedded server and an in-process client of it. It is safe for concurrent use.
type Store struct {
	Client
	server   *serverHandle
	reports  *reports
	endpoint string
}

// ServerOptions are the settings of StartWith. Use field names in its literals, because it may gain fields.
type ServerOptions struct {
	DataDir string // created if it is missing; required, unless Temporary is set or a flag names the directory
	Name    string // of this member

	// Temporary asks for a store whose data Close deletes, as in a test. It excludes DataDir, Peers and Shared.
	Temporary bool

	// Peers has the name and peer URL of every member, including this one. The members form the cluster and rejoin it by
	// themselves (--auto-join). For a host name, the member listens on 0.0.0.0.
	Peers map[string]string

	CAFile, CertFile, KeyFile string   // mutual TLS between the members, and on https client URLs; set all three or none
	BackupTarget              string   // of the continuous backup: file:///DIR or s3://BUCKET/PREFIX
	MemoryBudget              uint64   // in bytes
	Flags                     []string // any server flags, which override the options other than DataDir

	// Shared lets several processes open DataDir at once, all with the same options. One runs the member, and all reach it through a
	// socket in the directory. When that process stops or dies, another takes over: requests wait, and watches, leases and locks
	// continue. A write that was in flight fails with an Error named UNAVAILABLE, and may have been applied.
	Shared bool

	// Log gets the server's log instead of standard error, one JSON object at a time, from LevelInfo unless a flag sets another level.
	// It must not use the Store. If it blocks, lines are lost. LogTo makes one from a *slog.Logger.
	Log func(level Level, line string)
}

func (o ServerOptions) peerList() string {
	var list []string
	for name, url := range o.Peers {
		list = append(list, name+"="+url)
	}
	sort.Strings(list)
	return strings.Join(list, ",")
}

// Start starts an embedded server with server flags. Without --data-dir the data is temporary. It logs only errors by default.
func Start(flags ...string) (*Store, error) {
	return StartWith(ServerOptions{Temporary: true, Flags: flags})
}

// StartWith is Start with named options. Neither waits for other members or for a backup: see Wait.
func StartWith(o ServerOptions) (*Store, error) {
	if strings.Contains(strings.Join(o.Flags, "")+o.DataDir+o.Name+o.peerList()+o.CAFile+o.CertFile+o.KeyFile+o.BackupTarget, "\x00") {
		return nil, invalid("a flag or option contains a zero byte")
	}
	if o.Temporary && o.DataDir != "" {
		return nil, invalid("Temporary and DataDir are both set: remove one")
	}
	if o.Log == nil {
		o.Flags = append([]string{"--log-level=error"}, o.Flags...)
	}
	reports := newReports(o.Log)
	server, err := o.start(reports)
	if err != nil {
		reports.close()
		return nil, err
	}
	endpoint := C.GoString(C.orlop_server_listen_url(server))
	return &Store{clientOf(server), ownServer(server), reports, endpoint}, nil
}

func clientOf(server *C.struct_orlop_server) Client {
	options := C.struct_orlop_options{allocator: countingAllocator()}
	options.struct_size = C.size_t(unsafe.Sizeof(options))
	return Client{ownClient(C.orlop_server_client_with(server, &options))}
}

func (o ServerOptions) start(reports *reports) (*C.struct_orlop_server, error) {
	var texts cStrings
	defer texts.free()
	list := (**C.char)(C.calloc(C.size_t(len(o.Flags)+1), C.size_t(unsafe.Sizeof(uintptr(0)))))
	defer C.free(unsafe.Pointer(list))
	for i, flag := range o.Flags {
		unsafe.Slice(list, len(o.Flags))[i] = texts.add(flag)
	}
	options := C.struct_orlop_server_options{
		flags: list, name: texts.option(o.Name), peers: texts.option(o.peerList()),
		ca_file: texts.option(o.CAFile), cert_file: texts.option(o.CertFile), key_file: texts.option(o.KeyFile),
		backup_target: texts.option(o.BackupTarget), memory_budget: C.uint64_t(o.MemoryBudget), shared: C.bool(o.Shared),
		client_socket: true,
	}
	if !o.Temporary {
		options.data_dir = texts.add(o.DataDir)
	}
	reports.attach(&options)
	options.struct_size = C.size_t(unsafe.Sizeof(options))
	var why [1024]C.char
	if server := C.orlop_server_start(&options, &why[0], C.size_t(len(why))); server != nil {
		return server, nil
	}
	return nil, startError(C.GoString(&why[0]))
}

// Wait waits until the member has joined its cluster and serves requests. If ctx ends first, the error wraps ctx.Err() and says
// what the member waits for, and the member goes on trying. Close cancels the start.
func (s *Store) Wait(ctx context.Context) error {
	defer runtime.KeepAlive(s.server)
	var why [1024]C.char
	for ; ; time.Sleep(10 * time.Millisecond) {
		switch code := C.orlop_server_wait(s.server.s, 0, &why[0], C.size_t(len(why))); {
		case code == C.ORLOP_OK:
			return nil
		case code != C.ORLOP_DEADLINE_EXCEEDED:
			return newError(code, C.GoString(&why[0]))
		case ctx.Err() != nil:
			return fmt.Errorf("%w: %s", ctx.Err(), C.GoString(&why[0]))
		}
	}
}

// Endpoint returns a private Unix socket, for etcd's Go client in a process of the same user, or the first of --listen-client-urls.
// The socket is in the data directory, if that can hold one.
// For a shared store, it is the socket in DataDir unless the flags configure a TCP listener.
func (s *Store) Endpoint() string {
	return s.endpoint
}

// TCPEndpoint returns a URL for any etcd client. Unless the flags configure a TCP listener, the first call opens a free port on
// 127.0.0.1, which serves only this program's user and root. A shared store opens none.
func (s *Store) TCPEndpoint() (string, error) {
	url, err := s.url()
	if strings.HasPrefix(url, "unix:") {
		return "", errors.New("a shared store opens no port by itself: use Endpoint, or set --listen-client-urls")
	}
	return url, err
}

func (s *Store) url() (string, error) {
	defer runtime.KeepAlive(s.server)
	var why [512]C.char
	url := C.orlop_server_endpoint(s.server.s, &why[0], C.size_t(len(why)))
	if url == nil {
		return "", startError(C.GoString(&why[0]))
	}
	return C.GoString(url), nil
}

// Close stops the server, and completes its backup. Go runs no exit handlers, so without Close the backup lacks the last writes.
// Acknowledged writes are durable either way.
//
// It returns an Error named DATA_LOSS if the backup may lack the last writes. The store is closed all the same. A store with peers
// leaves the backup to them, and a shared store to its last process.
func (s *Store) Close() error {
	s.Client.Close()
	var why [2048]C.char
	code := C.orlop_server_close(s.server.s, &why[0], C.size_t(len(why)))
	s.reports.close()
	pinned.Delete(s.server)
	if code != C.ORLOP_OK {
		return newError(code, C.GoString(&why[0]))
	}
	return nil
}
