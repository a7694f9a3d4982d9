package sandbox

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// removeWorkers is large, because deleting mostly waits for the disk.
const removeWorkers = 32

func (s *Sandbox) removeFiles() error {
	done := make(chan struct{})
	go func() {
		defer close(done)
		removeTree(s.Root, make(chan struct{}, removeWorkers))
	}()
	select {
	case <-done:
	case <-time.After(progressInterval):
		fmt.Fprintln(s.config.Log, "Deleting the copy.")
		<-done
	}
	// This call reports what remains.
	return os.RemoveAll(s.Root)
}

// removeTree deletes as much of a directory as it can, without following links. slots limits the goroutines.
func removeTree(dir string, slots chan struct{}) {
	// Some tools create read-only directories.
	_ = os.Chmod(dir, 0o700)
	children, _ := os.ReadDir(dir)
	var workers sync.WaitGroup
	for _, child := range children {
		path := filepath.Join(dir, child.Name())
		if child.Type() != os.ModeDir {
			os.Remove(path)
			continue
		}
		select {
		case slots <- struct{}{}:
			workers.Go(func() {
				removeTree(path, slots)
				<-slots
			})
		default:
			removeTree(path, slots)
		}
	}
	workers.Wait()
	os.Remove(dir)
}
