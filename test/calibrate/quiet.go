package calibrate

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"time"
)

// patientTimeout exceeds the time for which a write waits for a leader.
const patientTimeout = 15 * time.Second

// QuietClient uses only the addresses of the whole cluster, and sends nothing unless it is asked to. Traffic through each
// node would hide the bugs of a node's first request.
type QuietClient struct {
	control *Client
	edges   *http.Client
	// openHost always admits the client, and revokedHost does so until Revoke.
	openHost, revokedHost string
	// ledger holds the ID of each acknowledged write.
	ledger sync.Map
}

const denyEverybody = `{"Statement": {"Effect": "Deny", "Principal": "*", "Action": "execute-api:Invoke", "Resource": "execute-api:/*"}}`

// NewQuietClient deploys two public APIs in front of a backend.
func NewQuietClient(addresses Addresses, backendURL string) (*QuietClient, error) {
	ca, err := os.ReadFile(addresses.CA)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	c := &QuietClient{
		control: &Client{
			addresses: addresses,
			nodes:     &http.Client{Timeout: patientTimeout, Transport: &http.Transport{DisableKeepAlives: true}},
		},
		edges: &http.Client{Timeout: requestTimeout, Transport: &http.Transport{
			TLSClientConfig: &tls.Config{RootCAs: roots},
			DialContext: func(ctx context.Context, network, _ string) (net.Conn, error) {
				return new(net.Dialer).DialContext(ctx, network, fmt.Sprint("127.0.0.1:", addresses.EdgePort))
			},
		}},
	}
	if c.openHost, err = c.control.deployAPI("REGIONAL", backendURL); err != nil {
		return nil, err
	}
	if c.revokedHost, err = c.control.deployAPI("REGIONAL", backendURL); err != nil {
		return nil, err
	}
	// The policy takes effect with the next deployment.
	patch := fmt.Sprintf(`{"patchOperations": [{"op": "replace", "path": "/policy", "value": %q}]}`, denyEverybody)
	_, err = c.control.send(http.MethodPatch, "apigateway", c.revokedPath(), patch)
	return c, err
}

func (c *QuietClient) revokedPath() string {
	id, _, _ := strings.Cut(c.revokedHost, ".")
	return "/restapis/" + id
}

// Write commits a change that adds about 2 KB to the log, so that a member which misses some seconds has a real backlog.
func (c *QuietClient) Write() error {
	body, err := c.control.post("apigateway", "/apikeys", fmt.Sprintf(`{"name": "quiet", "description": "%0500d"}`, 0))
	var key struct{ ID string }
	if err := cmp.Or(err, json.Unmarshal(body, &key)); err != nil {
		return err
	}
	c.ledger.Store(key.ID, true)
	return nil
}

// LostWrites returns the IDs of the acknowledged writes that the cluster lacks.
func (c *QuietClient) LostWrites() (lost []string, err error) {
	isStored := map[string]bool{}
	for query := "limit=500"; query != ""; {
		var page struct {
			Item     []struct{ ID string }
			Position string
		}
		body, err := c.control.send(http.MethodGet, "apigateway", "/apikeys?"+query, "")
		if err := cmp.Or(err, json.Unmarshal(body, &page)); err != nil {
			return nil, err
		}
		for _, key := range page.Item {
			isStored[key.ID] = true
		}
		query = ""
		if page.Position != "" {
			query = "limit=500&position=" + url.QueryEscape(page.Position)
		}
	}
	for id := range c.ledger.Range {
		if !isStored[id.(string)] {
			lost = append(lost, id.(string))
		}
	}
	return lost, nil
}

// Call calls the API that always admits the client.
func (c *QuietClient) Call() error {
	_, err := readResponse(c.edges.Get("https://" + c.openHost + "/live"))
	return err
}

// Revoke deploys the policy that refuses the client.
func (c *QuietClient) Revoke() error {
	_, err := c.control.post("apigateway", c.revokedPath()+"/deployments", `{"stageName": "live"}`)
	return err
}

// IsRefused reports whether the revocation has taken effect.
func (c *QuietClient) IsRefused() bool {
	response, err := c.edges.Get("https://" + c.revokedHost + "/live")
	_, _ = readResponse(response, err)
	return err == nil && response.StatusCode == http.StatusForbidden
}
