package awshttp

import (
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/posternhq/postern/internal/outage"
	"github.com/posternhq/postern/internal/requestfeed"
	"github.com/posternhq/postern/internal/vpc/flow"
)

// recordCall adds a signed call to the record of flows, because the application then depends on the service's region.
// The built-in load of an experiment is no part of the application.
func (g *Gateway) recordCall(r *http.Request, c *callInfo, to destination) {
	if c.service != "" && !isExemptFromOutages(r, c, to) && !strings.HasPrefix(c.userAgent, requestfeed.LoadAgent) {
		// The strings are parts of a header, which the record must not keep alive.
		g.flows.Use(flow.Key{Kind: flow.AWSCall, Name: strings.Clone(c.service), Region: strings.Clone(c.region)}, time.Now())
	}
}

// dropIfRegionIsLost leaves a request to an API of a lost region without a response, and then aborts the handler. It
// returns for all other requests. Only a signature names a region.
func (g *Gateway) dropIfRegionIsLost(r *http.Request, c *callInfo, to destination) {
	if g.outages == nil || c.service == "" {
		return
	}
	effect := g.outages().OfService(c.service, c.region).Draw(nil)
	if !effect.Dropped || isExemptFromOutages(r, c, to) {
		return
	}
	g.logger.Info("a call gets no response, because its region is down", "service", c.service, "fault", effect.Fault)
	// The server notices that a client has left only after the body was read. An error means that it has left.
	_, _ = io.Copy(io.Discard, io.LimitReader(r.Body, maxBodyBytes))
	effect.WaitDuring(r.Context(), func() outage.List {
		if g.stopping() {
			return nil
		}
		return g.outages()
	})
	panic(http.ErrAbortHandler)
}

// isExemptFromOutages reports whether a request controls Postern itself, or comes from one of its commands.
func isExemptFromOutages(r *http.Request, c *callInfo, to destination) bool {
	return to.kind == toLab || to.kind == toOwnService && strings.HasPrefix(r.URL.Path, "/_postern/") ||
		c.service == ownSigningName || slices.Contains(strings.Fields(c.userAgent), "app/"+outage.ExemptApp)
}
