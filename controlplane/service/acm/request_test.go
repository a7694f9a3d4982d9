package acm

import (
	"strings"
	"testing"

	acmv1 "github.com/posternhq/postern/proto/postern/acm/v1"
)

func TestNamesAreNormalizedOrRejected(t *testing.T) {
	// An empty result means that the request is rejected.
	for _, c := range []struct {
		name, want string
	}{
		{"EXAMPLE.com", "example.com"},
		{"*.example.com", "*.example.com example.com"},
		{"notamazonaws.com", "notamazonaws.com example.com"},
		{"amazonaws.com", ""},
		{"s3.amazonaws.com", ""},
		{"localhost", ""},
		{"a.*.example.com", ""},
		{"-a.example.com", ""},
		{strings.Repeat("a", 64) + ".com", ""},
		{strings.Repeat("a.", 126) + "com", ""},
	} {
		req := &acmv1.RequestCertificateRequest{DomainName: &c.name, SubjectAlternativeNames: []string{"example.com"}}
		got, err := namesOf(req)
		if strings.Join(got, " ") != c.want || (err != nil) != (c.want == "") {
			t.Errorf("names for %q: got %v and error %v, want %q", c.name, got, err, c.want)
		}
	}
}

func TestValidationRecordDependsOnAccountAndDomain(t *testing.T) {
	record := func(account, name string) string {
		return validations(account, []string{name}, "DNS")[0].GetResourceRecord().GetName()
	}
	parent := record("1", "example.com")
	if got := record("1", "*.example.com"); got != parent {
		t.Errorf("record of the wildcard: got %q, want its parent's, %q", got, parent)
	}
	if got := record("2", "example.com"); got == parent {
		t.Errorf("records of two accounts: got %q twice, want different records", got)
	}
}
