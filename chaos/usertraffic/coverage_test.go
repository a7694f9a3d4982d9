package usertraffic

import (
	"strings"
	"testing"
	"time"

	"github.com/posternhq/postern/chaos/history"
	"github.com/posternhq/postern/internal/requestclass"
)

func TestOnlyPathChangesAfterFirstRequestAreGaps(t *testing.T) {
	var c Collector
	c.Add(history.Line{Kind: history.UserRequest, Client: "vpc-1", Call: 200, Return: 210, Outcome: history.OK})
	c.Add(history.Line{Kind: history.PathChange, Key: "ec2:CreateVpcEndpoint", Call: 100, Return: 100})
	c.Add(history.Line{Kind: history.PathChange, Key: "ec2:DeleteRoute", Call: 300, Return: 300})
	if gaps := c.Coverage(time.Now()).Gaps; len(gaps) != 1 || !strings.Contains(gaps[0].Why, "ec2:DeleteRoute") {
		t.Errorf("the gaps are %+v, want one for ec2:DeleteRoute", gaps)
	}
}

func TestNewRedirectsAreGaps(t *testing.T) {
	for statuses, want := range map[[3]int]int{{200, 302, 302}: 1, {302, 302, 302}: 0, {200, 304, 200}: 0} {
		var c Collector
		for _, status := range statuses {
			class := requestclass.Statuses{Sent: status}.Class()
			c.Add(history.Line{Kind: history.UserRequest, Value: "GET /prod/a", Status: status, Class: class, Outcome: history.OK})
		}
		if gaps := c.Coverage(time.Now()).Gaps; len(gaps) != want {
			t.Errorf("the statuses %v leave the gaps %+v, want %d", statuses, gaps, want)
		}
	}
}
