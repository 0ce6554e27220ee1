// Package certmetrics shows a gateway's further certificates beside that of --tls-dir.
package certmetrics

import "github.com/prometheus/client_golang/prometheus"

// Named gives a certificate's metrics the label certificate.
func Named(name string, c prometheus.Collector) prometheus.Collector {
	return undescribed{prometheus.WrapCollectorWith(prometheus.Labels{"certificate": name}, c)}
}

// undescribed describes nothing, because a registry takes only one set of labels for a name.
type undescribed struct{ prometheus.Collector }

func (undescribed) Describe(chan<- *prometheus.Desc) {}
