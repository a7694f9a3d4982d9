package forward

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/posternhq/postern/internal/aws/awsmodel"
)

// Targets maps signing names to the servers that their requests are forwarded to. Two keys are not signing
// names, and at most one of them is set. The key "missing" holds the server for all services that Postern
// lacks entirely. The key "" holds the server for those services and for the services that Postern
// implements only in part.
type Targets map[string]*url.URL

// missing is the key of the server for all services that Postern lacks entirely.
const missing = "missing"

// UnmarshalText adds targets such as "http://127.0.0.1:5000,s3=http://127.0.0.1:9000".
func (t *Targets) UnmarshalText(text []byte) error {
	if *t == nil {
		*t = Targets{}
	}
	for word := range strings.SplitSeq(string(text), ",") {
		if err := t.add(strings.TrimSpace(word)); err != nil {
			return err
		}
	}
	return nil
}

func (t Targets) add(word string) error {
	service, address, named := strings.Cut(word, "=")
	if !named {
		service, address = "", word
	}
	if named && service != missing && len(awsmodel.Signed(service)) == 0 {
		return fmt.Errorf("%q: the service must be the word missing or an AWS signing name such as s3, dynamodb or sqs, "+
			"and %q is not one", word, service)
	}
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return fmt.Errorf("%q: must be the URL of a server, such as http://127.0.0.1:5000, or SERVICE=URL", word)
	}
	if *u != (url.URL{Scheme: u.Scheme, Host: u.Host}) && *u != (url.URL{Scheme: u.Scheme, Host: u.Host, Path: "/"}) {
		return fmt.Errorf("%q: must contain only a scheme, host and port, because clients sign the rest of the URL", word)
	}
	known := t[service]
	if service == "" || service == missing {
		known = cmp.Or(t[""], t[missing])
	}
	if known != nil {
		return fmt.Errorf("%q: the same requests already go to %s", word, known)
	}
	t[service] = &url.URL{Scheme: u.Scheme, Host: u.Host}
	return nil
}

// String returns the targets in the format that UnmarshalText reads.
func (t Targets) String() string {
	var words []string
	for _, service := range slices.Sorted(maps.Keys(t)) {
		word := t[service].String()
		if service != "" {
			word = service + "=" + word
		}
		words = append(words, word)
	}
	return strings.Join(words, ",")
}

// of returns the target of a service, nil if it has none.
func (t Targets) of(service string) *url.URL {
	return cmp.Or(t[service], t[""], t[missing])
}

// Warning returns a warning if a URL without a service prefix takes CloudFormation away from Postern, and
// "" otherwise. Users rarely intend that, because the APIs in their stacks then never reach Postern.
func (t Targets) Warning() string {
	if t[""] == nil || t["cloudformation"] != nil {
		return ""
	}
	return fmt.Sprintf("--other-services %s also forwards CloudFormation, Lambda and S3, so stacks and their APIs are "+
		"created on that server and not in Postern. To keep stacks in Postern and create only their tables, queues and "+
		"the like on that server, use --other-services missing=%[1]s", t[""])
}
