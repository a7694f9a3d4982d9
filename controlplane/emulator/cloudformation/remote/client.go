package remote

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/posternhq/postern/controlplane/api/forward"
	"github.com/posternhq/postern/internal/clock"
)

const (
	// callTimeout limits one request. An emulator can take many seconds to load a service on first use.
	callTimeout = 2 * time.Minute
	maxResponse = 4 << 20
)

// Server is the other server, as one account in one region sees it.
type Server struct {
	Transport http.RoundTripper
	forward.Identity
}

// Refusal is an error response of the server.
type Refusal struct {
	Status        int
	Code, Message string
}

func (e *Refusal) Error() string {
	if e.Message == "" {
		return fmt.Sprintf("status %d; the server's log has the cause", e.Status)
	}
	return strings.TrimPrefix(e.Code+": "+e.Message, ": ")
}

// refusalOf reads an error response. moto responds in the protocol of the service that refused the
// resource, so the body can be XML or JSON.
func refusalOf(status int, body []byte) *Refusal {
	var asXML struct {
		Error  struct{ Code, Message string }
		Errors struct {
			Error struct{ Code, Message string }
		}
	}
	var asJSON struct {
		Type    string `json:"__type"`
		Message string
	}
	// At most one of the two formats fits, and a body in neither format leaves all fields empty.
	_ = xml.Unmarshal(body, &asXML)
	_ = json.Unmarshal(body, &asJSON)
	return &Refusal{
		Status:  status,
		Code:    cmp.Or(asXML.Error.Code, asXML.Errors.Error.Code, asJSON.Type[strings.IndexByte(asJSON.Type, '#')+1:]),
		Message: cmp.Or(asXML.Error.Message, asXML.Errors.Error.Message, asJSON.Message),
	}
}

// isRefusal reports whether the server responded with an error, as opposed to not responding.
func isRefusal(err error) bool {
	_, ok := errors.AsType[*Refusal](err)
	return ok
}

// says reports whether an error is a refusal whose code or message contains text.
func says(err error, text string) bool { return isRefusal(err) && strings.Contains(err.Error(), text) }

// post sends a signed request to a service and returns the body of a successful response.
func (s Server) post(ctx context.Context, service string, header http.Header, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	address := "https://" + service + "." + s.Region + ".amazonaws.com/"
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header = header
	if err := s.Sign(r, service, body, clock.Now()); err != nil {
		return nil, err
	}
	response, err := s.Transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(io.LimitReader(response.Body, maxResponse))
	if err != nil {
		return nil, fmt.Errorf("read the response of the server of other services: %w", err)
	}
	if response.StatusCode != http.StatusOK {
		return nil, refusalOf(response.StatusCode, text)
	}
	return text, nil
}

// call calls a CloudFormation operation on a stack. It sends template unless that is empty, and decodes the
// response into result unless that is nil.
func (s Server) call(ctx context.Context, operation, stack, template string, result any) error {
	form := url.Values{"Action": {operation}, "Version": {"2010-05-15"}, "StackName": {stack}}
	if template != "" {
		form.Set("TemplateBody", template)
	}
	header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
	text, err := s.post(ctx, "cloudformation", header, []byte(form.Encode()))
	if err != nil || result == nil {
		return err
	}
	if err := xml.Unmarshal(text, result); err != nil {
		return fmt.Errorf("the server of other services does not speak CloudFormation's protocol: %w", err)
	}
	return nil
}
