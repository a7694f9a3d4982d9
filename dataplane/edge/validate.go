package edge

import (
	"net/http"

	"github.com/posternhq/postern/dataplane/integration"
)

// validateRequest checks the request's size, parameters and body. It also receives the body for the later steps.
func validateRequest(_ *Edge, q *request, r *http.Request) verdict {
	if r.ContentLength > integration.MaxBody {
		return bodyTooLong
	}
	if len(q.method.Required) > 0 {
		in := integration.InputOf(r)
		in.Path = &q.params
		if q.missingParams = q.method.Lacks(&in); len(q.missingParams) > 0 {
			return missingParameters
		}
	}
	if q.probe == nil {
		if err := q.shared.work.CheckBacklog(q.api.ID); err != nil {
			return q.shed(err)
		}
		q.turns = q.shared.work.Ticket(q.api.ID)
	}
	if v := q.receiveBody(r); v != allowed {
		return v
	}
	if q.method.Bodies != nil {
		return q.validateBodyModel(r)
	}
	return allowed
}

// validateWithoutBody decides as validateRequest does, unless the verdict is about a body that the dry run lacks.
func validateWithoutBody(e *Edge, q *request, r *http.Request) verdict {
	v := validateRequest(e, q, r)
	hasModel := q.method.Bodies != nil && q.method.Bodies.For(r.Header.Get("Content-Type")) != nil
	if q.probe.bodyUnknown && hasModel && (v == allowed || v == bodyInvalid) {
		q.reason = ""
		q.probe.unchecked = "the request gets 400 unless its body matches the method's model"
		return allowed
	}
	return v
}

// validateBodyModel checks the body against the model for its type.
func (q *request) validateBodyModel(r *http.Request) verdict {
	model := q.method.Bodies.For(r.Header.Get("Content-Type"))
	switch {
	case model == nil:
		return allowed
	case model.Err != nil:
		q.reason = "the model for the request's body can't be used: " + model.Err.Error()
		return misconfigured
	}
	turn, err := q.turns.Begin(r.Context(), q.body.Len())
	if err != nil {
		return q.verdictForBody(err)
	}
	defer turn.End()
	text, err := q.body.Bytes()
	if err != nil {
		return q.verdictForBody(err)
	}
	if err := model.Model.Check(text); err != nil {
		q.reason = err.Error()
		return bodyInvalid
	}
	return allowed
}
