package main

import (
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lake/internal/venue"
	"github.com/countinghouse/countinghouse/lake/reach"
	"github.com/countinghouse/countinghouse/lake/restcatalog"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

func (f *flags) bindCatalogServer(cmd *cobra.Command) {
	fs := cmd.Flags()
	fs.StringVar(&f.catalogListen, "catalog-listen", "", "`host:port` to serve the Iceberg REST catalog on, for Trino, Spark and others (default: none)")
	fs.StringVar(&f.catalogToken, "catalog-listen-token-file", "", "`file` with the token that clients of that catalog must show")
	f.insecure.Bind(fs)
	program.BindUsers(fs, &f.users)
}

func newCatalogCommand() *cobra.Command {
	var f flags
	var path string
	cmd := &cobra.Command{
		Use:     "catalog --clusters FILE --catalog-listen HOST:PORT",
		Short:   "Serve the lakes of several clusters as one Iceberg REST catalog",
		Long:    "Serves each cluster's lake under the namespace of its entry, or else under its name. It exports nothing.",
		Example: "  exporter catalog --clusters clusters.yaml --catalog-listen 127.0.0.1:8181",
		Args:    program.FlagsOnly,
		RunE:    func(cmd *cobra.Command, _ []string) error { return f.serveClusters(cmd, path) },
	}
	cmd.Flags().StringVar(&path, "clusters", "", "for \"exporter catalog\": `file` that lists the clusters (YAML), which may change at any time")
	f.bindCatalogServer(cmd)
	f.log.Bind(cmd.Flags())
	f.metrics.Bind(cmd)
	return cmd
}

// serveClusters serves the lakes of a file until the program is stopped.
func (f *flags) serveClusters(cmd *cobra.Command, path string) error {
	if path == "" || f.catalogListen == "" {
		return fmt.Errorf("%w: --clusters, --catalog-listen: both are required", program.ErrUsage)
	}
	if err := f.checkExposure(); err != nil {
		return err
	}
	log, err := f.log.Logger(cmd.ErrOrStderr())
	if err != nil {
		return err
	}
	token, err := reach.ReadToken("catalog-listen-token-file", f.catalogToken)
	if err != nil {
		return err
	}
	all, err := venue.Open(clusters.List{Path: path}, warehouse.Options{}, log)
	if err != nil {
		return fmt.Errorf("%w: --clusters: %w", program.ErrUsage, err)
	}
	defer all.Close()
	server, err := f.listenCatalog(restcatalog.ForClusters(all, restcatalog.Options{Token: token, Log: log}), log)
	if err != nil {
		return err
	}
	defer server.Close()
	stop, err := f.metrics.Serve(log)
	if err != nil {
		return err
	}
	defer stop()
	<-cmd.Context().Done()
	return nil
}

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
	return f.listenCatalog(h, log)
}

func (f *flags) listenCatalog(h *restcatalog.Handler, log *slog.Logger) (*http.Server, error) {
	l, err := program.Listen("catalog-listen", f.catalogListen)
	if err != nil {
		return nil, err
	}
	if f.catalogToken == "" {
		l = f.users.Only(l, log)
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
