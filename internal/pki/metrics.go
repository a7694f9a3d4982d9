package pki

import "github.com/prometheus/client_golang/prometheus"

var expiry = prometheus.NewDesc("postern_pki_certificate_expiry_timestamp_seconds",
	"Expiry of the role's certificate and of the CA's certificate, in Unix time.",
	[]string{"role", "id", "certificate"}, nil)

// Expiries exports the expiry times of some identities' certificates, including those of their CAs. A
// process registers one collector for all its identities.
type Expiries []*Identity

// Describe implements prometheus.Collector.
func (Expiries) Describe(to chan<- *prometheus.Desc) { to <- expiry }

// Collect implements prometheus.Collector.
func (e Expiries) Collect(to chan<- prometheus.Metric) {
	for _, i := range e {
		m := i.now.Load()
		gauge := func(certificate string, unix int64) {
			to <- prometheus.MustNewConstMetric(expiry, prometheus.GaugeValue, float64(unix), string(i.role), i.id, certificate)
		}
		gauge("role", m.leaf.NotAfter.Unix())
		gauge("ca", m.caEnds.Unix())
	}
}
