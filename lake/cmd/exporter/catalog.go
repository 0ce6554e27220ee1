package main

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lake/reach"
	"github.com/countinghouse/countinghouse/lake/restcatalog"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// serveCatalog serves the lake's tables until the caller closes the server. It returns
// nil without --catalog-listen.
func (f *flags) serveCatalog(lake *warehouse.Lake, log *slog.Logger) (*http.Server, error) {
	if f.catalogListen == "" {
		return nil, nil
	}
	token, err := reach.ReadToken("catalog-listen-token-file", f.catalogToken)
	if err != nil {
		return nil, err
	}
	h, err := restcatalog.New(lake, restcatalog.Options{Token: token, Log: log})
	if err != nil {
		return nil, fmt.Errorf("%w: --catalog-listen: %w", program.ErrUsage, err)
	}
	l, err := program.Listen("catalog-listen", f.catalogListen)
	if err != nil {
		return nil, err
	}
	if address, ok := l.Addr().(*net.TCPAddr); token == "" && ok && !address.IP.IsLoopback() {
		l.Close()
		return nil, fmt.Errorf("%w: --catalog-listen: %s is reached from other machines: give a --catalog-listen-token-file", program.ErrUsage, l.Addr())
	}
	f.metrics.MustRegister(h.Collector())
	s := &http.Server{Handler: h, ReadHeaderTimeout: 5 * time.Second}
	go func() {
		if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			log.Error("the catalog is no longer served", "error", err)
		}
	}()
	log.Info("Iceberg REST catalog", "url", "http://"+l.Addr().String())
	return s, nil
}
