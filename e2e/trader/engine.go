package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"
)

// service connects to a Service. For most of a minute after a node has died, Kubernetes leads connections to its pods,
// and also lookups if it ran a name server. So an attempt gets little time, and the address is looked up only once.
type service struct{ address atomic.Pointer[string] }

func (s *service) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if known := s.address.Load(); known != nil {
		address = *known
	}
	dialer := net.Dialer{Timeout: 500 * time.Millisecond}
	conn, err := dialer.DialContext(ctx, network, address)
	if err == nil {
		s.address.Store(new(conn.RemoteAddr().String()))
	}
	return conn, err
}

// publish stores transaction n with trade n, for n from 1 on, until a request is refused for good. It prints each number
// that is durable, and the milliseconds since the one before.
// Like any engine, it uses only JSON and the usual check of a host name.
func publish(writer, engine, tlsDir string) error {
	own, err := tls.LoadX509KeyPair(filepath.Join(tlsDir, "tls.crt"), filepath.Join(tlsDir, "tls.key"))
	if err != nil {
		return err
	}
	authority, err := os.ReadFile(filepath.Join(tlsDir, "ca.crt"))
	if err != nil {
		return err
	}
	config := &tls.Config{Certificates: []tls.Certificate{own}, RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM(authority)
	transport := &http.Transport{TLSClientConfig: config, DialContext: new(service).dial, TLSHandshakeTimeout: time.Second}
	c := &http.Client{Timeout: 3 * time.Second, Transport: transport}
	const request = `{"engine": %q, "durable": true, "transactions": [{"sequence": "%d", "events": [{"instrument": "ABC", "trade": {"tradeId": "%[2]d", "price": "100.01", "volume": 1}}]}]}`
	pace := time.Tick(20 * time.Millisecond)
	last := time.Now()
	for n := 1; ; <-pace {
		switch code, text := post(c, writer+"/v1/publish", fmt.Sprintf(request, engine, n)); {
		case code == http.StatusOK && json.Valid(text):
			fmt.Println("durable", n, time.Since(last).Milliseconds())
			last = time.Now()
			n++
		case code >= http.StatusBadRequest && code < http.StatusInternalServerError:
			return fmt.Errorf("transaction %d: %s", n, text)
		default:
			log.Printf("transaction %d is sent again: %s", n, text)
			time.Sleep(50 * time.Millisecond)
		}
	}
}

// post returns the status code and the body, or 0 and the error.
func post(c *http.Client, url, body string) (int, []byte) {
	answer, err := c.Post(url, "application/json", strings.NewReader(body))
	if err != nil {
		return 0, []byte(err.Error())
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		return 0, []byte(err.Error())
	}
	return answer.StatusCode, text
}
