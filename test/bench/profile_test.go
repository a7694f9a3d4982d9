package bench

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/posternhq/postern/deploy/processes"
)

// profileEnv, when set, names a directory for CPU profiles of the edges that benchmarks use.
const profileEnv = "POSTERN_BENCH_PROFILE"

// profile takes a CPU profile of a process, for the given number of seconds from now on. The
// benchmark has to last longer than that.
func profile(b *testing.B, p *processes.Process, seconds string) {
	b.Helper()
	dir := os.Getenv(profileEnv)
	if dir == "" {
		return
	}
	file, err := os.Create(filepath.Join(dir, strings.ReplaceAll(b.Name(), "/", "-")+".pprof"))
	if err != nil {
		b.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() {
		defer file.Close()
		res, err := http.Get("http://" + p.Admin + "/debug/pprof/profile?seconds=" + seconds)
		if err == nil {
			_, err = io.Copy(file, res.Body)
			res.Body.Close()
		}
		ended <- err
	}()
	b.Cleanup(func() {
		if err := <-ended; err != nil {
			b.Error(err)
		}
	})
}
