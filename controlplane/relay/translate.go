package relay

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/xml"
	"strings"

	"github.com/posternhq/postern/dataplane/integration"
)

// This file gives responses in the query protocol the form that they have on AWS. API Gateway sends
// "Accept: application/json", and AWS's query services then respond with JSON that has the structure of
// their XML. Emulators ignore the header.

// translate converts a response to the form that the integration would receive from AWS.
func (q *request) translate(w *response) *response {
	switch {
	case q.protocol != queryProtocol:
		return w
	case q.service.ID == "ssm":
		return q.wrap(w)
	case !q.wantsJSON:
		return w
	}
	var root element
	if xml.Unmarshal(w.body.Bytes(), &root) != nil {
		// The server has honored the header, or sent no body.
		return w
	}
	converted := root.value()
	if root.XMLName.Local != "ErrorResponse" {
		converted = object{root.XMLName.Local: converted}
	}
	return w.replace("application/json", encode(converted))
}

// wrap converts a response of Systems Manager from the JSON protocol to the query protocol.
func (q *request) wrap(w *response) *response {
	var result object
	decoder := json.NewDecoder(bytes.NewReader(w.body.Bytes()))
	decoder.UseNumber()
	if decoder.Decode(&result) != nil {
		return w
	}
	if code := textOf(result, "__type"); code != "" {
		return q.failure(w.status, code[strings.IndexByte(code, '#')+1:], cmp.Or(textOf(result, "message"), textOf(result, "Message")))
	}
	if parameter, ok := result["Parameter"].(object); ok {
		addNulls("Parameter", parameter)
	}
	// Postern's own services do not spell the header's name canonically.
	id := integration.HeaderOf(integration.HeaderLines(w.header)).Get("X-Amzn-Requestid")
	wrapped := object{q.operation + "Result": result, "ResponseMetadata": object{"RequestId": id}}
	return w.replace("application/json", encode(object{q.operation + "Response": wrapped}))
}

// nullMembers lists the members that AWS sends as null when they are not set, by the name of their parent.
var nullMembers = map[string][]string{
	"Message":              {"Attributes", "MD5OfMessageAttributes", "MessageAttributes"},
	"Parameter":            {"Selector", "SourceResult"},
	"PublishResult":        {"SequenceNumber"},
	"ReceiveMessageResult": {"messages"},
	"SendMessageResult":    {"MD5OfMessageAttributes", "MD5OfMessageSystemAttributes", "SequenceNumber"},
}

func addNulls(parent string, members object) {
	for _, name := range nullMembers[parent] {
		if _, set := members[name]; !set {
			members[name] = nil
		}
	}
}

// flattened maps the elements that SQS repeats without a wrapper, written PARENT/ELEMENT, to the name of
// their list in JSON.
var flattened = map[string]string{
	"DeleteMessageBatchResult/BatchResultErrorEntry":         "Failed",
	"DeleteMessageBatchResult/DeleteMessageBatchResultEntry": "Successful",
	"GetQueueAttributesResult/Attribute":                     "Attributes",
	"ListQueuesResult/QueueUrl":                              "queueUrls",
	"Message/Attribute":                                      "Attributes",
	"Message/MessageAttribute":                               "MessageAttributes",
	"ReceiveMessageResult/Message":                           "messages",
	"SendMessageBatchResult/BatchResultErrorEntry":           "Failed",
	"SendMessageBatchResult/SendMessageBatchResultEntry":     "Successful",
}

// element is an XML element of any structure.
type element struct {
	XMLName  xml.Name
	Text     string    `xml:",chardata"`
	Children []element `xml:",any"`
}

// value returns the JSON form of an element. Scalars stay strings, because XML does not give their types.
func (e element) value() any {
	name := e.XMLName.Local
	if len(e.Children) == 0 && !strings.HasSuffix(name, "Result") {
		return e.Text
	}
	members := object{}
	var list []any
	for _, child := range e.Children {
		childName := child.XMLName.Local
		switch listName := flattened[name+"/"+childName]; {
		case childName == "member", childName == "entry":
			list = append(list, child.value())
		case listName != "":
			members[listName] = append(listOf(members[listName]), child.value())
		default:
			members[childName] = child.value()
		}
	}
	if list != nil {
		return list
	}
	addNulls(name, members)
	return members
}
