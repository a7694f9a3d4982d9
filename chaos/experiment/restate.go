package experiment

import (
	"bytes"
	"errors"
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
	cluster := ensureKey(ensureOwnExtension(root), "cluster")
	if err := cluster.Encode(c); err != nil {
		return nil, err
	}
	if c.CustomDNS != nil {
		if err := ensureKey(cluster, "dns_profile").Encode(profilefile.Format(c.DNSProfile, c.CustomDNS)); err != nil {
			return nil, err
		}
	}
	return encode(root)
}

// AsQuestionAbout returns the text of an experiment that asks what its faults do to a client. That client replaces the file's.
// A text that is no experiment is returned unchanged, so that Parse can say why.
func AsQuestionAbout(c Client, text []byte) ([]byte, error) {
	parsed, _ := document.Parse(text, maxBytes)
	if parsed == nil || parsed.Kind != document.Map {
		return text, nil
	}
	root := nodeOf(parsed)
	own := ensureOwnExtension(root)
	if err := errors.Join(ensureKey(own, "question").Encode(true), ensureKey(own, "client").Encode(c)); err != nil {
		return nil, err
	}
	return encode(root)
}

// MarshalYAML implements yaml.Marshaler. It quotes the words of the command, because the encoder writes an invalid block for a
// script that begins with white space.
func (c Client) MarshalYAML() (any, error) {
	type withoutMethods Client
	rest := withoutMethods(c)
	rest.Command = nil
	var node yaml.Node
	if err := node.Encode(rest); err != nil || len(c.Command) == 0 {
		return &node, err
	}
	node.Style = 0
	command := ensureKey(&node, "command")
	command.Kind = yaml.SequenceNode
	for _, word := range c.Command {
		command.Content = append(command.Content, nodeOf(&document.Value{Kind: document.Text, Text: word}))
	}
	return &node, nil
}

// ensureOwnExtension returns the extension postern, and adds it if it is missing.
func ensureOwnExtension(root *yaml.Node) *yaml.Node {
	extensions := ensureKey(root, "extensions")
	if extensions.Kind != yaml.SequenceNode {
		*extensions = yaml.Node{Kind: yaml.SequenceNode}
	}
	own := slices.IndexFunc(extensions.Content, func(n *yaml.Node) bool {
		return n.Kind == yaml.MappingNode && ensureKey(n, "name").Value == "postern"
	})
	if own < 0 {
		own = len(extensions.Content)
		extensions.Content = append(extensions.Content, &yaml.Node{Kind: yaml.MappingNode})
		ensureKey(extensions.Content[own], "name").SetString("postern")
	}
	return extensions.Content[own]
}

func encode(root *yaml.Node) ([]byte, error) {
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
