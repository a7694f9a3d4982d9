package envelope

import "context"

type functionURLKey struct{}

// ForFunctionURL marks the context of a Lambda invocation that came through a function URL. The mark is a
// context value, not gRPC metadata, so clients cannot set it and it is not forwarded to other nodes.
func ForFunctionURL(ctx context.Context) context.Context {
	return context.WithValue(ctx, functionURLKey{}, true)
}

// IsFunctionURL reports whether ForFunctionURL made the context.
func IsFunctionURL(ctx context.Context) bool { return ctx.Value(functionURLKey{}) != nil }
