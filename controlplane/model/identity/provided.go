package identity

import (
	"bufio"
	"compress/gzip"
	_ "embed"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	statev1 "github.com/posternhq/postern/proto/postern/state/v1"
)

// AWS's managed policies have no records and are the same in every account. The embedded file has one
// line per policy, with its path, its name, the number of its newest version, the creation times of the
// policy and of that version, and the document. The data are AWS's, from the copy in
// moto/iam/aws_managed_policies.py of the moto project (github.com/getmoto/moto, Apache-2.0).
//
//go:generate python3 provided.py
//go:embed provided.txt.gz
var providedFile string

// providedIndex returns all AWS managed policies without their documents, keyed by ARN.
var providedIndex = sync.OnceValue(func() map[string]*statev1.ManagedPolicy {
	all := map[string]*statev1.ManagedPolicy{}
	eachProvided(func(arn string, fields []string) bool {
		version, err := strconv.ParseInt(fields[2], 10, 32)
		if err != nil {
			panic(fmt.Sprintf("version of %s: %v", arn, err))
		}
		m := &statev1.ManagedPolicy{
			Path: fields[0], Name: fields[1], Id: derivedID("ANPA", arn), DefaultVersion: int32(version), LastVersion: int32(version),
			CreatedAt: seconds(fields[3]), UpdatedAt: seconds(fields[4]),
		}
		if known, ok := described[m.Name]; ok {
			m.Id, m.Description = known.id, known.description
		}
		all[arn] = m
		return true
	})
	return all
})

// described holds the IDs and descriptions of the AWS managed policies that concern Postern's services. The
// embedded policy file does not contain these two fields.
var described = map[string]struct{ id, description string }{
	"AdministratorAccess": {"ANPAIWMBCKSKIEE64ZLYK", "Provides full access to AWS services and resources."},
	"AmazonAPIGatewayAdministrator": {
		"ANPAJ4PT6VY5NLKTNUYSI",
		"Provides full access to create/edit/delete APIs in Amazon API Gateway via the AWS Management Console.",
	},
	"AmazonAPIGatewayInvokeFullAccess": {"ANPAIIWAX2NOOQJ4AIEQ6", "Provides full access to invoke APIs in Amazon API Gateway."},
}

func seconds(text string) int64 {
	t, err := time.Parse(time.RFC3339, text)
	if err != nil {
		panic(fmt.Sprintf("time of a policy: %v", err))
	}
	return t.Unix()
}

// eachProvided calls do for each AWS managed policy in the embedded file, until do returns false.
func eachProvided(do func(arn string, fields []string) bool) {
	text, err := gzip.NewReader(strings.NewReader(providedFile))
	if err != nil {
		panic(fmt.Sprintf("the list of AWS's managed policies: %v", err))
	}
	lines := bufio.NewScanner(text)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		fields := strings.SplitN(lines.Text(), " ", 6)
		if !do(PolicyARN("aws", fields[0], fields[1]), fields) {
			return
		}
	}
	if err := lines.Err(); err != nil {
		panic(fmt.Sprintf("the list of AWS's managed policies: %v", err))
	}
}

// providedRead maps the ARN of each policy that has been looked up to its *statev1.ManagedPolicy, including
// the document.
var providedRead sync.Map

// provided returns the AWS managed policy with the given ARN, or nil if there is none. The caller must not
// modify it.
func provided(arn string) *statev1.ManagedPolicy {
	if known, ok := providedRead.Load(arn); ok {
		return known.(*statev1.ManagedPolicy)
	}
	about := providedIndex()[arn]
	if about == nil {
		return nil
	}
	m := &statev1.ManagedPolicy{
		Path:           about.Path,
		Name:           about.Name,
		Id:             about.Id,
		Description:    about.Description,
		CreatedAt:      about.CreatedAt,
		UpdatedAt:      about.UpdatedAt,
		DefaultVersion: about.DefaultVersion,
		LastVersion:    about.LastVersion,
	}
	eachProvided(func(each string, fields []string) bool {
		if each == arn {
			m.Versions = []*statev1.PolicyVersion{{Number: m.LastVersion, Document: fields[5], CreatedAt: m.UpdatedAt}}
		}
		return each != arn
	})
	providedRead.Store(arn, m)
	return m
}

// Provided returns AWS's managed policies, which exist in every account, by ARN and
// without their documents. They must not be modified.
func Provided() map[string]*statev1.ManagedPolicy { return providedIndex() }
