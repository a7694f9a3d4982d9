package console

import (
	"encoding/json"
	"net/url"
	"strings"
	"unicode"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/posternhq/postern/controlplane/envelope"
	"github.com/posternhq/postern/internal/display/wording"
)

// commands returns the commands of the AWS CLI that make the same calls as a form.
func commands(values url.Values, as user) (string, error) {
	calls, err := callsOf(values, as)
	if err != nil {
		return "", err
	}
	var all []string
	for _, c := range calls {
		text, err := c.text(as)
		if err != nil {
			return "", err
		}
		all = append(all, text)
	}
	// Join with && because the form also stops at the first error.
	return strings.Join(all, " &&\n"), nil
}

// text returns a call as a command for POSIX shells, with a line for each parameter if there
// are several.
func (c call) text(as user) (string, error) {
	// Always give the endpoint URL, because a terminal with real AWS credentials would otherwise call AWS.
	location := " --endpoint-url " + wording.ShellWord(as.Site) + " --region " + wording.ShellWord(as.Region)
	words := []string{"aws " + c.service + " " + c.command + location}
	if as.ARN == "" && as.Account != envelope.DefaultAccount {
		// Without authentication, the access key ID selects the account.
		words[0] = "AWS_ACCESS_KEY_ID=" + as.Account + " " + words[0]
	}
	m := c.request.ProtoReflect()
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		fd := fields.Get(i)
		if !m.Has(fd) {
			continue
		}
		value, flag := plain(fd, m.Get(fd), c.service == "ec2"), "--"+strings.ReplaceAll(parameter(fd), "_", "-")
		switch value := value.(type) {
		case bool:
			if !value {
				flag = "--no-" + flag[2:]
			}
		case string:
			flag += " " + wording.ShellWord(value)
		case []any:
			if texts, ok := textsOf(value); ok {
				for _, text := range texts {
					flag += " " + wording.ShellWord(text)
				}
				break
			}
			text, err := compact(value)
			if err != nil {
				return "", err
			}
			flag += " " + wording.ShellWord(text)
		default:
			text, err := compact(value)
			if err != nil {
				return "", err
			}
			flag += " " + wording.ShellWord(text)
		}
		words = append(words, flag)
	}
	separator := " "
	if len(strings.Join(words, " ")) > 64 {
		separator = " \\\n  "
	}
	return strings.Join(words, separator), nil
}

// parameters maps request fields to their AWS CLI parameter names, where the two differ.
var parameters = map[protoreflect.FullName]string{
	"postern.apigateway.v1.PutIntegrationRequest.resource_method": "http_method",
	"postern.apigateway.v1.PutIntegrationRequest.http_method":     "integration_http_method",
}

func parameter(fd protoreflect.FieldDescriptor) string {
	if name, ok := parameters[fd.FullName()]; ok {
		return name
	}
	return string(fd.Name())
}

func textsOf(list []any) (texts []string, ok bool) {
	for _, v := range list {
		text, isText := v.(string)
		if !isText {
			return nil, false
		}
		texts = append(texts, text)
	}
	return texts, true
}

func compact(value any) (string, error) {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	err := e.Encode(value)
	return strings.TrimSpace(b.String()), err
}

// plain converts a value to its representation in AWS's JSON formats. capital is set for EC2, whose field
// names start with an upper-case letter.
func plain(fd protoreflect.FieldDescriptor, v protoreflect.Value, capital bool) any {
	switch {
	case fd.IsMap():
		all := map[string]any{}
		v.Map().Range(func(k protoreflect.MapKey, v protoreflect.Value) bool {
			all[k.String()] = plain(fd.MapValue(), v, capital)
			return true
		})
		return all
	case fd.IsList():
		list := v.List()
		all := make([]any, list.Len())
		for i := range all {
			all[i] = element(fd, list.Get(i), capital)
		}
		return all
	}
	return element(fd, v, capital)
}

func element(fd protoreflect.FieldDescriptor, v protoreflect.Value, capital bool) any {
	if fd.Message() == nil {
		return v.Interface()
	}
	m := v.Message()
	if only := wrapped(fd.Message()); only != nil {
		return plain(only, m.Get(only), capital)
	}
	all := map[string]any{}
	m.Range(func(fd protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		name := fd.JSONName()
		if capital {
			name = strings.ToUpper(name[:1]) + name[1:]
		}
		all[name] = plain(fd, v, capital)
		return true
	})
	return all
}

// kebab converts a name such as CreateRestApi to create-rest-api.
func kebab(name string) string {
	var b strings.Builder
	for i, r := range name {
		if unicode.IsUpper(r) && i > 0 {
			b.WriteByte('-')
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}
