package fault

import (
	"bytes"
	"context"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

// order is the request that a supervisor sends to a process.
type order struct {
	Faults []Leased `json:"faults"`
	// Addresses are where members listen, by name.
	Addresses map[string][]string `json:"addresses,omitempty"`
}

// report is the response, which lists the faults in force.
type report struct {
	Faults []reported `json:"faults"`
	// Hits is the result of Set.Hits.
	Hits map[string]int64 `json:"hits,omitempty"`
}

type reported struct {
	Leased
	LeftMs int64 `json:"left_ms"`
}

// maxOrder limits the body of a request.
const maxOrder = 4 << 20

// Handler serves the set over HTTP. GET returns the faults in force; PUT replaces them and then returns
// them. Callers must know the secret; any other access control is up to the server.
func (s *Set) Handler(secret string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		given := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		if secret == "" || subtle.ConstantTimeCompare([]byte(given), []byte(secret)) != 1 {
			http.Error(w, "faults are changed by the supervisor of this process: use postern fault", http.StatusUnauthorized)
			return
		}
		switch r.Method {
		case http.MethodGet:
		case http.MethodPut:
			var o order
			d := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxOrder))
			d.DisallowUnknownFields()
			if err := d.Decode(&o); err != nil {
				http.Error(w, err.Error(), http.StatusBadRequest)
				return
			}
			if o.Addresses != nil {
				s.Locate(o.Addresses)
			}
			s.Put(o.Faults...)
		default:
			w.Header().Set("Allow", "GET, PUT")
			http.Error(w, "use GET or PUT", http.StatusMethodNotAllowed)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		answer := report{Faults: []reported{}, Hits: s.Hits()}
		faults, left := s.List()
		for _, f := range faults {
			answer.Faults = append(answer.Faults, reported{f, left.Milliseconds()})
		}
		// An error means that the caller has disconnected.
		_ = json.NewEncoder(w).Encode(answer)
	})
}

// Client changes the faults of another process on this machine.
type Client struct {
	// Address is the address of the process's admin listener.
	Address string
	Secret  string
	// HTTP is the client to use. If it is nil, each call uses a new client.
	HTTP *http.Client
}

// Report describes the faults of a process.
type Report struct {
	// Faults lists the faults in force.
	Faults []Leased
	// Hits is the result of Set.Hits in the process.
	Hits map[string]int64
}

// Put replaces the faults in force in the process, and returns the process's report after the change.
func (c Client) Put(ctx context.Context, faults []Leased, addresses map[string][]string) (Report, error) {
	if faults == nil {
		faults = []Leased{}
	}
	body, err := json.Marshal(order{faults, addresses})
	if err != nil {
		return Report{}, err
	}
	return c.call(ctx, http.MethodPut, bytes.NewReader(body))
}

// List returns the faults in force in the process.
func (c Client) List(ctx context.Context) ([]Leased, error) {
	r, err := c.call(ctx, http.MethodGet, nil)
	return r.Faults, err
}

func (c Client) call(ctx context.Context, method string, body io.Reader) (Report, error) {
	ctx, cancel := context.WithTimeout(ctx, Lease)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, "http://"+c.Address+"/faults", body)
	if err != nil {
		return Report{}, err
	}
	r.Header.Set("Authorization", "Bearer "+c.Secret)
	client := c.HTTP
	if client == nil {
		client = &http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	}
	answer, err := client.Do(r)
	if err != nil {
		return Report{}, err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(io.LimitReader(answer.Body, maxOrder))
	switch {
	case answer.StatusCode == http.StatusNotFound:
		return Report{}, errors.New("the process was started without faults")
	case answer.StatusCode != http.StatusOK:
		return Report{}, fmt.Errorf("faults of %s: %s: %s", c.Address, answer.Status, bytes.TrimSpace(text))
	case err != nil:
		return Report{}, err
	}
	var inForce report
	if err := json.Unmarshal(text, &inForce); err != nil {
		return Report{}, fmt.Errorf("faults of %s: %w", c.Address, err)
	}
	var faults []Leased
	for _, f := range inForce.Faults {
		faults = append(faults, f.Leased)
	}
	return Report{Faults: faults, Hits: inForce.Hits}, nil
}

// Renew is how often a supervisor should renew the faults of a process.
const Renew = time.Second
