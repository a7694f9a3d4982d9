package edge

import "log/slog"

// tellDamage warns that a binary body was decoded as text. AWS corrupts such a body silently, and the cause
// is hard to find from the bytes that arrive.
func (e *Edge) tellDamage(q *request) {
	if !e.notices.due(q, "damage") {
		return
	}
	e.log.LogAttrs(q.head.Context(), slog.LevelWarn, "a body was damaged because it is not text",
		slog.String("api_id", q.api.ID), slog.String("stage", q.stage.Name),
		slog.String("method", q.head.Method), slog.String("resource", q.method.ResourcePath),
		slog.String("request_type", q.head.Header.Get("Content-Type")), slog.String("response_type", q.out.Header().Get("Content-Type")),
		slog.String("fix", "add the media type to the API's binaryMediaTypes, and deploy it"))
}
