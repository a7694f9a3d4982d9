package cluster

import (
	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
)

type metrics struct {
	commit  prometheus.Histogram
	syncs   prometheus.Counter
	txns    prometheus.Counter
	entries prometheus.Counter
	stalls  prometheus.Counter
}

// newMetrics creates the metrics and registers them with reg, unless reg is nil.
func newMetrics(reg prometheus.Registerer, n *Node) (*metrics, error) {
	m := &metrics{
		commit: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "postern_cluster_commit_seconds",
			Help:    "Time from the proposal of a write to its outcome, on the leader.",
			Buckets: prometheus.ExponentialBuckets(0.0005, 2, 14),
		}),
		syncs: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "postern_cluster_log_syncs_total",
			Help: "Fsyncs of this node's raft log.",
		}),
		txns: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "postern_cluster_txns_total",
			Help: "Transactions processed by this node as leader, including those refused by their guards.",
		}),
		entries: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "postern_cluster_entries_total",
			Help: "Log entries with transactions that this node proposed as leader.",
		}),
		stalls: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "postern_cluster_disk_stalls_total",
			Help: "Times that this leader closed its transport because the disk was not responding.",
		}),
	}
	n.disk.errors = prometheus.NewCounter(prometheus.CounterOpts{
		Name: "postern_cluster_disk_errors_total",
		Help: "Failed writes to this node's directory: its disk is full, read-only or broken.",
	})
	gauge := func(name, help string, value func() float64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, value)
	}
	ofRaft := func(value func(*raft.Raft) float64) func() float64 {
		return func() float64 {
			if r := n.raft.Load(); r != nil {
				return value(r)
			}
			return 0
		}
	}
	collectors := []prometheus.Collector{
		m.commit, m.syncs, m.txns, m.entries, m.stalls, n.disk.errors,
		gauge("postern_cluster_disk_full_state",
			"1 while this node refuses writes because its disk is full or failing, otherwise 0.",
			func() float64 {
				if n.disk.err() != nil {
					return 1
				}
				return 0
			}),
		gauge("postern_cluster_commit_stalled_state", "1 while this node leads but cannot commit, otherwise 0.", func() float64 {
			if n.CommitError() != nil {
				return 1
			}
			return 0
		}),
		gauge("postern_cluster_disk_free_bytes",
			"Free space on the file system of this node's directory, or 0 if unknown.", n.disk.freeBytes),
		gauge("postern_cluster_leader_state", "1 while this node is the leader, otherwise 0.", func() float64 {
			if n.IsLeader() {
				return 1
			}
			return 0
		}),
		gauge("postern_cluster_diverged_state",
			"1 while this node's state differs from the leader's at the same index, otherwise 0.",
			func() float64 {
				if n.DescribeDivergence() != "" {
					return 1
				}
				return 0
			}),
		gauge("postern_cluster_leader_known", "1 while this node knows a leader, otherwise 0.", func() float64 {
			if id, _ := n.Leader(); id != "" {
				return 1
			}
			return 0
		}),
		gauge("postern_cluster_log_write_seconds",
			"Time by which the raft log write in flight exceeds the duration expected for its size, or 0 if there is none.",
			func() float64 {
				if log := n.watchedLog.Load(); log != nil {
					return log.stallDuration().Seconds()
				}
				return 0
			}),
		gauge("postern_cluster_applied_index", "Index of the last applied log entry.", func() float64 {
			return float64(n.store.View().Index())
		}),
		gauge("postern_cluster_commit_index",
			"Raft's commit index, as known to this node.",
			ofRaft(func(r *raft.Raft) float64 { return float64(r.CommitIndex()) })),
		gauge("postern_cluster_term_number", "Raft's current term.", ofRaft(func(r *raft.Raft) float64 {
			return float64(r.CurrentTerm())
		})),
	}
	if reg == nil {
		return m, nil
	}
	for _, c := range collectors {
		if err := reg.Register(c); err != nil {
			return nil, err
		}
	}
	return m, nil
}
