package experiment

import (
	"bytes"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/posternhq/postern/dnsprop/profilefile"
	"github.com/posternhq/postern/dnsprop/propagation"
	"github.com/posternhq/postern/internal/file/document"
)

// TextOn returns a text of the experiment that runs on the given cluster without any flag. That is the original text
// if possible. A new text keeps the order of the keys, but not the comments.
func (e *Experiment) TextOn(c Cluster, original []byte) ([]byte, error) {
	if reflect.DeepEqual(c, e.ClusterWith(Cluster{})) {
		return original, nil
	}
	if _, err := propagation.ResolveProfile(c.DNSProfile, c.CustomDNS); err != nil {
		// The profile of a running cluster can be unknown.
		c.CustomDNS = nil
		c.DNSProfile = ""
	}
	if len(c.MaxStaleness) == 0 {
		c.MaxStaleness = StalenessBounds{AllEdges: 0}
	}
	root := nodeOf(e.Document)
	extensions := ensureKey(root, "extensions")
	if extensions.Kind != yaml.SequenceNode {
		*extensions = yaml.Node{Kind: yaml.SequenceNode}
	}
	own := slices.IndexFunc(extensions.Content, func(n *yaml.Node) bool { return ensureKey(n, "name").Value == "postern" })
	if own < 0 {
		own = len(extensions.Content)
		extensions.Content = append(extensions.Content, &yaml.Node{Kind: yaml.MappingNode})
		ensureKey(extensions.Content[own], "name").SetString("postern")
	}
	cluster := ensureKey(extensions.Content[own], "cluster")
	if err := cluster.Encode(c); err != nil {
		return nil, err
	}
	if c.CustomDNS != nil {
		if err := ensureKey(cluster, "dns_profile").Encode(profilefile.Format(c.DNSProfile, c.CustomDNS)); err != nil {
			return nil, err
		}
	}
	var text bytes.Buffer
	encoder := yaml.NewEncoder(&text)
	encoder.SetIndent(2)
	err := encoder.Encode(root)
	return text.Bytes(), err
}

// ensureKey returns the value of a key in a mapping, and adds the key if it is missing.
func ensureKey(mapping *yaml.Node, key string) *yaml.Node {
	for pair := range slices.Chunk(mapping.Content, 2) {
		if pair[0].Value == key {
			return pair[1]
		}
	}
	value := &yaml.Node{}
	mapping.Content = append(mapping.Content, stringNode(key), value)
	return value
}

func stringNode(text string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: text}
}

func nodeOf(v *document.Value) *yaml.Node {
	n := &yaml.Node{Kind: yaml.ScalarNode, Value: v.Text}
	switch v.Kind {
	case document.Text:
		n.Style = yaml.DoubleQuotedStyle
	case document.List:
		n.Kind = yaml.SequenceNode
		for _, item := range v.Items {
			n.Content = append(n.Content, nodeOf(item))
		}
	case document.Map:
		n.Kind = yaml.MappingNode
		for _, f := range v.Fields {
			n.Content = append(n.Content, stringNode(f.Key), nodeOf(f.Value))
		}
	}
	return n
}
