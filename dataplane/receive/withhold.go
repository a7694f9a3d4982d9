package receive

import (
	"sync"

	"github.com/posternhq/postern/dataplane/compile"
)

// withholdingInstaller passes no table on until it is released. An edge without a table listens on no address, so its
// clients use other edges meanwhile.
type withholdingInstaller struct {
	inner Installer

	mu         sync.Mutex
	isReleased bool
	withheld   *compile.Table
}

// Install implements Installer.
func (w *withholdingInstaller) Install(t *compile.Table) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.isReleased {
		w.inner.Install(t)
	} else {
		w.withheld = t
	}
}

// release installs the latest table, if there is one.
func (w *withholdingInstaller) release() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.isReleased = true
	if w.withheld != nil {
		w.inner.Install(w.withheld)
		w.withheld = nil
	}
}
