// Package connect opens the connection that the command line names: SECRET_DIRECTORY, or ADDRESS [TLS_DIRECTORY].
package connect

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
)

// Open uses mutual TLS if it is given a directory with tls.crt, tls.key and ca.crt, such as a mounted Secret.
// A Secret also has the address.
func Open(args []string) (*grpc.ClientConn, error) {
	if len(args) == 1 && strings.Contains(args[0], "/") && !strings.Contains(args[0], ":") {
		address, err := os.ReadFile(filepath.Join(args[0], "FOREBAY_ADDRESS"))
		if err != nil {
			return nil, err
		}
		args = []string{strings.TrimSpace(string(address)), args[0]}
	}
	if len(args) == 1 {
		return newClient(args[0], insecure.NewCredentials())
	}
	if len(args) != 2 {
		return nil, errors.New("expected the arguments SECRET_DIRECTORY, or ADDRESS [TLS_DIRECTORY]")
	}
	path := func(name string) string { return filepath.Join(args[1], name) }
	authorities, err := os.ReadFile(path("ca.crt"))
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	if !config.RootCAs.AppendCertsFromPEM(authorities) {
		return nil, fmt.Errorf("%s contains no PEM certificate", path("ca.crt"))
	}
	// Read at every handshake, so that a renewed certificate needs no restart.
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		certificate, err := tls.LoadX509KeyPair(path("tls.crt"), path("tls.key"))
		return &certificate, err
	}
	return newClient(args[0], credentials.NewTLS(config))
}

func newClient(address string, security credentials.TransportCredentials) (*grpc.ClientConn, error) {
	// By default, gRPC waits up to two minutes between attempts, and a worker would miss its reservations.
	retries := grpc.ConnectParams{Backoff: backoff.DefaultConfig, MinConnectTimeout: 20 * time.Second}
	retries.Backoff.MaxDelay = 2 * time.Second
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(security),
		grpc.WithConnectParams(retries),
		// A receiver sends nothing by itself, so only a ping shows that its connection is gone.
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 20 * time.Second, Timeout: 10 * time.Second}),
		// Otherwise gRPC answers most responses with a ping, to measure the connection.
		grpc.WithStaticStreamWindowSize(4 << 20),
		grpc.WithStaticConnWindowSize(16 << 20),
		// Saves a DNS query for each connection.
		grpc.WithDisableServiceConfig(),
	}
	// gRPC would follow https_proxy even to a Service of the cluster, which a proxy cannot reach.
	if strings.Contains(address, ".svc:") || strings.Contains(address, ".svc.cluster.local:") {
		options = append(options, grpc.WithNoProxy())
	}
	return grpc.NewClient(address, options...)
}
