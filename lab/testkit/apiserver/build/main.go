// Command build makes the Kubernetes API server and etcd that tests run against,
// and prints their paths.
package main

import (
	"context"
	"fmt"
	"os"

	"github.com/countinghouse/countinghouse/lab/testkit/apiserver/binaries"
)

func main() {
	for _, name := range []string{binaries.Etcd, binaries.APIServer} {
		path, err := binaries.Path(context.Background(), name, os.Stderr)
		if err != nil {
			fmt.Fprintln(os.Stderr, "build:", err)
			os.Exit(1)
		}
		fmt.Println(path)
	}
}
