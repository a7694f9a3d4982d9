package compile

import (
	"strings"

	"github.com/posternhq/postern/dataplane/mapping"
	"github.com/posternhq/postern/dataplane/schema"
	apigatewayv1 "github.com/posternhq/postern/proto/postern/apigateway/v1"
	edgev1 "github.com/posternhq/postern/proto/postern/edge/v1"
)

// Bodies maps lower-case media types to the models that a method's request bodies must match. The key
// $default applies to all other types.
type Bodies map[string]*Body

// Body is a compiled model, or the reason why the model is unusable. An unusable model matches no body, so
// that one bad model does not affect the stage's other methods.
type Body struct {
	Model *schema.Model
	Err   error
}

// For returns the model for a Content-Type, nil if bodies of this type are not checked.
func (b Bodies) For(contentType string) *Body {
	if m := b[mapping.MediaType(contentType)]; m != nil {
		return m
	}
	return b["$default"]
}

// models compiles the models of a stage that its methods need, each once.
type models struct {
	stage    *edgev1.Stage
	all      *schema.Models
	compiled map[string]*Body
}

func (s *models) bodies(m *apigatewayv1.Method) Bodies {
	if s.all == nil {
		texts := make(map[string]string, len(s.stage.GetModels()))
		for _, m := range s.stage.GetModels() {
			texts[m.GetName()] = m.GetSchema()
		}
		s.all, s.compiled = schema.New(texts), map[string]*Body{}
	}
	out := make(Bodies, len(m.GetRequestModels().GetEntries()))
	for contentType, name := range m.GetRequestModels().GetEntries() {
		body := s.compiled[name]
		if body == nil {
			body = &Body{}
			body.Model, body.Err = s.all.Model(name)
			s.compiled[name] = body
		}
		out[strings.ToLower(contentType)] = body
	}
	return out
}
