package browser

import (
	"errors"
	"path"
	"strings"
)

// System is what Find needs to know about this machine.
type System struct {
	// OS is a value of runtime.GOOS.
	OS string
	// LookPath finds a command, Exists a file.
	LookPath func(name string) (string, error)
	Exists   func(file string) bool
	Getenv   func(name string) string
}

// commands are the names of the browsers on Linux and similar systems.
var commands = []string{
	"chromium", "chromium-browser", "google-chrome", "google-chrome-stable", "google-chrome-beta",
	"microsoft-edge", "microsoft-edge-stable", "brave-browser", "brave", "vivaldi",
}

// applications are the names of the browsers on macOS.
var applications = []string{"Google Chrome", "Chromium", "Microsoft Edge", "Brave Browser", "Vivaldi"}

// programs lists the paths of the browsers on Windows, relative to the program directories.
var programs = []string{
	`Google\Chrome\Application\chrome.exe`, `Chromium\Application\chrome.exe`, `Microsoft\Edge\Application\msedge.exe`,
	`BraveSoftware\Brave-Browser\Application\brave.exe`, `Vivaldi\Application\vivaldi.exe`,
}

// ErrNone says that no browser was found, and what to do.
var ErrNone = errors.New("no browser found: install Chromium, Chrome, Edge or Brave, or pass one of them with --browser PATH")

// Find returns the path of an installed browser.
func Find(s System) (string, error) {
	var files []string
	switch s.OS {
	case "darwin":
		for _, name := range applications {
			for _, folder := range []string{"/Applications", path.Join(s.Getenv("HOME"), "Applications")} {
				files = append(files, path.Join(folder, name+".app/Contents/MacOS", name))
			}
		}
	case "windows":
		for _, program := range programs {
			for _, variable := range []string{"ProgramFiles", "ProgramFiles(x86)", "LocalAppData"} {
				if folder := s.Getenv(variable); folder != "" {
					files = append(files, strings.TrimSuffix(folder, `\`)+`\`+program)
				}
			}
		}
	}
	for _, file := range files {
		if s.Exists(file) {
			return file, nil
		}
	}
	for _, name := range commands {
		if file, err := s.LookPath(name); err == nil {
			return file, nil
		}
	}
	return "", ErrNone
}
