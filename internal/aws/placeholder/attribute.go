package placeholder

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"

	"github.com/posternhq/postern/internal/pattern"
)

// Name returns a short made-up name that depends only on seed.
func Name(seed string) string {
	sum := sha256.Sum256([]byte(seed))
	return fmt.Sprintf("%s-%x", Mark, sum[:4])
}

var wordBoundary = pattern.Lazy(`([a-z0-9])([A-Z])|\.`)

// Attribute makes up a string for an attribute, or for an element if the attribute is a list. The end of the
// attribute's name, as in DomainName or domain_name, selects the form. Different seeds give different names.
// An attribute that holds an ARN gets arn, unless that is empty.
func Attribute(attribute, seed, arn string) string {
	words := "_" + strings.ToLower(wordBoundary().ReplaceAllString(attribute, "${1}_${2}"))
	endsIn := func(endings ...string) bool {
		for _, ending := range endings {
			for _, plural := range []string{"", "s", "es"} {
				if strings.HasSuffix(words, ending+plural) {
					return true
				}
			}
		}
		return false
	}
	name := Name(seed + "/" + attribute)
	switch {
	case endsIn("_account", "account_id"):
		return Account
	case endsIn("role_arn") && arn == "":
		return "arn:aws:iam::" + Account + ":role/" + name
	case endsIn("arn"):
		return cmp.Or(arn, "arn:aws:postern:::"+name)
	case endsIn("_ip", "_ip_address", "_ipaddress", "_ipv4_address"):
		return Address
	case endsIn("cidr", "cidr_block"):
		return CIDR
	case endsIn("_port"):
		return strconv.Itoa(Port)
	case endsIn("url", "uri"):
		return "https://" + name + ".invalid"
	case endsIn("domain", "domain_name", "dns", "dns_name", "dnsname", "host", "hostname", "endpoint", "address"):
		return name + ".invalid"
	}
	return name
}
