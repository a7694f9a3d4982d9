// Command features times each feature through the interface that users call, at a usual size and at ten times that size. It prints
// the slowest features first. The features are in table_linux.go.
package main
