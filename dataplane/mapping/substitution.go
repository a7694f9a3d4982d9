package mapping

import "github.com/posternhq/postern/internal/pattern"

// substitution is the body template of a gateway response: literal text with references such as
// $context.requestId. It is not a Velocity template, so # is literal, as is a $ that does not start a
// reference (API Gateway Developer Guide, "Gateway responses for REST APIs in API Gateway").
type substitution []substitutionPart

// substitutionPart is one piece of a gateway response template. It is a reference to a request value if
// from is set, and literal text otherwise.
type substitutionPart struct {
	text string
	from *Parameter
}

// reference matches $context.NAME, $stageVariables.NAME and $method.request.PLACE.NAME. A dot
// at the end belongs to the text.
var reference = pattern.Lazy(`\$((?:context|stageVariables|method\.request\.(?:header|querystring|path))(?:\.[A-Za-z0-9_-]+)+)`)

func parseSubstitution(text string, variables map[string]string) (s substitution) {
	end := 0
	for _, at := range reference().FindAllStringSubmatchIndex(text, -1) {
		from, err := ParseParameter(text[at[2]:at[3]], variables)
		if err != nil {
			continue
		}
		s = append(s, substitutionPart{text: text[end:at[0]]}, substitutionPart{from: &from})
		end = at[1]
	}
	return append(s, substitutionPart{text: text[end:]})
}

// append appends the text for a request. A value that the request lacks is empty.
func (s substitution) append(dst []byte, in *Input) []byte {
	for i := range s {
		if s[i].from == nil {
			dst = append(dst, s[i].text...)
		} else {
			dst = append(dst, s[i].from.Value(in)...)
		}
	}
	return dst
}
