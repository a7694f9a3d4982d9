package trace

import (
	"fmt"
	"io/fs"
	"sync"

	"github.com/posternhq/postern/controlplane/model/leniency"
	"github.com/posternhq/postern/controlplane/state"
	"github.com/posternhq/postern/internal/aws/entrypoint"
	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// missingHandler names the doubt about a function whose code may lack its handler.
const missingHandler = "missing-handler"

// handlerSearchKey is the key under which a View stores the handlerSearch of a function's version.
type handlerSearchKey state.Key

// handlerSearch lets the traces on one View share the search of a function's archives.
type handlerSearch struct {
	mu     sync.Mutex
	isDone bool
	// absence says why the runtime would not find the handler, or is nil.
	absence error
}

// doubtHandler adds a doubt if the runtime would not find the handler of a function's version. The finding is no
// certainty, because environment variables can extend the runtime's search or replace the runtime.
func (t *trace) doubtHandler(version *statev1.Record) {
	f := version.GetFunction()
	// The content of a container image or of another account's layer is unknown.
	isKnown := len(f.GetCode()) > 0 && len(f.GetLayerCode()) >= len(f.GetConfiguration().GetLayers())
	if !isKnown || t.cfg.Archive == nil {
		return
	}
	name := f.GetConfiguration().GetFunctionName()
	addDoubt := func(text string) {
		t.methodDoubts = append(t.methodDoubts, leniency.Doubt{Name: missingHandler, Text: text, IsGap: true})
	}
	key := handlerSearchKey(state.KeyOf(version.GetKey()))
	search := state.Memoize(t.view, key, func(*state.View) *handlerSearch { return &handlerSearch{} })
	search.mu.Lock()
	defer search.mu.Unlock()
	if !search.isDone {
		opened, err := t.openFunction(f)
		if err != nil {
			addDoubt(fmt.Sprintf("The code of the function %s could not be read: %v.", name, err))
			return
		}
		search.absence = opened.Check()
		search.isDone = true
	}
	if search.absence != nil {
		const fix = "Correct the handler, or the files of the archive."
		addDoubt(fmt.Sprintf("The function %s cannot start, because %v. %s", name, search.absence, fix))
	}
}

func (t *trace) openFunction(f *statev1.Function) (entrypoint.Function, error) {
	cfg := f.GetConfiguration()
	code, err := t.openArchive(f.GetCode())
	if err != nil {
		return entrypoint.Function{}, err
	}
	opened := entrypoint.Function{Runtime: cfg.GetRuntime(), Handler: cfg.GetHandler(), Code: code}
	for _, l := range cfg.GetLayers() {
		layer, err := t.openArchive(f.GetLayerCode()[l.GetArn()])
		if err != nil {
			return entrypoint.Function{}, err
		}
		opened.Layers = append(opened.Layers, layer)
	}
	return opened, nil
}

func (t *trace) openArchive(sha256 []byte) (fs.FS, error) {
	content, err := t.cfg.Archive(t.ctx, sha256)
	if err != nil {
		return nil, err
	}
	return entrypoint.OpenArchive(content)
}
