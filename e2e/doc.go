// Package e2e runs Countinghouse on a Kubernetes cluster and breaks it. While an exchange trades, the tests remove
// members, nodes, volumes, certificates and the operator itself. After each fault, everything that was accepted must be
// stored exactly once.
//
// The steps container and grow run pages of the manual. They need kubectl, curl, psql, and the ports 7070 to 7072 of loopback.
//
// The tests create a kind cluster, or use the one of E2E_KUBECONFIG. Their environment variables:
//
//	E2E_STEPS        run only these steps of steps_test.go, beside installation, upgrade, trading and a failover
//	E2E_SAMPLE       as E2E_STEPS, with a sample of the steps for this seed, which is any text
//	E2E_KUBECONFIG   an existing cluster; the tests do not stop or pause its nodes
//	E2E_IMAGE        an image that this cluster can pull, instead of building one
//	E2E_TRADER_IMAGE as E2E_IMAGE, for the program in trader
//	E2E_LAKE_IMAGE   as E2E_IMAGE, for exporter and SQL server
//	E2E_RELEASE      the commit that the suite upgrades from (make e2e: the last release)
//	E2E_RELEASE_IMAGE as E2E_IMAGE, for that commit; without it, an existing cluster runs E2E_IMAGE from the start
//	KIND_NODE_IMAGE  the node image of the kind cluster
//	E2E_CLUSTER      the name of the kind cluster, default countinghouse-e2e; an existing one is reused and kept
//	E2E_KEEP         if set, the kind cluster is kept
//	E2E_KILLS        how many times a leader is killed, default 20 (make e2e: 4)
//	E2E_TAKEOVERS    how many times the active exchange is stopped in each of five ways, default 1
//	E2E_OUT          where figures and, after a failure, logs are written; default out
package e2e
