package testlib

import (
	"fmt"
	"net"
	"sync"
	"syscall"
)

// The numbers and the socket names are those of testlib/ports.py, so that tests in both languages can run side by side.
// The ports lie below those that the system gives to outgoing connections.
const firstPort, portBlocks, blockSize = 29000, 37, 100

var ports struct {
	sync.Mutex
	claim       net.Listener // bound to the name of our block; gone with the process
	first, next int
}

// FreePort returns a port on which nobody listens, from a block that this process owns until it exits. A restarted
// server therefore finds its port free. A port is handed out again after all others were. It panics if none is left.
func FreePort() int {
	ports.Lock()
	defer ports.Unlock()
	if ports.claim == nil {
		ports.claim, ports.first = claimBlock()
	}
	for range blockSize {
		port := ports.first + ports.next
		ports.next = (ports.next + 1) % blockSize
		if isFree(port) {
			return port
		}
	}
	panic(fmt.Sprintf("none of the %d ports from %d on is free", blockSize, ports.first))
}

func claimBlock() (net.Listener, int) {
	for first := firstPort; first < firstPort+portBlocks*blockSize; first += blockSize {
		if claim, err := net.Listen("unix", fmt.Sprintf("@orlop-test-ports-%d", first)); err == nil {
			return claim, first
		}
	}
	panic("all ports for tests are taken")
}

// isFree binds without listening. A process that another goroutine forks meanwhile holds a copy of the socket until its
// exec, and a listening copy would keep the server off the port.
func isFree(port int) bool {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	defer syscall.Close(fd)
	return syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) == nil &&
		syscall.Bind(fd, &syscall.SockaddrInet4{Port: port, Addr: [4]byte{127, 0, 0, 1}}) == nil
}
