package check

import (
	"fmt"
	"time"

	"github.com/posternhq/postern/chaos/history"
)

// durable checks guarantee 1: acknowledged writes survive.
type durable struct {
	first
	written map[string]*maxima
	// versions contains the versions of the acknowledged writes, by key and value.
	versions map[string]uint64
	// read is the start of the last read that got a response.
	read int64
	// uploads contains the acknowledged uploads, by object key.
	uploads map[string]history.Line
}

// verdict returns the verdict on guarantee 1. The guarantee counts as checked only if there was a read
// after the last fault, because lost data is noticed only once its node runs again.
func (d *durable) verdict() Verdict {
	v := d.first.verdict()
	if d.read < d.faults.healed {
		v.Checked = 0
	}
	return v
}

// download compares a download with the upload that was acknowledged before it began.
func (d *durable) download(l history.Line) {
	upload, known := d.uploads[l.Key]
	if !known || upload.Return > l.Call {
		return
	}
	switch {
	case l.Outcome == history.OK && l.Value != upload.Value:
		d.violated(fmt.Sprintf("the object %s differs from the uploaded content", l.Key), upload, l)
	case l.Outcome == history.OK:
		if upload.Return < d.faults.began[d.guarantee] {
			d.checked++
		}
	case l.Outcome == history.Refused:
		d.violated(fmt.Sprintf("the acknowledged object %s is gone", l.Key), upload, l)
	case l.Value == history.Lost && l.Client == history.Settle && len(d.faults.active) == 0:
		// During a fault, the nodes that have the content may only be out of reach.
		d.violated(fmt.Sprintf("the content of the acknowledged object %s is gone", l.Key), upload, l)
	}
}

func (d *durable) add(l history.Line) {
	if l.Kind == history.Download {
		d.download(l)
	}
	if l.Outcome != history.OK {
		return
	}
	switch l.Kind {
	case history.Upload:
		d.uploads[l.Key] = l
	case history.Write:
		m := d.written[l.Key]
		if m == nil {
			m = &maxima{}
			d.written[l.Key] = m
		}
		m.add(l)
		d.versions[l.Key+"\x00"+l.Value] = l.Version
	case history.Read:
		d.read = max(d.read, l.Call)
		// A read at version N must reflect every acknowledged write up to N. To detect a lost write, look
		// up the version at which the returned value was written. The version in the response would not
		// reveal the loss, because it belongs to the whole state and keeps growing.
		own, known := d.versions[l.Key+"\x00"+l.Value]
		if write, ok := d.written[l.Key].upTo(l.Version); ok && (known || l.Value == "") && own < write.Version {
			d.violated(fmt.Sprintf("an acknowledged write of %s is gone", l.Key), write, l)
		}
		write, ok := d.written[l.Key].before(l.Call)
		if !ok {
			return
		}
		if l.Version < write.Version {
			d.violated(fmt.Sprintf("an acknowledged write of %s is gone", l.Key), write, l)
		}
		if write.Return < d.faults.began[d.guarantee] {
			// The write was acknowledged before the last relevant fault began, so this read really tests
			// whether it survived.
			d.checked++
		}
	}
}

// convergence checks guarantee 11: after the last fault, all edges and DNS servers reach the newest version
// in time. The evidence is a client's request to wait for that version, which must succeed, possibly after
// retries. If the request waits only for the edges, it can prove a violation, but not that the guarantee
// held.
type convergence struct {
	first
	bound time.Duration
	// since is when clients first started waiting for the newest version without success so far, so that
	// retries count toward the time limit. It is 0 after a successful wait.
	since int64
}

func (c *convergence) add(l history.Line) {
	if l.Kind != history.Wait || l.Target == history.DNS || !c.faults.any || len(c.faults.active) > 0 || l.Call < c.faults.healed {
		return
	}
	if c.since < c.faults.healed || c.since == 0 {
		c.since = l.Call
	}
	took := time.Duration(l.Return-c.since) * time.Microsecond
	if c.bound > 0 && took > c.bound {
		c.violated(fmt.Sprintf("without a fault, not every place had the newest version after %v", took.Round(time.Millisecond)), l)
	}
	if l.Outcome == history.OK {
		c.since = 0
		if l.Target == "" {
			c.saw()
		}
	}
}

// replicas checks guarantee 12: replicas at the same version have the same state.
type replicas struct {
	first
	seen map[uint64]history.Line
}

func (r *replicas) add(l history.Line) {
	if l.Kind != history.State {
		return
	}
	other, known := r.seen[l.Version]
	switch {
	case !known:
		r.seen[l.Version] = l
	case other.Value != l.Value:
		r.violated(fmt.Sprintf("%s and %s differ at version %d", other.Target, l.Target, l.Version), other, l)
	case other.Target != l.Target:
		r.saw()
	}
}

// repeats checks guarantee 14: a create request that is retried with the same client token creates only one
// resource. In the history, each create (kind Once) has its token as Key, and the List line with the same
// Key lists the resources that were created.
type repeats struct {
	first
	ids map[string]history.Line
}

func (r *repeats) add(l history.Line) {
	if l.Outcome != history.OK {
		return
	}
	switch l.Kind {
	case history.Once:
		if other, known := r.ids[l.Key]; known {
			r.saw()
			if other.Value != l.Value {
				r.violated("two attempts of one create request created two resources", other, l)
			}
		} else {
			r.ids[l.Key] = l
		}
	case history.List:
		if len(l.Values) > 1 {
			r.violated("one create made several resources", l)
		}
		if made, known := r.ids[l.Key]; known && len(l.Values) == 0 {
			r.violated("a resource that was created is gone", made, l)
		}
	}
}
