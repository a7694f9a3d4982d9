// Slowonly runs those tests of a package that behave differently without -short, so that `make test-slow` does not
// repeat the tests of `make test`.
//
// The go command starts it in the package's directory:
//
//	go test -exec "slowonly SUITES" PACKAGE...
//
// Packages below the directory SUITES run all their tests. The flag -run of go test overrides the selection.
package main

import (
	"errors"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		log.Fatalln("slowonly:", err)
	}
}

func run(args []string) error {
	if len(args) < 2 {
		return errors.New("usage: slowonly SUITES TEST-BINARY [FLAG...]")
	}
	command := args[1:]
	isSuite, err := runsBelow(args[0])
	if err != nil {
		return err
	}
	if !isSuite {
		tests, err := findSlowTests(os.DirFS("."))
		if err != nil {
			return err
		}
		command = slices.Insert(command, 1, "-test.run=^("+strings.Join(tests, "|")+")$")
	}
	return syscall.Exec(command[0], command, os.Environ())
}

// runsBelow reports whether the working directory is inside dir.
func runsBelow(dir string) (bool, error) {
	dir, err := filepath.EvalSymlinks(dir)
	if err != nil {
		return false, err
	}
	// Unlike os.Getwd, the system call returns a path without symbolic links.
	working, err := syscall.Getwd()
	return strings.HasPrefix(working, dir+string(filepath.Separator)), err
}
