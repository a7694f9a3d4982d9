// Package packages builds the release packages for this machine and uses them as a user would: it installs, upgrades
// and removes them on a fresh system, and runs the container image.
//
// The tests require root, podman with runc, and mmdebstrap, which builds a minimal Debian system from the package
// sources.
package packages
