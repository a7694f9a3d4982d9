package template

import (
	"slices"
	"strconv"

	"github.com/posternhq/postern/controlplane/emulator/cloudformation/tree"
	"github.com/posternhq/postern/internal/aws/placeholder"
)

// ofPlaceholder returns the result of a function whose argument is made up, and so may lack the shape of the real value.
// It returns nil if the function applies as usual. readsLeftOut is true if the argument refers to a left-out resource.
func ofPlaceholder(function string, argument any, readsLeftOut bool) any {
	switch pair := arguments(argument, 2); function {
	case "Fn::Join":
		if isPlaceholder(pair[1]) {
			return pair[1]
		}
	case "Fn::Select":
		list, isList := pair[1].([]any)
		index, err := strconv.Atoi(tree.String(pair[0]))
		switch {
		case err != nil:
		case isPlaceholder(pair[1]):
			return pair[1]
		case isList && index < len(list):
		case len(list) == 1 && isPlaceholder(list[0]):
			return list[0]
		case readsLeftOut, slices.ContainsFunc(list, isPlaceholder):
			return placeholder.Name(tree.String(argument))
		}
	case "Fn::Cidr":
		if isPlaceholder(arguments(argument, 3)[0]) {
			return []any{placeholder.CIDR}
		}
	}
	return nil
}

func isPlaceholder(v any) bool {
	text, _ := v.(string)
	return placeholder.OccursIn(text)
}
