// Package deploy tests the unmodified files in the deploy directory: the image that the Dockerfile builds, the unit
// files and their configuration, and the configuration of the local cluster.
//
// The tests require root, because each test runs in its own network namespace, in which all ports are free.
package deploy
