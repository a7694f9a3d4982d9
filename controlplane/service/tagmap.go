package service

import (
	"errors"
	"fmt"
	"maps"
)

// maxTags is the number of tags that a resource can have.
const maxTags = 50

// ErrTooManyTags is returned by MergeTags if the result would exceed AWS's limit.
var ErrTooManyTags = fmt.Errorf("a resource can have at most %d tags", maxTags)

// MergeTags returns a copy of the map tags in which the tags in more are added or replaced. It validates
// the new tags.
func MergeTags(tags, more map[string]string) (map[string]string, error) {
	all := map[string]string{}
	maps.Copy(all, tags)
	for key, value := range more {
		switch {
		case key == "" || len([]rune(key)) > 128 || len([]rune(value)) > 256:
			return nil, errors.New("a tag's key must have 1 to 128 characters, and its value at most 256")
		case IsReservedTag(key):
			return nil, fmt.Errorf("the tag key '%s' begins with the reserved prefix 'aws:'", key)
		}
		all[key] = value
	}
	if len(all) > maxTags {
		return nil, ErrTooManyTags
	}
	return all, nil
}

// TagMap converts a list of tags to a map.
func TagMap[T interface {
	GetKey() string
	GetValue() string
}](tags []T) map[string]string {
	all := make(map[string]string, len(tags))
	for _, t := range tags {
		all[t.GetKey()] = t.GetValue()
	}
	return all
}
