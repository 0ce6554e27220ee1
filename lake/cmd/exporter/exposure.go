package main

import "github.com/countinghouse/countinghouse/internal/cli/program"

// checkExposure refuses listeners that would be open to other machines.
func (f *flags) checkExposure() error {
	if err := f.insecure.Check("checkpoint-listen", f.checkpoints, f.shards.TLSDir); err != nil {
		return err
	}
	switch {
	case f.catalogToken == "":
		return program.CheckLoopback("catalog-listen", f.catalogListen, "listen on 127.0.0.1, or give --catalog-listen-token-file and --insecure")
	case !bool(f.insecure):
		return program.CheckLoopback("catalog-listen", f.catalogListen,
			"the catalog has no TLS, so listen on 127.0.0.1, behind a proxy that encrypts; on a network that you trust, give --insecure")
	}
	return nil
}
