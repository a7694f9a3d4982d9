package standin

import (
	"context"
	"crypto/rand"
	"maps"
)

// validate ignores the provider's objections to the form of made-up values.
func (p *proxy) validate(ctx context.Context, method string, request message) (message, error) {
	response, err := p.call(ctx, method, request)
	if p.excuse(request.text(requestType), request.object(validateConfig), response.all(validateDiagnostics)) != nil {
		return nil, err
	}
	return response, err
}

// read reports that a stand-in is unchanged.
func (p *proxy) read(ctx context.Context, method string, request message) (message, error) {
	r, err := p.Records.Find(request.text(requestType), request.object(readCurrentState))
	if r == nil && err == nil {
		return p.call(ctx, method, request)
	}
	return message{}.with(readNewState, request.get(readCurrentState)), err
}

// plan updates a stand-in in place if its arguments have changed.
func (p *proxy) plan(ctx context.Context, method string, request message) (message, error) {
	kind := request.text(requestType)
	config := request.object(planConfig)
	r, err := p.Records.Find(kind, request.object(planPriorState))
	if err != nil {
		return nil, err
	}
	if r != nil {
		planned := request.get(planProposedState)
		if r.Arguments == asJSON(config) {
			planned = request.get(planPriorState)
		}
		return message{}.with(planPlannedState, planned).withTrue(planLegacyTypes), nil
	}
	response, err := p.call(ctx, method, request)
	if p.excuse(kind, config, response.all(planDiagnostics)) == nil {
		return response, err
	}
	return p.planOffline(ctx, request)
}

// planOffline plans with the required arguments unknown, so that the provider cannot ask AWS to validate them.
func (p *proxy) planOffline(ctx context.Context, request message) (message, error) {
	s, err := p.schemaOf(request.text(requestType))
	if err != nil {
		return nil, err
	}
	proposed := request.object(planProposedState)
	config := request.object(planConfig)
	hidden := object{}
	for _, name := range s.required {
		if config[name] != nil && proposed != nil {
			hidden[name] = config[name]
			proposed[name] = unknown
			config[name] = unknown
		}
	}
	response, err := p.call(ctx, methodPlan, request.withObject(planProposedState, proposed).withObject(planConfig, config))
	if planned := response.object(planPlannedState); planned != nil {
		maps.Copy(planned, hidden)
		response = response.withObject(planPlannedState, planned)
	}
	return response, err
}

// apply creates, updates or deletes a resource or its stand-in.
func (p *proxy) apply(ctx context.Context, method string, request message) (message, error) {
	kind := request.text(requestType)
	config := request.object(applyConfig)
	state := request.object(applyPlannedState)
	r, err := p.Records.Find(kind, request.object(applyPriorState))
	if r == nil && err == nil {
		r, err = p.adopt(kind, config)
	}
	switch {
	case err != nil:
		return nil, err
	case r != nil && state == nil:
		// A part of the resource may be real, so the provider tries to delete it.
		_, err := p.call(ctx, method, request)
		return message{}.with(applyNewState, request.get(applyPlannedState)), err
	case r != nil:
		r.Arguments = asJSON(config)
	default:
		response, err := p.call(ctx, method, request)
		r = p.excuse(kind, config, response.all(applyDiagnostics))
		if r == nil || state == nil {
			return response, err
		}
		// A resource that was refused in a later step of its creation keeps its real values.
		for name, value := range response.object(applyNewState) {
			if isUnknown(state[name]) && value != nil {
				state[name] = value
			}
		}
	}
	// The seed is random, because equal arguments create different resources.
	if err := p.complete(ctx, r, state, rand.Text()); err != nil {
		return nil, err
	}
	return message{}.withObject(applyNewState, state).withTrue(applyLegacyTypes), nil
}

// readData makes up the result of a data source that Postern cannot read.
func (p *proxy) readData(ctx context.Context, method string, request message) (message, error) {
	response, err := p.call(ctx, method, request)
	state := request.object(dataConfig)
	r := p.excuse(DataPrefix+request.text(requestType), state, response.all(dataDiagnostics))
	if r == nil || state == nil {
		return response, err
	}
	s, err := p.schemaOf(r.Type)
	if err != nil {
		return nil, err
	}
	// Some data sources return an ID or a name that their schema does not declare as computed.
	for _, name := range append(s.computed, "id", "name") {
		if value, exists := state[name]; exists && value == nil {
			state[name] = unknown
		}
	}
	if err := p.complete(ctx, r, state, r.Type+r.Arguments); err != nil {
		return nil, err
	}
	return message{}.withObject(dataState, state), nil
}
