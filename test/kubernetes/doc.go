// Package kubernetes tests the Helm chart on a real Kubernetes, which test/hosts/kubernetes provides.
//
// Run the scenario with `make kubernetes`. Without the flag -image, only the tests of the templates run.
package kubernetes
