// Package placeholder makes up the values of resources that Postern lacks, and recognizes such values again.
//
// Stacks and Terraform pass placeholders to other resources, so that a deployment can continue. A trace treats each
// policy, network rule and DNS record that contains a placeholder as unknown. Placeholders never affect real requests.
package placeholder

import "strings"

const (
	// Mark is a part of every made-up string other than an account or an address. It is valid in host names and in most other names.
	Mark = "postern-placeholder"
	// Secret is the value of every secret.
	Secret = Mark + "-for-a-secret"

	// Account stands for any account's ID. It lacks the mark, because policies accept only digits.
	Account = "000000064999"

	// network lies in the range that RFC 2544 reserves for benchmarks, which projects and their examples do not use.
	network = "198.19.254."
	// Address, CIDR and Port stand for any address, range and port.
	Address = network + "1"
	CIDR    = network + "0/24"
	Port    = 64999
)

// OccursIn reports whether text contains a made-up string, account or address.
func OccursIn(text string) bool {
	return strings.Contains(text, network) || strings.Contains(text, Account) || strings.Contains(strings.ToLower(text), Mark)
}
