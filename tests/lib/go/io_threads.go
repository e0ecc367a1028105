package testlib

import (
	"fmt"
	"io"
	"net"
)

// mainLoopConnections is STAY_MAX in server/net/spread.c.
const mainLoopConnections = 4

// IOThreads is an environment for the member with this index. Members differ, because the default depends on the cores:
// a host with eight cores runs three I/O threads, and one with four cores one. etcd ignores the variable.
func IOThreads(index int) []string {
	return []string{fmt.Sprint("ETCD_IO_THREADS=", 3-2*(index%2))}
}

// OccupyMainLoop holds idle connections until the server stops listening, so that its other I/O threads serve gRPC clients.
func OccupyMainLoop(address string) error {
	for range mainLoopConnections {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return err
		}
		go func() {
			for ; err == nil; conn, err = net.Dial("tcp", address) {
				io.Copy(io.Discard, conn) // until the server's handshake timeout
				conn.Close()
			}
		}()
	}
	return nil
}
