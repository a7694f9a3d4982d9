package envelope

import "context"

type functionURLKey struct{}

// ForFunctionURL marks the context of an invocation that comes from a request to a function URL. The mark
// is not metadata, so clients cannot set it, and it stays on the node that authorizes the call.
func ForFunctionURL(ctx context.Context) context.Context {
	return context.WithValue(ctx, functionURLKey{}, true)
}

// IsFunctionURL reports whether ForFunctionURL made the context.
func IsFunctionURL(ctx context.Context) bool { return ctx.Value(functionURLKey{}) != nil }
