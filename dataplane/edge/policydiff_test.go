package edge

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/posternhq/postern/dataplane/policy"
	"github.com/posternhq/postern/dataplane/policy/diff"
	"github.com/posternhq/postern/dataplane/vpce"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// editedPolicies returns a random policy before and after an edit. An empty text means no policy.
func editedPolicies(r *rand.Rand, addressKey string) (texts [2]string) {
	choices := [][]string{
		{`"Effect":"Allow"`, `"Effect":"Allow"`, `"Effect":"Deny"`},
		{
			`"Principal":"*"`, `"Principal":{"AWS":"*"}`, `"Principal":{"AWS":"` + account + `"}`,
			`"Principal":{"AWS":"` + otherAccount + `"}`,
			`"Principal":{"AWS":"arn:aws:iam::` + account + `:user/bob"}`,
			`"Principal":{"AWS":"arn:aws:iam::` + account + `:role/path/dev"}`,
		},
		{`"Action":"execute-api:Invoke"`, `"Action":"execute-api:*"`},
		{
			`"Resource":"execute-api:/*"`, `"Resource":"execute-api:/*/*/*"`,
			`"Resource":"execute-api:/prod/GET/*"`, `"NotResource":"execute-api:/prod/GET/*"`,
		},
		{
			`"Sid":""`, `"Condition":{"Bool":{"aws:SecureTransport":"true"}}`,
			`"Condition":{"IpAddress":{"` + addressKey + `":"10.61.0.50"}}`,
			`"Condition":{"NotIpAddress":{"` + addressKey + `":"10.61.0.50"}}`,
		},
	}
	draw := func(element int) string { return choices[element][r.IntN(len(choices[element]))] }
	statements := make([][]string, 1+r.IntN(3))
	for i := range statements {
		for element := range choices {
			statements[i] = append(statements[i], draw(element))
		}
	}
	write := func() string {
		var list []string
		for _, elements := range statements {
			list = append(list, "{"+strings.Join(elements, ",")+"}")
		}
		if len(list) == 0 {
			return ""
		}
		return `{"Version":"2012-10-17","Statement":[` + strings.Join(list, ",") + `]}`
	}
	first := r.IntN(2)
	texts[first] = write()
	if element := r.IntN(len(choices) + 2); element < len(choices) {
		statements[0][element] = draw(element)
	} else {
		statements = statements[1:]
	}
	texts[1-first] = write()
	return texts
}

// addCallers gives the methods of a world an authorization type. It returns a function that authenticates a request for each
// class of callers that editedPolicies can tell apart.
func addCallers(t *testing.T, w *world, authorization string) (callers []func(*http.Request)) {
	withToken := func(token string) func(*http.Request) {
		return func(r *http.Request) { r.Header.Set("Authorization", token) }
	}
	switch authorization {
	case "NONE":
		return append(callers, func(*http.Request) {})
	case "CUSTOM":
		function := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var event struct{ AuthorizationToken string }
			if err := json.NewDecoder(r.Body).Decode(&event); err != nil {
				t.Error(err)
			}
			fmt.Fprintf(w, `{"principalId":"a","policyDocument":{"Version":"2012-10-17","Statement":[
				{"Effect":"Allow","Action":"execute-api:Invoke","Resource":%q}]}}`, event.AuthorizationToken)
		}))
		t.Cleanup(function.Close)
		guarded(w, function.URL, &apigatewayv1.Authorizer{Type: new("TOKEN"), IdentitySource: new("method.request.header.Authorization")})
		return append(callers, withToken("*"), withToken(arn("other00001")+"/*"))
	}
	w.signedMethods()
	allow := document("Allow", "")
	signers := []signer{w.root(account), w.user(otherAccount, "partner", allow), w.user("999999999999", "stranger", allow)}
	for i, own := range [][]string{nil, {allow}} {
		signers = append(signers, w.user(account, fmt.Sprint("ada", i), own...), w.user(account, fmt.Sprint("bob", i), own...))
		w.keys[len(w.keys)-1].Arn = "arn:aws:iam::" + account + ":user/bob"
		signers = append(signers, w.role(account, fmt.Sprint("dev", i), &edgev1.AccessSession{}, own...))
		w.keys[len(w.keys)-1].RoleArn = "arn:aws:iam::" + account + ":role/path/dev"
	}
	signers = append(signers, w.user(account, "bob", allow))
	w.bound(document("Allow", "", `{"StringEquals":{"aws:UserAgent":"nobody"}}`))
	for _, s := range signers {
		callers = append(callers, func(r *http.Request) { s.sign(t, r, "") })
	}
	return callers
}

// admissions sends every class of requests to an edge, and returns for each whether it got in.
func admissions(t *testing.T, e *Edge, host string, at vpce.Arrival, callers []func(*http.Request)) (all []bool) {
	for _, source := range []string{"10.61.0.50", "10.61.0.51"} {
		at.Source = netip.MustParseAddr(source)
		for _, method := range []string{"GET", "POST"} {
			for _, authenticate := range callers {
				r := httptest.NewRequestWithContext(t.Context(), method, "https://"+host+"/prod/pets", nil)
				authenticate(r)
				status := serveFrom(e, &at, received(t, r)).Code
				if !slices.Contains([]int{200, 201, 403}, status) {
					t.Fatalf("got the status %d", status)
				}
				all = append(all, status != 403)
			}
		}
	}
	return all
}

// A comparison must report a gain or a loss exactly if an edge shows one.
func TestPolicyDiffAgreesWithEdge(t *testing.T) {
	seeds := 120
	if testing.Short() {
		seeds = 36
	}
	for _, authorization := range []string{"NONE", "AWS_IAM", "CUSTOM"} {
		w := newWorld()
		callers := addCallers(t, w, authorization)
		verdicts := map[diff.Verdict]int{}
		for seed := range uint64(seeds) {
			api := []struct {
				id, host, addressKey string
				at                   *vpce.Arrival
			}{{privateAPI, privateHost, "aws:VpcSourceIp", viaA}, {publicAPI, publicHost, "aws:SourceIp", public}}[seed%2]
			texts := editedPolicies(rand.New(rand.NewPCG(seed, 1)), api.addressKey)
			var documents [2]*policy.Document
			var admitted [2][]bool
			for i, text := range texts {
				// An empty text yields nil, and the edge refuses any other invalid text.
				documents[i], _ = policy.Parse([]byte(text))
				w.stages[seed%2].Policy = text
				admitted[i] = admissions(t, w.edge(t), api.host, *api.at, callers)
			}
			var gains, loses bool
			for i, was := range admitted[0] {
				gains = gains || admitted[1][i] && !was
				loses = loses || !admitted[1][i] && was
			}
			options := diff.Options{Under: arn(api.id) + "/", Attachment: diff.ToAPI(api.at.Private(), policy.AuthOf(authorization))}
			r, err := diff.Compare(documents[0], documents[1], options)
			hasLoss := r.NewlyDenied != nil || r.NewlyExplicit != nil
			if err != nil || r.MayGain() != gains || hasLoss != loses || (r.Verdict == diff.Equal) == (gains || loses) {
				t.Fatalf("%s, seed %d: the edge shows gains: %v, and losses: %v\n%s\n%v%v",
					authorization, seed, gains, loses, texts, r, err)
			}
			verdicts[r.Verdict]++
		}
		if min(verdicts[diff.Equal], verdicts[diff.Different]) < seeds/12 {
			t.Errorf("%s: one verdict is too rare: %v", authorization, verdicts)
		}
	}
}
