// Package terraform applies configurations with the real Terraform and its AWS provider. Each directory is both an
// example for users and a test; see TestConfigurations.
package terraform
