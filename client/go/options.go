//go:build cgo

package orlop

import (
	"strings"
	"time"
)

// Options of a client. What is not set has etcd's default. Use field names in its literals, because it may gain fields.
type Options struct {
	Endpoints                 string // separated by commas
	CAFile, CertFile, KeyFile string
	ServerName                string // that the servers' certificates must be valid for; by default, each endpoint's host
	User, Password            string
	Token                     string        // issued externally, instead of a user and password
	Timeout                   time.Duration // of a request, which is retried until then; 0: none, and each endpoint is tried once
	ConnectTimeout            time.Duration // of each connection attempt; 0: 2 seconds
}

func (o Options) check() error {
	if strings.Contains(o.Endpoints+o.CAFile+o.CertFile+o.KeyFile+o.ServerName+o.User+o.Password+o.Token, "\x00") {
		return invalid("an option contains a zero byte")
	}
	return nil
}
