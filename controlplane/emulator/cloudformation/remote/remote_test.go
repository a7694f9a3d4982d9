package remote

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestRefusals(t *testing.T) {
	for _, c := range []struct {
		status        int
		body, message string
		exceeds       bool
	}{
		{400, `<R><Error><Code>Invalid</Code><Message>m</Message></Error></R>`, "Invalid: m", false},
		{400, `<R><Errors><Error><Code>NoSuchX</Code><Message>m</Message></Error></Errors></R>`, "NoSuchX: m", true},
		{400, `{"__type":"aws#XNotFound","message":"m"}`, "XNotFound: m", true},
		{400, `{"message":"m"}`, "m", false},
		{500, "crash", "status 500; the server's log has the cause", true},
	} {
		err := refusalOf(c.status, []byte(c.body))
		if err.Error() != c.message {
			t.Errorf("refusal for %s: got %q, want %q", c.body, err, c.message)
		}
		if got := ExceedsServer(err); got != c.exceeds {
			t.Errorf("ExceedsServer(%v) = %t, want %t", err, got, c.exceeds)
		}
	}
}

// fakeStack is an in-memory server with one complete stack of one resource.
type fakeStack struct {
	resourceType, physicalID string
	deleted                  bool
}

func (f *fakeStack) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	switch r.FormValue("Action") {
	case "DeleteStack":
		f.deleted = true
	case "DescribeStacks":
		fmt.Fprint(w, `<R><DescribeStacksResult><Stacks><member>
			<StackStatus>CREATE_COMPLETE</StackStatus></member></Stacks></DescribeStacksResult></R>`)
	case "DescribeStackResources":
		fmt.Fprintf(w, `<R><DescribeStackResourcesResult><StackResources><member>
			<ResourceType>%s</ResourceType><PhysicalResourceId>%s</PhysicalResourceId>
			</member></StackResources></DescribeStackResourcesResult></R>`, f.resourceType, f.physicalID)
	}
	return w.Result(), nil
}

func TestCreateDeletesTheStackOfAnIgnoredResource(t *testing.T) {
	const queue = "AWS::SQS::Queue"
	for stack, want := range map[fakeStack]error{
		{resourceType: queue, physicalID: "q"}:       nil,
		{resourceType: queue, physicalID: "unknown"}: ErrIgnored,
		{physicalID: "q"}:                            ErrIgnored,
	} {
		s := Server{Transport: &stack}
		s.Region = "us-west-2"
		_, err := s.Create(t.Context(), Resource{Stack: "s", LogicalID: "Q", Type: queue})
		if !errors.Is(err, want) || stack.deleted != (want != nil) {
			t.Errorf("Create: got %v and the stack %+v, want %v and deleted:%t", err, stack, want, want != nil)
		}
	}
}
