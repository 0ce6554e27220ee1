package main

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/revocation"
	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
)

func newRevoke(s *settings) *cobra.Command {
	return &cobra.Command{
		Use:   "revoke CERTIFICATE DIRECTORY...",
		Short: "Revoke one certificate, also on its open connections",
		Long: "Add a certificate's key to " + revocation.File + " in each directory. Programs with that --tls-dir refuse the certificate within\n" +
			"seconds, and end its connections. Do so for every server on every machine, or copy the file there.",
		Example: "  countinghouse revoke tls/trader/acme/tls.crt tls/exchange tls/node/* tls/reader tls/exporter tls/operator",
		Args:    cobra.MinimumNArgs(2),
		RunE: func(cmd *cobra.Command, args []string) error {
			leaked, id, err := readCertificate(args[0])
			if err != nil {
				return program.Exit(program.ExitUsage, err)
			}
			p, list := s.printer(cmd), revocation.List{}
			list.Add(leaked)
			var failed error // one bad directory must not leave the others open
			for _, dir := range args[1:] {
				own, err := revokeIn(dir, id.Cluster, list)
				if err != nil {
					failed = errors.Join(failed, fmt.Errorf("not revoked in %s: %w", dir, err))
					continue
				}
				if own {
					p.Note("%s holds the revoked certificate: give it one with a new key", dir)
				}
			}
			if failed != nil {
				return program.Exit(program.ExitUsage, failed)
			}
			if s.format == output.JSON {
				return p.JSON(map[string]any{"revoked": list.Lines(), "directories": args[1:]})
			}
			p.Line("revoked in %s: %s", strings.Join(args[1:], ", "), list.Lines()[0])
			return nil
		},
	}
}

func readCertificate(path string) (c *x509.Certificate, id identity.Identity, err error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, id, err
	}
	if c, err = revocation.Leaf(text); err == nil {
		id, err = identity.Of(c)
	}
	if err != nil {
		return nil, id, fmt.Errorf("%s is not the certificate of a role: %w", path, err)
	}
	return c, id, nil
}

// revokeIn extends the list in a certificate directory. own says that it revokes the directory's own certificate.
func revokeIn(dir, cluster string, list revocation.List) (own bool, err error) {
	c, id, err := readCertificate(filepath.Join(dir, identity.CertFile))
	if err != nil {
		return false, fmt.Errorf("%w: give a program's --tls-dir", err)
	}
	if id.Cluster != cluster {
		return false, fmt.Errorf("it belongs to cluster %s, and the certificate to %s", id.Cluster, cluster)
	}
	path := filepath.Join(dir, revocation.File)
	if shared, err := filepath.EvalSymlinks(path); err == nil { // directories may share one list
		path = shared
	}
	text, err := os.ReadFile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if text, err = list.Extend(text); err != nil {
		return false, err
	}
	if err := atomicfile.Write(path, text); err != nil {
		return false, err
	}
	return list.Has(revocation.KeyOf(c)), os.Chmod(path, 0o644) // whatever the umask, the server's user must read it
}
