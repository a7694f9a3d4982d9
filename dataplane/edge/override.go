package edge

import "net/http"

// overridden returns the request with the method that X-HTTP-Method-Override names (API Gateway Developer
// Guide, "Amazon API Gateway important notes"). The original method stays in q.sent, because signatures
// cover it. HEAD can neither be overridden nor be the override, because the original method determines
// whether the client expects a response body.
func (q *request) overridden(r *http.Request) *http.Request {
	q.sent = r.Method
	values := r.Header["X-Http-Method-Override"]
	if len(values) == 0 || values[0] == "" || values[0] == http.MethodHead || r.Method == http.MethodHead {
		return r
	}
	other := *r
	other.Method = values[0]
	return &other
}

// signed returns the request in the form that the client signed, that is, with its original HTTP method
// rather than the one from X-HTTP-Method-Override.
func (q *request) signed(r *http.Request) *http.Request {
	if r.Method == q.sent || q.sent == "" {
		return r
	}
	other := *r
	other.Method = q.sent
	return &other
}
